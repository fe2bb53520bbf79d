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
	"sync/atomic"

	"golang.org/x/sys/unix"

	"kaas/archive/bucket"
	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/meta"
)

// partitionLog follows the log of one partition.
type partitionLog struct {
	place
	descriptors *descriptors
	memory      readMemory
	known       map[int64]segment // by base offset: what was read of a file before
	tail        *tail             // nil: all segments are read
	local       bool              // the backup is a directory, which cannot have remote segments

	segments []*openSegment
	files    []file
	plan     *recovery.Plan // that segments were opened by; an archiver does not keep it
	head     head
	pinned   bool  // segments are the files that were at place.path at one moment
	rewound  bool  // a file no longer has bytes that were read of it
	failure  error // of the last read for this cut
	halted   error // see guard

	gaps   *recovery.Gaps     // nil until it is read
	mirror *checkpoint.Mirror // what files has of kaas-mirror; nil: nothing
}

// head is what the plan says about the log as a whole.
type head struct {
	first        int64 // base offset of the first local segment
	logStart     int64 // as recorded, whatever segments there are
	cleanedTo    int64
	acknowledged int64
	remote       remoteRange
}

// tail restricts a partitionLog to the segments from the last one that a bucket has records of. So the
// cost of a round does not grow with the log.
type tail struct {
	stored *bucket.Partition // nil: the bucket has nothing
	from   int64             // the segments that end at or below it are left out
	floor  int64             // the lowest from: below it the volume has lost what the bucket has
}

// includeSplit begins the tail at the first stored segment that a takeover has split. A takeover
// splits at the recovery point, which can lie several segments before the end. Eviction and the
// upload of whole segments need the same boundaries in the bucket as on the volume.
func (t *tail) includeSplit(plan *recovery.Plan) {
	for _, planned := range plan.Segments {
		if !planned.Limited || planned.Base < t.floor || planned.Base >= t.from || t.stored == nil {
			continue
		}
		if s := t.stored.Segment(planned.Base); s != nil && s.End > planned.Length.EndOffset {
			t.from = planned.Base
			return
		}
	}
}

// descriptors counts open segments. Beyond its limit a segment is opened again for each use, which
// fails if the broker has removed it meanwhile.
type descriptors struct {
	open  atomic.Int64
	limit int64
}

// whileReading marks the errors that a rename or removal by the broker causes.
func whileReading(err error) error {
	if vfs.IsAbsent(err) {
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
		l.close(g)
	}
	l.pinned = false
}

func (l *partitionLog) close(g *openSegment) {
	if g.file != nil {
		_ = g.file.Close() // only read from
		g.file = nil
		l.descriptors.open.Add(-1)
	}
}

// rest closes a segment, unless more is needed of it and there are descriptors to spare.
func (l *partitionLog) rest(g *openSegment, needed bool) {
	if !needed || l.descriptors.open.Load() > l.descriptors.limit {
		l.close(g)
	}
}

