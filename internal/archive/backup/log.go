package backup

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/base/limits"
	"kaas/internal/base/partdir"
	"kaas/internal/base/uncached"
	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// partitionLog follows the log of one partition.
type partitionLog struct {
	place
	known    map[int64]segment // by base offset: what was read of a file before
	segments []*openSegment
	files    []file
	plan     *partdir.Plan // that segments were opened by
	pinned   bool          // segments are the files that were at place.path at one moment
}

// whileReading marks the errors that a rename or removal by the broker causes.
func whileReading(err error) error {
	if uncached.IsAbsent(err) {
		return transient{err}
	}
	return err
}

func (l *partitionLog) end() int64 {
	if len(l.segments) == 0 {
		return 0
	}
	return l.segments[len(l.segments)-1].End
}

// unpin closes the files and remembers how far they were read.
func (l *partitionLog) unpin() {
	for _, g := range l.segments {
		l.known[g.Base] = g.segment
		g.close()
	}
	l.pinned = false
}

// inspect returns the log as a start would have it.
func (l *partitionLog) inspect() (*partdir.Plan, []vfs.Entry, error) {
	entries, err := l.volume.List(l.path)
	if err != nil {
		return nil, nil, whileReading(err)
	}
	plan, err := partdir.Inspect(l.fs(), l.path, entries, l.checkpoints)
	if err == nil && len(plan.Segments) == 0 {
		err = fmt.Errorf("%s has no segment", l.path)
	}
	if err == nil {
		err = plan.Usable(slog.New(slog.DiscardHandler)) // as at a start, a damaged checkpoint counts as missing
	}
	if err == nil && errors.As(plan.LogStartErr, new(*fs.PathError)) { // a restore would serve deleted records
		err = plan.LogStartErr
	}
	if err != nil {
		return nil, nil, transient{err} // a compaction may be under way
	}
	return plan, entries, nil
}

// pin opens the segments. It fails if the broker has replaced or removed one meanwhile, because
// files from before and after a compaction may not fit together.
func (l *partitionLog) pin() error {
	l.unpin()
	l.segments = nil
	plan, entries, err := l.inspect()
	if err != nil {
		return err
	}
	for _, planned := range plan.Segments {
		g := &openSegment{segment: segment{Base: planned.Base, End: planned.Base}, path: planned.File, next: math.MaxInt64}
		if planned.Limited {
			g.next = planned.Length.EndOffset
		}
		if planned.Next >= 0 {
			g.next = min(g.next, planned.Next)
		}
		if err := l.open(g); err != nil {
			return whileReading(err)
		}
		l.segments = append(l.segments, g)
	}
	if err := l.readSmallFiles(entries); err != nil {
		return whileReading(err)
	}
	after, _, err := l.inspect()
	if err != nil {
		return err
	}
	// A later roll does no harm: the log is taken as it was before it.
	same := func(a, b partdir.Segment) bool { return a.File == b.File && a.Length == b.Length }
	if n := len(plan.Segments); len(after.Segments) < n || !slices.EqualFunc(after.Segments[:n], plan.Segments, same) || slices.ContainsFunc(l.segments, l.replaced) {
		return transient{fmt.Errorf("the segments of %s keep changing", l.path)}
	}
	l.pinned, l.plan = true, plan
	return nil
}

func (l *partitionLog) open(g *openSegment) (err error) {
	if g.file, err = l.openFile(g.path); err != nil {
		return err
	}
	var st unix.Stat_t
	if err := unix.Fstat(g.file.FD(), &st); err != nil {
		g.close()
		return fmt.Errorf("%s: %w", g.path, err)
	}
	if g.Inode = st.Ino; g.continues(l.known[g.Base]) {
		g.segment = l.known[g.Base]
	}
	if g.ModifiedMs = st.Mtim.Nano() / 1e6; g.End == g.next && g.storedBytes() == g.SizeBytes {
		g.close()
	}
	return nil
}

func (l *partitionLog) replaced(g *openSegment) bool {
	var st unix.Stat_t
	l.volume.Revalidate(g.path)
	return unix.Stat(g.path, &st) != nil || st.Ino != g.Inode
}

