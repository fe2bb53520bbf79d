package partition

import (
	"fmt"
	"math"
	"path/filepath"

	"kaas/codec/batch"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/segment"
)

// segment returns the active segment, after a roll if one is due. The error is ErrWouldBlock if
// that needs the volume and the append may not wait for it.
//
// +checklocks:a.log.mu
func (a *appendOp) segment() (*segment.Segment, error) {
	l := a.log
	if a.opensGap() {
		return a.openGap()
	}
	g := l.segments.active.Load()
	if !a.toFile && !l.writer.IsLoaded() {
		return nil, ErrWouldBlock
	}
	due, err := a.rollDue(g)
	if err != nil {
		return nil, err
	}
	outOfOffsets := g.SizeBytes.Load() > 0 && l.LogEndOffset()+a.Offsets-1-g.BaseOffset > math.MaxInt32
	switch {
	case !due && !outOfOffsets:
		return g, nil
	case !a.toFile:
		return nil, ErrWouldBlock
	}
	return l.roll(l.LogEndOffset(), segment.Keep, a.nowMs)
}

// rollDue is true where Kafka rolls (LogSegment.shouldRoll). A lack of memory can delay that.
//
// +checklocks:a.log.mu
func (a *appendOp) rollDue(g *segment.Segment) (bool, error) {
	l, c, bytes := a.log, a.config, len(a.Records)
	writable, err := l.writer.Load()
	if err != nil {
		return false, err
	}
	size := g.SizeBytes.Load()
	if size == 0 {
		return false, nil
	}
	full := size+int64(bytes) > int64(c.SegmentBytes)
	indexBytes := int64(max(16, c.SegmentIndexBytes))
	// An entry stands for a batch, so most segments need no look at their index, which is a cache miss.
	if !full && size/batch.HeaderBytes >= indexBytes/index.TimeEntryBytes {
		full = int64(writable.Offsets.Len()) >= indexBytes/index.OffsetEntryBytes ||
			int64(writable.Times.Len()) >= indexBytes/index.TimeEntryBytes
	}
	memory := l.Env.Memory
	if a.Controls && memory.tooManyAborted(g) || full && memory.admitRoll(l, bytes) {
		return true, nil
	}
	waitedMs, err := l.writer.WaitedMs(a.MaxTimestamp, a.nowMs)
	if err != nil {
		return false, err
	}
	// Only sealed segments can be compacted.
	lagging := c.CleanupCompact && waitedMs > max(c.MaxCompactionLagMs, 1)-l.rollJitterMs
	if !lagging && waitedMs <= c.SegmentMs-l.rollJitterMs {
		return false, nil
	}
	// Compaction merges segments, so its deadline costs little memory while it keeps up.
	return lagging && l.Progress.CleanedTo.Load() >= g.BaseOffset || memory.admitRoll(l, bytes), nil
}

// roll seals the active segment and makes a new one at end, which is the log end or the end of a gap.
// After an error nothing has changed.
//
// The next commit makes the new file durable, because it also syncs the directory. The janitor
// writes the sealed segment's index files and the producer snapshot.
//
// +checklocks:l.mu
func (l *Log) roll(end int64, fate segment.Fate, nowMs int64) (*segment.Segment, error) {
	old := l.segments.active.Load()
	if old.SizeBytes.Load() == 0 {
		return old, nil
	}
	g := segment.NewActive(l.Env.Segments, l.Path(), end, nowMs)
	if _, err := l.writer.Load(); err != nil {
		return nil, err
	}
	spare := l.spare
	l.spare, l.spareWanted = nil, false
	if err := l.writer.Roll(g, spare, fate); err != nil {
		return nil, err
	}
	// A snapshot without producers is written too, so that the next recovery can begin there.
	l.seals = append(l.seals, Seal{Segment: old, Snapshot: l.producers.Snapshot(), End: end})
	l.snapshotTaken(end)
	l.memory.rollDelayed = false
	l.segments.add(g)
	l.end.Rolled(end)
	l.Env.Janitor.Sealed(l)
	l.tooManyFiles.Store(l.Env.Segments.Cache.OverLimit())
	return g, nil
}

// wantSpare has the janitor call MakeSpare when the active segment is nearly full.
//
// +checklocks:a.log.mu
func (a *appendOp) wantSpare(g *segment.Segment) {
	l, limit := a.log, int64(a.config.SegmentBytes)
	if !l.spareWanted && g.SizeBytes.Load() > limit-limit/8 {
		l.spareWanted = true
		l.Env.Janitor.Spare(l)
	}
}

// MakeSpare creates the file of the next segment, so that the roll only has to rename it.
func (f Files) MakeSpare() {
	l := f.log
	l.mu.Lock()
	generation, wanted := l.end.Generation(), l.Err() == nil && l.spare == nil
	l.spareCount++
	name := fmt.Sprintf("%s%d%s", layout.SpareName, l.spareCount, layout.TemporarySuffix)
	path := filepath.Join(l.Path(), name)
	l.mu.Unlock()
	if !wanted {
		return
	}
	spare := l.Env.Segments.MakeSpare(path)
	l.mu.Lock()
	if l.end.Generation() == generation && l.Err() == nil {
		l.spare, spare = spare, nil
	}
	l.mu.Unlock()
	l.Env.Segments.DropSpare(spare)
}

// FreePreallocated frees the space that is allocated behind the end of the active segment. Without
// force it does so only if the segment has hardly grown since the last call.
func (f Files) FreePreallocated(force bool) error {
	l := f.log
	l.volumeMu.Lock()
	defer l.volumeMu.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.Err() != nil {
		return nil
	}
	return l.writer.FreePreallocated(force)
}
