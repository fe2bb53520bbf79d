package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"math"

	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// scanner finds the end of the log.
type scanner struct {
	in     *Input
	dir    *directory
	log    *draft
	onDisk onDisk
}

// findEnd carries out one plan. changed says that it has set segments aside, and must be repeated.
func (s *scanner) findEnd() (changed bool, err error) {
	for _, name := range s.dir.plan.Leftovers {
		if err := vfs.RemoveIfExists(s.dir.fs, name); err != nil { // a running store removes them, too
			return false, err
		}
	}
	if err := s.log.listSegments(); err != nil {
		return false, err
	}
	if s.in.cutsAtDurable() {
		s.dir.plan.Acknowledged = s.in.Served.Durable
	}
	s.log.loadEpochs()
	if s.trustEnd() {
		return false, nil
	}
	return s.scan()
}

// trustEnd takes the end from a clean stop, if the files still match its mark.
func (s *scanner) trustEnd() bool {
	stop := s.dir.plan.Stop
	if stop == nil {
		return false
	}
	g := s.log.Active()
	if stop.ActiveBase != g.BaseOffset || stop.ActiveSize != g.SizeBytes || s.log.RecoveryPoint != stop.EndOffset {
		s.dir.logger.Warn("the log changed after a clean stop, scanning it", "dir", s.dir.path,
			"base", g.BaseOffset, "size", g.SizeBytes, "expectedBase", stop.ActiveBase, "expectedSize", stop.ActiveSize)
		s.log.RecoveryPoint = min(s.log.RecoveryPoint, g.BaseOffset)
		return false
	}
	for _, g := range s.log.Segments {
		if g.SizeBytes > 0 && !s.dir.hasIndexes(g) {
			if err := s.log.rebuildIndex(g, "missing"); err != nil {
				s.dir.logger.Warn("index not rebuilt, scanning the log", "dir", s.dir.path, "error", err)
				s.log.RecoveryPoint = 0
				return false
			}
		}
	}
	s.log.clean = true
	if e := stop.Epoch; e != nil && *e != int64(s.log.Epochs.Latest()) {
		s.log.loseEpochs(fmt.Errorf("%s is stale: its newest epoch is %d, the log's is %d",
			checkpoint.EpochsName, s.log.Epochs.Latest(), *e))
	}
	g.Sums = stop.Sums
	s.log.EndOffset, g.EndOffset = stop.EndOffset, stop.EndOffset
	return true
}

// scan checks each batch from the recovery point on, and ends a segment at the first invalid one.
// It trusts the segments below the recovery point. changed is as for findEnd.
func (s *scanner) scan() (changed bool, err error) {
	all := s.log.Segments
	first := 0
	for i, g := range all {
		// A segment that ends at the recovery point was still active when the point was written, so
		// its last index entries may be missing.
		if g.BaseOffset < s.log.RecoveryPoint {
			first = i
		}
		if g.Linked { // it was complete, with its indexes, when it was linked, and a scan may truncate
			first = i + 1
		}
	}
	below := 0
	for i, g := range all[:first] {
		if !s.dir.hasIndexes(g) && g.SizeBytes > 0 {
			if err := s.log.rebuildIndex(g, "missing"); errors.Is(err, logfile.ErrTorn) && s.log.isDeleted(i) {
				below = s.log.damagedBelow(i, err)
			} else if err != nil {
				return false, err
			}
		}
	}
	next := all[first].BaseOffset
	for i := first; i < len(s.log.Segments); i++ {
		g := s.log.Segments[i]
		end, reason, err := s.scanSegment(g, next)
		if err == nil && reason == nil && s.log.isDeleted(i) && s.dir.plan.Gaps.Past(end) < all[i+1].BaseOffset {
			reason = fmt.Errorf("the segment ends at offset %d, the next one begins at %d", end, all[i+1].BaseOffset)
		}
		if (errors.Is(err, errBelowPoint) || err == nil && reason != nil) && s.log.isDeleted(i) {
			below, next = s.log.damagedBelow(i, cmp.Or(err, reason)), all[i+1].BaseOffset
			continue
		}
		if err == nil && reason != nil {
			err = s.cutTail(i, reason)
		}
		if err != nil {
			return false, err
		}
		next = end
		switch {
		case !g.Sealed:
		case s.in.mayDiscard(s.dir.plan, end) && (reason != nil || all[i+1].BaseOffset > s.dir.plan.Gaps.Past(end)):
			err = s.dropAfter(i)
		case all[i+1].BaseOffset > max(s.dir.plan.Gaps.Past(end), s.dir.plan.Acknowledged, s.dir.plan.CleanedTo):
			changed, err = s.setAsideAfter(i)
		}
		if changed || err != nil {
			return changed, err
		}
		if g.Sealed {
			s.log.Seals = append(s.log.Seals, Seal{Segment: g})
		}
	}
	if err := s.log.dropBelow(below); err != nil {
		return false, err
	}
	s.log.EndOffset = s.log.Active().EndOffset
	s.log.Epochs.TruncateEnd(s.log.EndOffset + 1) // an epoch that begins at the end stays, as after a restore
	return false, nil
}

