package logstore

import (
	"fmt"
	"path/filepath"

	"kaas/codec/batch"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/segment"
	"kaas/logstore/validate"
)

// segmentFor returns the active segment, after a roll if one is due. The error is ErrWouldBlock if
// that needs the volume and the route does not allow it.
//
// +checklocks:p.mu
func (p *Partition) segmentFor(bytes int, info *validate.Info, route appendRoute, c *Config, nowMs int64) (*segment.Segment, error) {
	g := p.active.Load()
	if !route.toFile && !isLoaded(g) {
		return nil, ErrWouldBlock
	}
	due, err := p.rollDue(g, bytes, info, c, nowMs)
	if err != nil {
		return nil, err
	}
	outOfOffsets := g.SizeBytes.Load() > 0 && p.end.Offset()+info.Records-1-g.BaseOffset > 1<<31-1
	switch {
	case !due && !outOfOffsets:
		return g, nil
	case !route.toFile:
		return nil, ErrWouldBlock
	}
	return p.roll(nowMs)
}

// isLoaded reports whether rollDue and a buffered append need nothing from the files of g.
func isLoaded(g *segment.Segment) bool {
	return g.IsOpen() && g.MaxTimestampMs != segment.UnknownTimestamp &&
		(g.FirstTimestampMs != segment.UnknownTimestamp || g.SizeBytes.Load() == 0)
}

// rollDue is true where Kafka rolls (LogSegment.shouldRoll). A lack of memory can delay that.
//
// +checklocks:p.mu
func (p *Partition) rollDue(g *segment.Segment, bytes int, info *validate.Info, c *Config, nowMs int64) (bool, error) {
	writable, err := g.MemIndex()
	if err != nil {
		return false, err
	}
	if err := g.LoadMaxTimestamp(); err != nil {
		return false, err
	}
	size := g.SizeBytes.Load()
	if size == 0 {
		return false, nil
	}
	full := size+int64(bytes) > int64(c.SegmentBytes)
	if entries := int64(max(16, c.SegmentIndexBytes)); !full && size/batch.HeaderBytes >= entries/index.TimeEntryBytes {
		// Only now may there be so many: an entry stands for a batch, and the index is not in the caches.
		full = int64(writable.Offsets.Len()) >= entries/index.OffsetEntryBytes || int64(writable.Times.Len()) >= entries/index.TimeEntryBytes
	}
	memory := &p.store.segmentMemory
	if info.Controls && memory.tooManyAborted(g) || full && memory.admitRoll(p, bytes) {
		return true, nil
	}
	waited, err := g.WaitedMs(info.MaxTimestamp, nowMs)
	if err != nil {
		return false, err
	}
	// Only what is not active can be compacted.
	lagging := c.CleanupCompact && waited > max(c.MaxCompactionLagMs, 1)-p.rollJitterMs
	if !lagging && waited <= c.SegmentMs-p.rollJitterMs {
		return false, nil
	}
	// The cleaner merges segments, so its deadline costs little memory while it keeps up.
	return lagging && p.cleanedTo.Load() >= g.BaseOffset || memory.admitRoll(p, bytes), nil
}

// wantSpare has the janitor make the next file when the active one is nearly full.
//
// +checklocks:p.mu
func (p *Partition) wantSpare(g *segment.Segment, c *Config) {
	if !p.spareWanted && g.SizeBytes.Load() > int64(c.SegmentBytes)-int64(c.SegmentBytes)/8 {
		p.spareWanted = true
		p.store.janitor.Spare(p)
	}
}

// makeSpare runs on the janitor.
func (p *Partition) makeSpare() {
	p.mu.Lock()
	generation, wanted := p.end.Generation(), p.failure.Load() == nil && p.spare == nil
	p.spares++
	name := filepath.Join(p.path(), fmt.Sprintf("%s%d%s", layout.SpareName, p.spares, layout.TemporarySuffix))
	p.mu.Unlock()
	if !wanted {
		return
	}
	s := p.store.segments.MakeSpare(name)
	p.mu.Lock()
	if p.end.Generation() == generation && p.failure.Load() == nil {
		p.spare, s = s, nil
	}
	p.mu.Unlock()
	p.store.segments.DropSpare(s)
}

// roll seals the active segment and makes a new one at the log end. The new file is durable with the next commit, which
// syncs the directory too; the sealed segment's index files and the producer snapshot are written by the janitor. On an error
// nothing has changed.
//
// +checklocks:p.mu
func (p *Partition) roll(nowMs int64) (*segment.Segment, error) {
	return p.rollAfter(p.active.Load(), nowMs)
}

// rollAfter is roll. It first completes the file of kept, which is the active segment, or nil if the
// caller deletes that.
//
// +checklocks:p.mu
func (p *Partition) rollAfter(kept *segment.Segment, nowMs int64) (*segment.Segment, error) {
	list := p.segments.Load()
	old := list.Active()
	if old.SizeBytes.Load() == 0 {
		return old, nil
	}
	end := p.end.Offset()
	g := segment.NewActive(p.store.segments, p.path(), end, nowMs)
	writable, err := old.MemIndex()
	if err != nil {
		return nil, err
	}
	if err := old.LoadMaxTimestamp(); err != nil {
		return nil, err
	}
	spare := p.spare
	p.spare, p.spareWanted = nil, false
	f, err := p.store.segments.NextFile(spare, g, kept)
	if err != nil {
		return nil, err
	}
	index.AppendTime(writable, old.MaxTimestampMs, old.MaxTimestampAt, old.BaseOffset)
	g.SetFile(f)
	old.Sealed.Store(true)
	// A snapshot without producers is written too: it saves the next recovery the way from the start of the log.
	seal := pendingSeal{segment: old, snapshot: p.producers.Snapshot(), snapshotOffset: end}
	p.noteReplacedSnapshot()
	p.producers.SnapshotTaken(end)
	p.pending = append(p.pending, seal)
	p.tally.delayed = false
	grown := make([]*segment.Segment, len(list.All)+1)
	copy(grown, list.All)
	grown[len(list.All)] = g
	p.setSegments(grown)
	p.end.Rolled()
	p.store.janitor.Sealed(p)
	p.tooManyFiles.Store(p.store.segments.OverLimit())
	return g, nil
}