// readSmallFiles reads what recovery cannot derive from the segments.
func (l *partitionLog) readSmallFiles(entries []vfs.Entry) error {
	if id, err := checkpoint.ReadPartitionMetadata(l.fs(), l.path); err != nil {
		return err
	} else if partdir.Identify(id, l.topicID) != l.topicID {
		return transient{fmt.Errorf("%s has changed its topic id", l.path)}
	}
	l.files = nil
	for _, name := range []string{layout.SegmentFile("", l.segments[0].Base, layout.SnapshotSuffix), checkpoint.EpochsName} {
		if slices.ContainsFunc(entries, func(e vfs.Entry) bool { return e.Name == name }) {
			content, err := l.volume.ReadFile(filepath.Join(l.path, name), limits.BackupFileBytes)
			if err != nil {
				return err
			}
			l.files = append(l.files, file{name, 0o644, content})
		}
	}
	return nil
}

// catchUp reads at least up to where the log ended when it was called. see may be nil, and may be
// given a batch twice.
func (l *partitionLog) catchUp(ctx context.Context, see func(batch.View)) (err error) {
	use := func(batches []byte) error {
		for see != nil && len(batches) > 0 {
			size := batchSize(batches)
			see(batch.View(batches[:size]))
			batches = batches[size:]
		}
		return nil
	}
	defer func() { l.pinned = l.pinned && err == nil }()
	if l.pinned {
		active := l.segments[len(l.segments)-1]
		if err := active.advance(ctx, use); err != nil {
			return err
		}
		// After a roll the next segment exists, or has gone together with this one.
		rolled, err := l.volume.Exists(layout.SegmentFile(l.path, active.End, layout.LogSuffix))
		if err != nil || (!rolled || active.End == active.Base) && !l.replaced(active) {
			return whileReading(err)
		}
	}
	if err := l.pin(); err != nil {
		return err
	}
	for i, g := range l.segments {
		if err := g.advance(ctx, use); err != nil {
			return err
		}
		if next := l.plan.Segments[i].Next; g.End < next && !l.plan.MayEndEarly(g.Base, next) {
			return transient{fmt.Errorf("%s ends at offset %d, and the next segment begins at %d; check it with kaas doctor", g.path, g.End, next)}
		}
	}
	if floor := l.plan.EndFloor(); l.end() < floor {
		return transient{fmt.Errorf("%s ends at offset %d, but records up to %d were acknowledged. "+
			"After a power failure, start the broker first; otherwise check it with kaas doctor", l.path, l.end(), floor)}
	}
	return nil
}

// copyAhead stores what the log has at present, so that little is left for the cut.
func (l *partitionLog) copyAhead(ctx context.Context, s *store, m *meter) error {
	defer l.unpin()
	if err := l.pin(); err != nil {
		return err
	}
	for _, g := range l.segments {
		if err := g.copyNew(ctx, s, m); err != nil {
			return err
		}
		g.close()
	}
	return nil
}

// describe returns the manifest's entry for the log as it was last read.
func (l *partitionLog) describe() partition {
	p := partition{
		Name: l.name, TopicID: l.topicID, Index: l.index, LogDir: l.logDir, Files: l.files,
		LogStart: l.plan.Start(l.segments[0].Base, l.end()), CleanedTo: min(l.plan.CleanedTo, l.segments[len(l.segments)-1].Base),
	}
	for _, g := range l.segments {
		p.Segments = append(p.Segments, g.segment)
	}
	p.Appended = l.closingBatches()
	return p
}

// closingBatches turn what a cluster keeps in its assignment log into batches of this log.
func (l *partitionLog) closingBatches() (batches []byte) {
	offset, timestampMs := l.end(), l.segments[len(l.segments)-1].ModifiedMs
	add := func(v batch.View) {
		v.SetBaseOffset(offset)
		v.SetPartitionLeaderEpoch(l.epoch)
		batches, offset = append(batches, v...), offset+1
	}
	for _, m := range l.markers {
		add(batch.EndTxnMarker(nil, m.ProducerID, m.ProducerEpoch, m.Commit, m.CoordinatorEpoch, timestampMs))
	}
	// The leader epoch of this log is the coordinator epoch. Recovery takes it from the last batch,
	// and with a lower one the partitions would refuse the coordinator's markers.
	if topic, _, _ := layout.ParsePartitionDir(l.name); topic == transactionsTopic && l.epoch > 0 {
		var b batch.Builder
		b.Append(timestampMs, nil, nil)
		one, _ := b.Build(nil) // only compression can fail
		add(batch.AppendEmpty(nil, one))
	}
	return batches
}
