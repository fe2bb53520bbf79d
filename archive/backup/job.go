package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/contain"
	"kaas/internal/crc32c"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
)

// job uploads the sealed segments of one partition as objects, and gathers what is left in packs into
// chunks. It works on its own view of the directory and of the entry, and a round enters its results.
type job struct {
	writer  *bucket.Writer
	logger  *slog.Logger
	uploads chan struct{}
	cancel  context.CancelFunc
	log     partitionLog
	entry   *bucket.Partition
	lost    []volume.AbsentRange
	missing missingObjects
	shared  bool // the log is a cluster's

	mu sync.Mutex
	// +checklocks:mu
	results []result
	// +checklocks:mu
	done bool
	// +checklocks:mu
	err error

	direct, deep, chunks, repair bool // see tracked
	crowded                      bool // see weighCut
	pendingBytes                 atomic.Int64
}

// result is a segment that ends where next begins, or a chunk with the bytes of packs of the segment at base.
type result struct {
	segment *bucket.Segment
	next    int64

	base  int64
	packs []bucket.Extent
	chunk bucket.Extent
}

// uploadError is an error of the store rather than of the log.
type uploadError struct{ error }

func (e uploadError) Unwrap() error { return e.error }

func ofUpload(err error) error {
	if _, ofFile := errors.AsType[*fs.PathError](err); err == nil || ofFile || errors.Is(err, bucket.ErrInvalidLog) || errors.Is(err, errBatchTooLarge) {
		return err
	}
	return uploadError{err}
}

func (j *job) deliver(r result) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.results = append(j.results, r)
}

func (j *job) finish(err error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.done, j.err = true, err
}

func (j *job) take() (results []result, done bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	results, j.results = j.results, nil
	return results, j.done
}

func (j *job) failure() error {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.err
}

// replaces returns the range of segments that a file with the offsets [base, next) takes the place of. It must
// not split one, nor change records that the volume has lost. Only with extend may it reach the end.
func replaces(segments []*bucket.Segment, base, next, sizeBytes int64, lost []volume.AbsentRange, extend bool) (from, to int, ok bool) {
	from, to = headLength(segments, base), headLength(segments, next)
	same := to-from == 1 && segments[from].SizeBytes == sizeBytes
	return from, to, (from == 0 || segments[from-1].End <= base) && (to == 0 || segments[to-1].End <= next) &&
		(extend || to < len(segments)) &&
		(same || !slices.ContainsFunc(lost, func(r volume.AbsentRange) bool { return r.Overlaps(base, next) }))
}

// candidate is a file that the job will upload.
type candidate struct {
	recovery.PlannedSegment
	stamp stamp
	// rewrites says that it has other bytes than the segments that it replaces.
	rewrites bool
}

func (j *job) run(ctx context.Context) error {
	plan, _, err := j.log.inspect()
	if err != nil {
		return err
	}
	// An eviction may have come since the job was started. The round reports that.
	if j.direct && (!j.continuesEntry(plan) || remoteOf(plan).checkHeld(j.log.path, j.entry, 0) != nil) {
		return nil
	}
	candidates := j.choose(ctx, plan)
	uploaded, err := j.putSegments(ctx, plan, candidates)
	if active := plan.Segments[len(plan.Segments)-1]; j.direct && err == nil && j.entry.Segment(active.Base) == nil &&
		(len(plan.Segments) == 1 || j.entry.End() == active.Base || len(candidates) > 0 && candidates[len(candidates)-1].Next == active.Base) {
		return j.putActive(ctx, active)
	}
	for _, s := range j.entry.Segments {
		if first := j.chunkStart(s); first >= 0 && !uploaded[s.Base] {
			err = cmp.Or(err, j.putChunk(ctx, s, first))
		}
	}
	return err
}

// chunkStart returns the index of the extent from which on a chunk is due, or -1.
func (j *job) chunkStart(s *bucket.Segment) int {
	switch {
	case j.repair:
		return j.missing.firstIn(s)
	case j.crowded:
		return mergeStart(s)
	case j.chunks:
		return firstPack(s)
	}
	return -1
}