// scanSegment builds the indexes and leader epochs of a segment, and sets its size and end. If it
// ends before its file does, reason says why.
func (s *scanner) scanSegment(g *Segment, next int64) (end int64, reason, err error) {
	b := index.NewBuilder(g.BaseOffset, s.in.IndexIntervalBytes)
	at := s.skipSummarized(g, &b, s.resume(g, &b))
	end, reason, err = s.scanFrom(g, next, at, &b)
	if at > 0 && errors.Is(err, errBelowPoint) { // an index led there
		s.dir.warnIndexRebuilt(g, err)
		b = index.NewBuilder(g.BaseOffset, s.in.IndexIntervalBytes)
		end, reason, err = s.scanFrom(g, next, 0, &b)
	}
	return end, reason, err
}

// resume takes over the valid index entries below the recovery point, and returns the position at
// which the scan goes on.
func (s *scanner) resume(g *Segment, b *index.Builder) int64 {
	if s.log.RecoveryPoint <= g.BaseOffset || !s.dir.hasIndexes(g) {
		return 0
	}
	offsets, times, err := s.dir.readIndexes(g)
	if err != nil {
		s.dir.warnIndexRebuilt(g, err)
		return 0
	}
	at, offset := b.Resume(offsets, times, s.log.RecoveryPoint)
	if at == 0 {
		return 0
	}
	if err := s.dir.checkIndexEntry(g, at, offset); err != nil { // well formed and wrong
		s.dir.warnIndexRebuilt(g, err)
		*b = index.NewBuilder(g.BaseOffset, s.in.IndexIntervalBytes)
		return 0
	}
	return at
}