// inspect returns the log as a start would have it.
func (l *partitionLog) inspect() (*recovery.Plan, []vfs.Entry, error) {
	entries, err := l.volume.List(l.path)
	if err != nil {
		return nil, nil, whileReading(err)
	}
	plan, err := recovery.Inspect(l.fs(), l.path, entries, l.checkpoints)
	if err == nil && l.local {
		if err := remoteOf(plan).checkHeld(l.path, nil, 0); err != nil {
			return nil, nil, err
		}
	}
	if err == nil && len(plan.Segments) == 0 {
		err = fmt.Errorf("%s has no segment; run kaas doctor", l.path)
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
func (l *partitionLog) pin(ctx context.Context) error {
	l.unpin()
	l.segments = nil
	plan, entries, err := l.inspect()
	if err != nil {
		return err
	}
	if l.tail != nil {
		l.tail.includeSplit(plan)
	}
	for _, planned := range plan.Segments {
		if l.tail != nil && planned.Next >= 0 && planned.Next <= l.tail.from {
			continue
		}
		g := &openSegment{segment: segment{Base: planned.Base, End: planned.Base}, path: planned.File, next: nextOffset(planned)}
		if err := l.open(g); err != nil {
			return err
		}
		g.cleanedTo = plan.CleanedTo
		l.resume(ctx, g)
		l.rest(g, g.End < g.next || g.unsaved() > 0)
		l.segments = append(l.segments, g)
	}
	if t, g := l.tail, l.segments[0]; t != nil && t.from > t.floor && (g.Base < t.from || g.Base == t.from && len(g.extents) == 0) {
		t.from = t.floor // nothing shows that the segments before it still fit
		return l.pin(ctx)
	}
	if err := l.readSmallFiles(plan, entries); err != nil {
		return whileReading(err)
	}
	after, _, err := l.inspect()
	if err != nil {
		return err
	}
	if !sameSegments(plan.Segments, after.Segments, len(l.segments)) || slices.ContainsFunc(l.segments, l.replaced) {
		return transient{fmt.Errorf("the segments of %s keep changing", l.path)}
	}
	l.pinned, l.plan, l.gaps = true, plan, new(plan.Gaps)
	l.head = head{plan.Segments[0].Base, plan.LogStart, plan.CleanedTo, plan.EndFloor(), remoteOf(plan)}
	return nil
}

// nextOffset returns the offset before which a segment ends.
func nextOffset(planned recovery.PlannedSegment) int64 {
	next := int64(math.MaxInt64)
	if planned.Limited {
		next = planned.Length.EndOffset
	}
	if planned.Next >= 0 {
		next = min(next, planned.Next)
	}
	return next
}

// sameSegments reports whether the last n segments of a plan are in a later one. A later roll does no
// harm: the log is taken as it was before it.
func sameSegments(before, after []recovery.PlannedSegment, n int) bool {
	before = before[len(before)-n:]
	first := slices.IndexFunc(after, func(g recovery.PlannedSegment) bool { return g.Base == before[0].Base })
	return first >= 0 && len(after)-first >= n &&
		slices.EqualFunc(after[first:][:n], before, func(a, b recovery.PlannedSegment) bool { return a.File == b.File && a.Length == b.Length })
}

// open makes g.file usable. It fails if the path has come to name another file.
func (l *partitionLog) open(g *openSegment) error {
	if g.file != nil {
		return nil
	}
	f, err := l.openFile(g.path)
	if err != nil {
		return whileReading(err)
	}
	switch {
	case !g.active():
		g.file = f
	case l.journal != nil:
		g.file = l.journal.Overlay(f, l.topicID, l.index, g.Base)
	default:
		g.file = l.unwritten.overlay(f, &l.place, g.Base)
	}
	g.memory = l.memory
	l.descriptors.open.Add(1)
	var st unix.Stat_t
	if err = unix.Fstat(f.FD(), &st); err == nil && g.Inode != 0 && g.Inode != st.Ino {
		err = transient{errors.New("the file was replaced while it was read")}
	}
	if err != nil {
		l.close(g)
		return fmt.Errorf("%s: %w", g.path, whileReading(err))
	}
	g.Inode, g.ModifiedMs = st.Ino, st.Mtim.Nano()/1e6
	return nil
}

// resume takes over what is known of a file that has just been opened. Stored segments are recognized
// by their bytes alone, since a restore or a move gives them other inodes.
func (l *partitionLog) resume(ctx context.Context, g *openSegment) {
	old, found := l.known[g.Base]
	if l.tail != nil && l.tail.stored != nil && (!found || old.SizeBytes == 0) {
		if stored := l.tail.stored.Segment(g.Base); stored != nil {
			old = fromBucket(stored)
			old.cleanedTo = l.tail.stored.CleanedTo
		}
	}
	same := g.continues(old)
	if g.mayBeCleaned(old) || l.local && old.Inode != g.Inode {
		n, _ := matchingExtents(ctx, g.file, 0, old.extents)
		old.extents = old.extents[:n]
		same = same && old.storedBytes() == old.SizeBytes
	}
	switch {
	case old.SizeBytes == 0:
	case same:
		old.Inode, old.ModifiedMs, old.cleanedTo = g.Inode, g.ModifiedMs, g.cleanedTo
		g.segment = old
	default:
		l.rewound = true
		g.salvage(ctx, old.extents)
		g.compacted = g.compacted || old.compacted // salvage does not read all that it keeps
	}
}

func (l *partitionLog) replaced(g *openSegment) bool {
	var st unix.Stat_t
	l.volume.Revalidate(g.path)
	return unix.Stat(g.path, &st) != nil || st.Ino != g.Inode
}

// readSmallFiles reads what recovery cannot derive from the segments.
func (l *partitionLog) readSmallFiles(plan *recovery.Plan, entries []vfs.Entry) error {
	if id, err := checkpoint.ReadPartitionMetadata(l.fs(), l.path); err != nil {
		return err
	} else if recovery.Identify(id, l.topicID) != l.topicID {
		return transient{fmt.Errorf("%s has changed its topic id", l.path)}
	}
	l.files = nil
	snapshot := layout.SegmentFile("", plan.Segments[0].Base, layout.SnapshotSuffix)
	for _, name := range []string{snapshot, checkpoint.EpochsName, checkpoint.LostName, recovery.GapsName} {
		if slices.ContainsFunc(entries, func(e vfs.Entry) bool { return e.Name == name }) {
			content, err := l.volume.ReadFile(filepath.Join(l.path, name), l.memory.fileBytes())
			if err != nil {
				return err
			}
			l.files = append(l.files, file{name, 0o644, content})
		}
	}
	l.setMirror(plan.Mirror)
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
	if err := l.unwritten.update(&l.place); err != nil {
		return err
	}
	if l.pinned {
		before := l.end()
		done, err := l.readActive(ctx, use)
		if done && err == nil && l.mirrorMayHaveChanged(before) {
			err = l.readMirror()
		}
		if done || err != nil {
			return err
		}
	}
	if err := l.pin(ctx); err != nil {
		return err
	}
	plan, pinnedEnd := l.plan, l.end()
	if !l.local {
		l.plan = nil // it is as large as the log
	}
	for i, g := range l.segments {
		if err := l.readOn(ctx, g, use); err != nil {
			return err
		}
		if i+1 == len(l.segments) {
			break
		}
		if next := l.segments[i+1].Base; !plan.Adjoins(g.Base, g.End, next) {
			return transient{fmt.Errorf("%s ends at offset %d, and the next segment begins at %d; check it with kaas doctor", g.path, g.End, next)}
		}
	}
	if l.outrunByCleaner() {
		l.tail.from, l.pinned = l.tail.floor, false
		return l.catchUp(ctx, see)
	}
	if floor := l.head.acknowledged; l.end() < floor {
		return transient{fmt.Errorf("%s ends at offset %d, but records up to %d were acknowledged. "+
			"After a power failure, start the broker first; otherwise check it with kaas doctor", l.path, l.end(), floor)}
	}
	if l.mirrorMayHaveChanged(pinnedEnd) {
		return l.readMirror()
	}
	return nil
}

func (l *partitionLog) readOn(ctx context.Context, g *openSegment, use func([]byte) error) error {
	if g.End >= g.next {
		return nil
	}
	if err := l.open(g); err != nil {
		return err
	}
	defer func() { l.rest(g, g.unsaved() > 0) }()
	return g.advance(ctx, toEnd, use)
}

// readActive reads on in the active segment. done is false if the log has to be pinned again.
func (l *partitionLog) readActive(ctx context.Context, use func([]byte) error) (done bool, err error) {
	active := l.segments[len(l.segments)-1]
	if !l.volume.Local {
		l.close(active) // a file shows its new size only when it is opened
	}
	if l.open(active) != nil || !active.continues(active.segment) { // pin reports an error that lasts
		return false, nil
	}
	if err := l.readOn(ctx, active, use); err != nil {
		return false, err
	}
	// After a roll the next segment exists, or has gone together with this one.
	rolled := false
	if active.End != active.Base {
		rolled, err = l.volume.Exists(layout.SegmentFile(l.path, active.End, layout.LogSuffix))
	}
	return !rolled && !l.replaced(active), whileReading(err)
}

// copyAhead stores what the log has at present, so that little is left for the cut.
func (l *partitionLog) copyAhead(ctx context.Context, s *directoryRecords, m *meter) error {
	defer l.unpin()
	// The last backup may end beyond the file, and the segment would be copied again from its start.
	if err := l.unwritten.update(&l.place); err != nil {
		return err
	}
	if err := l.pin(ctx); err != nil {
		return err
	}
	for _, g := range l.segments {
		if err := s.extend(ctx, g, m, func(use func([]byte) error) error { return l.readOn(ctx, g, use) }); err != nil {
			return err
		}
		l.close(g)
	}
	return nil
}

// copyUnsaved calls store for each segment of which bytes were read and not stored.
func (l *partitionLog) copyUnsaved(store func(*openSegment) error) error {
	for _, g := range l.segments {
		if g.unsaved() > 0 {
			if err := l.open(g); err != nil {
				return err
			}
			if err := store(g); err != nil {
				return err
			}
		}
		l.close(g)
	}
	return nil
}

// closingBatches turn what a cluster keeps in its assignment log into batches of this log.
func (l *partitionLog) closingBatches() (batches []byte) {
	if l.mirror.Following() { // no transaction of this cluster has records in a copy
		return nil
	}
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
	if topic, _, _ := layout.ParsePartitionDir(l.name); topic == meta.TransactionStateTopic && l.epoch > 0 {
		var b batch.Builder
		b.Append(timestampMs, nil, nil)
		one, _ := b.Build(nil) // only compression can fail
		add(batch.AppendEmpty(nil, one))
	}
	return batches
}