// hasObject reports whether the bucket still has a segment as one object.
func (j *job) hasObject(s *bucket.Segment) bool { return isObject(s) && j.missing.firstIn(s) < 0 }

// continuesEntry reports whether the log still has the entry's last batch. Only a round can judge one that does not.
func (j *job) continuesEntry(plan *recovery.Plan) bool {
	for _, s := range slices.Backward(j.entry.Segments) {
		if s.SizeBytes == 0 {
			continue
		} else if s.End <= plan.Segments[0].Base {
			break
		}
		f, err := j.log.openFile(layout.SegmentFile(j.log.path, s.Base, layout.LogSuffix))
		if err != nil {
			return false
		}
		defer func() { _ = f.Close() }() // only read from
		return (&openSegment{next: math.MaxInt64, file: f}).continues(fromBucket(s))
	}
	return true
}

// choose returns the sealed, durable segments that the entry does not have as objects. The cleaner goes from
// old to new, and a later segment may lack a tombstone for a record of an earlier one. So its output is taken
// only up to the first that has to be left out.
func (j *job) choose(ctx context.Context, plan *recovery.Plan) (candidates []candidate) {
	segments, blocked := j.entry.Segments, false
	for _, c := range j.stampSealed(plan) {
		g, stored := c.PlannedSegment, j.entry.Segment(c.Base)
		sizeBytes := g.Limit(int64(c.stamp.sizeBytes))
		from, to, fits := replaces(segments, g.Base, g.Next, sizeBytes, j.lost, j.direct)
		c.rewrites = stored == nil || stored.SizeBytes != sizeBytes || to-from != 1
		otherFile := !c.rewrites && plan.CleanedTo >= 0 && stored.Inode != c.stamp.inode
		if otherFile {
			c.rewrites = !j.log.hasBytesOf(ctx, g.File, stored)
		}
		if !c.rewrites && (j.hasObject(stored) || sizeBytes == 0) {
			if otherFile && fits { // after a move or a restore; with its new inode it is not read again
				same := *stored
				same.Inode = c.stamp.inode
				j.deliver(result{segment: &same, next: g.Next})
			}
			continue
		}
		// A recovery point at the segment's end can be older than the roll, whose snapshot follows it.
		// Without that snapshot in its object, a restore would have to download the segment.
		recovered := g.Next < plan.Point || g.Next == plan.Point && slices.Contains(plan.Snapshots, g.Next)
		durable := !g.Swapping && (plan.HasSums(g.Base) || g.Limited || recovered || j.direct && g.Next != plan.Segments[len(plan.Segments)-1].Base)
		// Only the cleaner may make a segment smaller. Its checkpoint follows its last segment.
		shrinks := c.rewrites && fits && sizeBytes < sizeOf(segments[from:to]) && plan.CleanedTo < g.Next
		if fits && durable && !shrinks && sizeBytes > 0 && !(blocked && c.rewrites) {
			candidates = append(candidates, c)
		} else if c.rewrites && !plan.Deleted(g.Next) {
			blocked = true
		}
	}
	return candidates
}

// stampSealed returns the sealed segments that may differ from their objects. It goes against the
// cleaner's direction, so that no stamp is from an earlier compaction than those after it.
func (j *job) stampSealed(plan *recovery.Plan) (sealed []candidate) {
	all := j.deep || j.direct || plan.CleanedTo >= 0
	for _, g := range slices.Backward(plan.Segments[:len(plan.Segments)-1]) {
		stored := j.entry.Segment(g.Base)
		if all || g.Swapping || stored == nil || plan.Gaps.Past(stored.End) != plan.Gaps.Past(g.Next) || !j.hasObject(stored) {
			sealed = append(sealed, candidate{PlannedSegment: g, stamp: stampOf(j.log.volume, g.File)})
		}
	}
	slices.Reverse(sealed)
	return sealed
}

func sizeOf(segments []*bucket.Segment) (sum int64) {
	for _, s := range segments {
		sum += s.SizeBytes
	}
	return sum
}