// scanFrom is scanSegment from a position on.
func (s *scanner) scanFrom(g *Segment, next, at int64, b *index.Builder) (end int64, reason, err error) {
	f, err := s.dir.open(g)
	if err != nil {
		return 0, nil, err
	}
	// Below the recovery point headers are enough, because those bytes were synced before it was written.
	point := s.log.RecoveryPoint
	sc := logfile.Scanner{File: f, At: at, Size: g.SizeBytes, HeadersOnly: point > g.BaseOffset}
	defer sc.Close()
	end = max(next, g.BaseOffset)
	g.expected = new(vfs.ExpectedBytes)
	for {
		v, at, err := sc.Next()
		if err != nil && !errors.Is(err, logfile.ErrTorn) {
			return 0, nil, err
		}
		if err != nil && end < point {
			return 0, nil, belowPoint(g, at, end, err)
		}
		if v == nil || err != nil {
			reason = err
			break
		}
		if sc.HeadersOnly && v.LastOffset() >= point {
			sc.Rewind(at)
			continue
		}
		if !sc.HeadersOnly {
			s.log.unsynced = true
			s.dir.stats.ScannedBytes += int64(len(v))
			reason = v.Validate()
		}
		if reason == nil {
			reason = checkOffsets(g, v, end)
		}
		if reason != nil && mayBeSynced(v, end, point) {
			return 0, nil, belowPoint(g, at, end, reason)
		}
		if reason == nil && s.in.cutsAtDurable() && v.LastOffset() >= s.in.Served.Durable {
			// After a failed sync, the page cache may show what the disk lacks.
			reason = fmt.Errorf("offsets from %d on were not synced", v.BaseOffset())
		}
		if reason != nil {
			sc.At = at
			break
		}
		b.Add(v, at)
		if !sc.HeadersOnly {
			s.expectOnDisk(g, v, at)
		}
		s.noteEpoch(v)
		end = v.LastOffset() + 1
	}
	if err := s.checkScanned(g, end, reason); err != nil {
		return 0, nil, err
	}
	if reason, err = s.trimEnd(f, g, sc.At, end, reason); err != nil {
		return 0, nil, err
	}
	if g.Sealed {
		b.Finish()
	}
	g.Index, g.SinceIndexBytes = b.Index, b.SinceBytes
	g.MaxTimestampMs, g.MaxTimestampAt = b.MaxTimestampMs, b.MaxTimestampAt
	g.EndOffset, g.SizeBytes, g.scanned = end, sc.At, true
	return end, reason, nil
}

// checkOffsets fails unless v can follow the offset end in g.
func checkOffsets(g *Segment, v batch.View, end int64) error {
	first, last := v.BaseOffset(), v.LastOffset()
	if first < end || last < first || last-g.BaseOffset > math.MaxInt32 || g.Sealed && last >= g.EndOffset {
		return fmt.Errorf("batch of offsets %d to %d after offset %d", first, last, end)
	}
	return nil
}

func (s *scanner) noteEpoch(v batch.View) {
	l, epoch := s.log, v.PartitionLeaderEpoch()
	switch {
	case l.epochsLost:
	case v.BaseOffset() < l.RecoveryPoint && epoch > l.Epochs.Latest():
		l.loseEpochs(fmt.Errorf("%s is stale: its newest epoch is %d, offset %d has %d",
			checkpoint.EpochsName, l.Epochs.Latest(), v.BaseOffset(), epoch))
	default:
		l.Epochs.Assign(epoch, v.BaseOffset())
	}
}

// checkScanned is refuseLoss for a segment whose scan has stopped at the offset end. One that is
// sealed and whole may end early after a compaction, which the lossCheck judges.
func (s *scanner) checkScanned(g *Segment, end int64, reason error) error {
	switch {
	case !g.Sealed:
		return s.in.refuseLoss(s.log, end, s.in.Served.Durable)
	case reason != nil:
		return s.in.refuseLoss(s.log, end, g.EndOffset)
	}
	return nil
}

// errBelowPoint says that synced bytes are damaged. A recovery never cuts there.
var errBelowPoint = errors.New("damaged below the recovery point")

func belowPoint(g *Segment, at, offset int64, reason error) error {
	name := g.path(layout.LogSuffix)
	return fmt.Errorf("%w: %s from byte %d, offset %d, on: %w; synced data is never truncated automatically: %s",
		errBelowPoint, name, at, offset, reason, RepairAdvice)
}

// mayBeSynced reports whether a damaged batch may lie below the recovery point. Its own offset counts
// too, because damage to an earlier one may have raised end. But no later batch of a log has an offset
// below 1. A power failure leaves 0 if it loses the sector in which only that field lies.
func mayBeSynced(v batch.View, end, point int64) bool {
	return end < point || 0 < v.BaseOffset() && v.BaseOffset() < point
}
