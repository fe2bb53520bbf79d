package commit

import (
	"errors"
	"slices"

	"kaas/logstore/segment"
)

// WriteOut sends up to maxBytes of the active segment to the volume, as Log describes. After
// an error the caller takes the log offline.
func (e *End) WriteOut(needed Point, maxBytes int64) (bytes int64, err error) {
	err = e.onActiveFile(func(g *segment.Segment) (err error) {
		if err = e.writeOutBefore(g); err == nil {
			bytes, err = g.WriteOut(needed.At, maxBytes)
		}
		return err
	})
	return bytes, err
}

// writeOutBefore writes the ends of the segments that were sealed since the last sync. If the
// active one survived a power failure without them, the recovery would report a gap.
func (e *End) writeOutBefore(active *segment.Segment) (err error) {
	synced := e.Synced()
	if active.BaseOffset <= synced {
		return nil
	}
	for _, g := range e.log.Segments().All {
		if err == nil && g.BaseOffset < active.BaseOffset && g.EndOffset.Load() > synced && g.Acquire() {
			size := g.SizeBytes.Load()
			_, err = g.WriteOut(size, size)
			g.Release()
		}
	}
	return err
}

// onActiveFile runs part of a sync on the active segment. Its error counts as that of a whole sync,
// since the kernel reports a lost page only once.
func (e *End) onActiveFile(work func(g *segment.Segment) error) error {
	e.syncMu.Lock()
	defer e.syncMu.Unlock()
	e.mu.Lock()
	list, generation, err := e.log.Segments(), e.generation, e.syncErr
	usable := err == nil && e.log.Err() == nil && list.Active().Acquire()
	e.mu.Unlock()
	if !usable {
		return err
	}
	g := list.Active()
	defer g.Release()
	if err := work(g); err != nil && !errors.Is(err, segment.ErrTailPostponed) {
		return e.syncFailed(generation, e.Durable(), err)
	}
	return nil
}

// beyondAnyEnd is a position at which no segment has pages.
const beyondAnyEnd = 1 << 40

// PollWriteBack asks whether a write-back of the active segment g has failed, and writes nothing.
// The error is that of a failed sync. It does not wait for a running sync, which gets the error
// itself. The caller holds a reference.
//
// +checklocksignore: it does not know TryLock.
func (e *End) PollWriteBack(g *segment.Segment) error {
	if e.Synced() >= e.High() || e.log.Err() != nil || !e.syncMu.TryLock() {
		return nil
	}
	defer e.syncMu.Unlock()
	f, err := g.Open()
	if err == nil {
		err = f.WriteOut(beyondAnyEnd, beyondAnyEnd+1)
	}
	if err == nil {
		return nil
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	if !slices.Contains(e.log.Segments().All, g) { // recovered or moved meanwhile
		return nil
	}
	e.FailSyncs(err)
	return e.syncErr
}