// putSegments uploads several at once, and delivers them in order.
func (j *job) putSegments(ctx context.Context, plan *recovery.Plan, candidates []candidate) (uploaded map[int64]bool, failure error) {
	type outcome struct {
		candidate
		segment *bucket.Segment
		err     error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	running := make(chan chan outcome, cap(j.uploads))
	go func() {
		defer close(running)
		for _, c := range candidates {
			if acquire(ctx, j.uploads) != nil {
				return
			}
			done := make(chan outcome, 1)
			go func() {
				var s *bucket.Segment
				err := j.guard("archive.segment", func() (err error) {
					s, err = j.putSegment(ctx, plan, c)
					return err
				})
				<-j.uploads
				done <- outcome{c, s, err}
			}()
			running <- done
		}
	}()
	uploaded, blocked := map[int64]bool{}, false
	for done := range running {
		o := <-done
		if o.err == nil && !(blocked && o.rewrites) {
			uploaded[o.Base] = true
			j.deliver(result{segment: o.segment, next: o.Next})
			j.pendingBytes.Add(-min(o.segment.SizeBytes, j.pendingBytes.Load()))
			continue
		}
		if errors.Is(o.err, contain.ErrPanic) {
			failure = o.err
			cancel()
		}
		failure, blocked = cmp.Or(failure, o.err), blocked || o.rewrites
		if _, ofStore := errors.AsType[uploadError](o.err); ofStore || blocked && j.direct {
			cancel()
		}
	}
	return uploaded, cmp.Or(failure, ofUpload(context.Cause(ctx)))
}

// archiveSnapshotTime is how long a sealed segment waits for its producer snapshot.
const archiveSnapshotTime = 10 * time.Second

// snapshotFollows reports whether a roll may be about to write the snapshot at a segment's end. In a
// cluster that comes after the sums.
func (j *job) snapshotFollows(c candidate) bool {
	if !j.shared || c.rewrites || c.Limited {
		return false
	}
	sums := stampOf(j.log.volume, layout.SegmentFile(j.log.path, c.Base, layout.SumsSuffix))
	return time.Since(time.Unix(sums.modified.Sec, 0)).Abs() < archiveSnapshotTime
}

func (j *job) putSegment(ctx context.Context, plan *recovery.Plan, c candidate) (*bucket.Segment, error) {
	l := &j.log
	f, err := l.openFile(c.File)
	if err != nil {
		return nil, whileReading(err)
	}
	defer func() { _ = f.Close() }() // only read from
	source := bucket.SegmentSource{TopicID: l.topicID, Index: l.index, Base: c.Base, Log: f}
	source.SizeBytes = c.Limit(int64(c.stamp.sizeBytes))
	name := func(suffix string) string { return layout.SegmentFile(l.path, c.Base, suffix) }
	aborted := index.ReadAborted(l.fs(), name(layout.TxnIndexSuffix), name(layout.TxnCopySuffix), c.Base)
	if len(aborted.All) == 0 {
		aborted.Expect(index.ReadSums(l.fs(), name(layout.SumsSuffix)))
	}
	source.Aborted = aborted.All
	source.Snapshot, err = vfs.ReadFile(l.fs(), layout.SegmentFile(l.path, c.Next, layout.SnapshotSuffix), int64(l.memory.fileBytes()))
	if errors.Is(err, fs.ErrNotExist) && j.snapshotFollows(c) {
		return nil, transient{err}
	}
	// Compaction replaces the files beside the log first, and the log last.
	if now := stampOf(l.volume, c.File); now.inode != c.stamp.inode || now.modified != c.stamp.modified && !c.Limited ||
		exists(name(layout.LogSuffix+layout.SwapSuffix)) || !exists(name(layout.SumsSuffix)) && plan.HasSums(c.Base) {
		return nil, transient{fmt.Errorf("%s was replaced", c.File)}
	}
	if err := cmp.Or(aborted.Doubt(), ignoreAbsent(err)); err != nil {
		return nil, fmt.Errorf("%s: %w", c.File, err)
	}
	held := l.memory.from.Hold()
	source.Reserve = func(sizeBytes int64) error { return l.memory.reserve(ctx, &held, sizeBytes) }
	source.Release = held.Release
	s, err := j.writer.PutSegment(ctx, source)
	if errors.Is(err, bucket.ErrInvalidLog) {
		err = damagedBatch{err, c.Base, c.Next}
	}
	if err != nil {
		return nil, ofUpload(fmt.Errorf("%s: %w", c.File, err))
	}
	if s.End > c.Next || !plan.Adjoins(c.Base, s.End, c.Next) {
		return nil, fmt.Errorf("%s ends at offset %d, and the next segment begins at %d", c.File, s.End, c.Next)
	}
	s.Inode, s.ModifiedMs = c.stamp.inode, c.stamp.modified.Sec*1e3+int64(c.stamp.modified.Nsec/1e6)
	return s, nil
}

// putActive uploads what the active segment has so far as one chunk.
func (j *job) putActive(ctx context.Context, planned recovery.PlannedSegment) error {
	l := j.log
	l.journal, l.descriptors = nil, new(descriptors)
	g := &openSegment{segment: segment{Base: planned.Base, End: planned.Base}, path: planned.File, next: nextOffset(planned)}
	if err := l.open(g); err != nil {
		return err
	}
	defer l.close(g)
	var chunk bucket.Extent
	err := g.advance(ctx, toEnd, func(batches []byte) error {
		chunk.CRC = crc32c.Update(chunk.CRC, batches)
		return nil
	})
	if chunk.SizeBytes = g.SizeBytes; err != nil || g.SizeBytes == 0 {
		return err
	}
	if g.compacted { // since the plan was made; a round takes it with the segments before it
		return nil
	}
	if chunk.Object, err = j.put(ctx, g.file, 0, chunk.SizeBytes); err != nil {
		return err
	}
	if !g.continues(g.segment) {
		return transient{fmt.Errorf("the broker truncated %s while it was copied", g.path)}
	}
	g.extents = []bucket.Extent{chunk}
	j.deliver(result{segment: g.toBucket(nil), next: g.End})
	return nil
}

// putChunk gathers a segment's extents from first on, as far as the file has their bytes.
func (j *job) putChunk(ctx context.Context, s *bucket.Segment, first int) error {
	f, err := j.log.openFile(layout.SegmentFile(j.log.path, s.Base, layout.LogSuffix))
	if err != nil {
		return ignoreAbsent(err) // its packs stay until the segment leaves the cut
	}
	defer func() { _ = f.Close() }() // only read from
	f = j.log.unwritten.overlay(f, &j.log.place, s.Base)
	r, from := result{base: s.Base}, extentBytes(s.Extents[:first])
	n, sum := matchingExtents(ctx, f, from, s.Extents[first:])
	if n == 0 {
		return nil
	}
	r.packs = s.Extents[first:][:n]
	r.chunk.SizeBytes, r.chunk.CRC = extentBytes(r.packs), sum
	if r.chunk.Object, err = j.put(ctx, f, from, r.chunk.SizeBytes); err != nil {
		return err
	}
	// Only a truncation can have changed the bytes since they were checked.
	if same, _ := matchingExtents(ctx, f, from+extentBytes(r.packs[:n-1]), r.packs[n-1:]); same == 1 {
		j.deliver(r)
	}
	return nil
}

func (j *job) put(ctx context.Context, f io.ReaderAt, at, sizeBytes int64) (bucket.ObjectID, error) {
	if err := acquire(ctx, j.uploads); err != nil {
		return bucket.ObjectID{}, ofUpload(err)
	}
	defer func() { <-j.uploads }()
	id, err := j.writer.Put(ctx, bucket.KindChunk, io.NewSectionReader(f, at, sizeBytes), sizeBytes)
	return id, ofUpload(err)
}

// sizeBeyond returns about how many bytes the log has after the end of an entry, which may be nil.
// A round reports a log that cannot be read or continued.
func (l *partitionLog) sizeBeyond(e *bucket.Partition) (sum int64) {
	plan, _, err := l.inspect()
	if err != nil || remoteOf(plan).checkHeld(l.path, e, 0) != nil {
		return 0
	}
	for _, g := range plan.Segments {
		if e != nil && g.Next >= 0 && g.Next <= e.End() {
			continue
		}
		info, _ := l.volume.FS.Stat(g.File)
		if sum += g.Limit(info.SizeBytes); e != nil && e.Segment(g.Base) != nil {
			sum -= e.Segment(g.Base).SizeBytes
		}
	}
	return sum
}
