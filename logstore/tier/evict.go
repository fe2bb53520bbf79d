package tier

import (
	"errors"
	"fmt"

	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/remote"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// evict takes steps 3 to 5 for the first local segments, up to one that differs from its archived
// copy. The markers that made them stable lie below high.
func (e *Evictor) evict(edit partition.Edit, segments []*segment.Segment,
	archived []remotelog.Segment, high int64) error {
	l := e.log
	var entries []remotelog.Segment
	var allAborted []index.AbortedTxn
	var refused error
	local := l.Segments().All
	count, abortedCount := 0, 0
	for i, g := range segments {
		entry, aborted, err := entryFor(l, g, archived[i])
		if err != nil {
			refused = err
			break
		}
		entries = append(entries, entry)
		allAborted = append(allAborted, aborted...)
		// The remote segments end where the local ones begin, so the one before a gap waits for the next.
		if entry.EndOffset == local[i+1].BaseOffset {
			count, abortedCount = len(entries), len(allAborted)
		}
	}
	entries, allAborted = entries[:count], allAborted[:abortedCount]
	if len(entries) == 0 {
		return refused
	}
	file := l.Remote().Extended(l.TopicID, entries, allAborted).From(l.LogStartOffset())
	// A crash must not reopen a transaction of these segments, nor lose the name of the next one.
	l.Files().Sync()
	if err := l.Err(); err != nil || l.Synced() < high {
		return err
	}
	if err := e.record(segments[:len(entries)], file); err != nil {
		return err
	}
	evicted, offline := edit.Evict(len(entries), remote.NewList(file, nil))
	if offline != nil { // the next recovery finishes the eviction
		return nil
	}
	bytes := partition.SizeOf(evicted)
	e.evictions.Segments.Add(int64(len(evicted)))
	e.evictions.Bytes.Add(bytes)
	l.Logger().Info("segments evicted", "segments", len(evicted), "bytes", bytes,
		"localLogStartOffset", entries[len(entries)-1].EndOffset)
	return errors.Join(refused, edit.Delete(evicted))
}

// entryFor checks that the archived segment ends with the same batch as g. It returns the entry for
// kaas-remote, and the segment's aborted transactions.
func entryFor(l *partition.Log, g *segment.Segment,
	archived remotelog.Segment) (remotelog.Segment, []index.AbortedTxn, error) {
	if !g.Acquire() {
		return archived, nil, partition.ErrClosed
	}
	defer g.Release()
	sum, err := g.LastHeaderSum()
	if err != nil {
		return archived, nil, err
	}
	if sum != archived.LastHeaderSum || l.Gaps().Past(archived.EndOffset) < g.EndOffset.Load() {
		return archived, nil, errDiffers(g)
	}
	archived.ModifiedMs = l.Reader().LastAppendMs(g)
	aborted, err := g.Txns.Entries()
	return archived, aborted, err
}

func errDiffers(g *segment.Segment) error {
	return fmt.Errorf("%s and the segments after it stay on the volume, because it differs from its "+
		"copy in the bucket; check it with kaas doctor", g.Path(layout.LogSuffix))
}

// record is step 4.
func (e *Evictor) record(segments []*segment.Segment, file *remotelog.File) error {
	l := e.log
	end := segments[len(segments)-1].EndOffset.Load()
	write := func() error {
		if err := partition.WriteStateBefore(l, end); err != nil {
			return err
		}
		return remotelog.Write(l.Env.FS, l.Path(), file)
	}
	err := write()
	if vfs.IsFull(err) { // eviction is what frees space, so it must not depend on any
		e.evictions.FreeSpace()
		for _, g := range segments {
			if err := g.Index.RemoveFiles(); err != nil {
				return err
			}
		}
		err = write()
	}
	if err == nil {
		return nil
	}
	if s, readErr := remotelog.ReadSummary(l.Env.FS, l.Path()); readErr == nil && s.EndOffset == end {
		l.Fail(err) // the file has its name, perhaps not durably; a recovery makes the lists agree
	}
	return err
}
