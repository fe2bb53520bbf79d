package recovery

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"kaas/codec/batch"
	"kaas/internal/base/limits"
	"kaas/internal/base/readback"
	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// scan finds the end of the log: it reads from the recovery point on, checks each batch, and ends a segment at the first
// one that does not hold. Segments below the recovery point are trusted. changed says that later segments were set aside.
func (t *Task) scan() (changed bool, err error) {
	all := t.log.Segments
	first := 0
	for i, g := range all {
		// Strictly below: a segment that ends at the recovery point was still active when the point was written, and its
		// last index entries may be missing.
		if g.BaseOffset < t.Point {
			first = i
		}
		if g.Linked { // it was complete, with its indexes, when it was linked, and a scan may truncate
			first = i + 1
		}
	}
	below := 0
	for i, g := range all[:first] {
		if !t.hasIndexes(g) && g.SizeBytes > 0 {
			if err := t.rebuild(g, "missing"); errors.Is(err, logfile.ErrTorn) && t.isDeleted(i) {
				below = t.damagedBelow(i, err)
			} else if err != nil {
				return false, err
			}
		}
	}
	next := all[first].BaseOffset
	for i := first; i < len(t.log.Segments); i++ {
		g := t.log.Segments[i]
		end, reason, err := t.scanSegment(g, next)
		if err == nil && reason == nil && t.isDeleted(i) && t.plan.Gaps.Past(end) < all[i+1].BaseOffset {
			reason = fmt.Errorf("the segment ends at offset %d, the next one begins at %d", end, all[i+1].BaseOffset)
		}
		if (errors.Is(err, errBelowPoint) || err == nil && reason != nil) && t.isDeleted(i) {
			below, next = t.damagedBelow(i, cmp.Or(err, reason)), all[i+1].BaseOffset
			continue
		}
		if err == nil && reason != nil {
			err = t.cutTail(i, reason)
		}
		if err != nil {
			return false, err
		}
		switch next = end; {
		case !g.Sealed:
		case t.knownUnacknowledged(end) && (reason != nil || all[i+1].BaseOffset > t.plan.Gaps.Past(end)):
			err = t.dropAfter(i)
		case all[i+1].BaseOffset > max(t.plan.Gaps.Past(end), t.plan.Acknowledged, t.CleanedTo):
			changed, err = t.setAsideAfter(i)
		}
		if changed || err != nil {
			return changed, err
		}
		if g.Sealed {
			t.log.Seals = append(t.log.Seals, Seal{Segment: g})
		}
	}
	if err := t.dropBelow(below); err != nil {
		return false, err
	}
	t.log.EndOffset = t.log.Active().EndOffset
	t.log.Epochs.TruncateEnd(t.log.EndOffset + 1) // an epoch that begins at the end stays, as after a restore
	return false, nil
}

// isDeleted says that all of segment i lies below the log start: it was being deleted, and a crash brought it back. That nobody has
// synced it since costs what lies behind it nothing.
func (t *Task) isDeleted(i int) bool {
	all := t.log.Segments
	return i+1 < len(all) && t.plan.Deleted(all[i+1].BaseOffset)
}

// damagedBelow returns how many segments have to go because i, which isDeleted, can't be read.
func (t *Task) damagedBelow(i int, reason error) int {
	t.Logger.Warn("damaged below the log start: removed up to there", "file", t.log.Segments[i].path(layout.LogSuffix), "logStart", t.LogStart, "reason", reason)
	return i + 1
}

// dropBelow removes the first segments, all of them below the log start.
func (t *Task) dropBelow(count int) error {
	for _, g := range t.log.Segments[:count] {
		if err := errors.Join(g.close(), RemoveSegment(t.FS, t.Dir, g.BaseOffset, "")); err != nil {
			return err
		}
		t.log.Seals = slices.DeleteFunc(t.log.Seals, func(s Seal) bool { return s.Segment == g })
		t.scanned = true // the directory is synced
	}
	t.log.Segments = t.log.Segments[count:]
	return nil
}

// scanSegment walks one segment, builds its indexes and epochs, and sets its size and end. reason says why it ends before
// its file does; nil: it does not.
func (t *Task) scanSegment(g *Segment, next int64) (end int64, reason, err error) {
	b := index.NewBuilder(g.BaseOffset, t.IndexIntervalBytes)
	at := t.resume(g, &b)
	end, reason, err = t.scanFrom(g, next, at, &b)
	if at > 0 && errors.Is(err, errBelowPoint) { // an index led there
		t.Logger.Warn("index rebuilt", "file", g.path(layout.IndexSuffix), "reason", err)
		b = index.NewBuilder(g.BaseOffset, t.IndexIntervalBytes)
		end, reason, err = t.scanFrom(g, next, 0, &b)
	}
	return end, reason, err
}

// errBelowPoint: bytes that were synced, and everything behind them was, are no batches any more. Recovery never cuts there.
var errBelowPoint = errors.New("damaged below the recovery point")

// mayBeSynced reports whether a damaged batch may lie below the recovery point. Its own offset counts
// too, because damage to an earlier one may have raised end. But no later batch of a log has an offset
// below 1. A power failure leaves 0 if it loses the sector in which only that field lies.
func (t *Task) mayBeSynced(v batch.View, end int64) bool {
	return end < t.Point || 0 < v.BaseOffset() && v.BaseOffset() < t.Point
}

func (t *Task) belowPoint(g *Segment, at, offset int64, reason error) error {
	name := g.path(layout.LogSuffix)
	return fmt.Errorf("%w: %s from byte %d, offset %d, on: %w; synced data is never truncated automatically: %s",
		errBelowPoint, name, at, offset, reason, RepairAdvice)
}

func (t *Task) scanFrom(g *Segment, next, at int64, b *index.Builder) (end int64, reason, err error) {
	f, err := t.open(g)
	if err != nil {
		return 0, nil, err
	}
	// Below the recovery point headers are enough: those bytes were synced, and the point was written after that.
	sc := logfile.Scanner{File: f, At: at, Size: g.SizeBytes, HeadersOnly: t.Point > g.BaseOffset}
	defer sc.Close()
	end = max(next, g.BaseOffset)
	g.expected = new(readback.Expected)
	for {
		v, at, err := sc.Next()
		if v == nil || err != nil {
			if err != nil && !errors.Is(err, logfile.ErrTorn) {
				return 0, nil, err
			}
			if err != nil && end < t.Point {
				return 0, nil, t.belowPoint(g, at, end, err)
			}
			reason = err
			break
		}
		if sc.HeadersOnly && v.LastOffset() >= t.Point {
			sc.Rewind(at)
			continue
		}
		if !sc.HeadersOnly {
			t.scanned = true
			t.ScannedBytes += int64(len(v))
			if reason = v.Validate(); reason != nil {
				if t.mayBeSynced(v, end) {
					return 0, nil, t.belowPoint(g, at, end, reason)
				}
				sc.At = at
				break
			}
		}
		if v.BaseOffset() < end || v.LastOffset()-g.BaseOffset > 1<<31-1 || v.LastOffset() < v.BaseOffset() || g.Sealed && v.LastOffset() >= g.EndOffset {
			reason = fmt.Errorf("batch of offsets %d to %d after offset %d", v.BaseOffset(), v.LastOffset(), end)
			if t.mayBeSynced(v, end) {
				return 0, nil, t.belowPoint(g, at, end, reason)
			}
			sc.At = at
			break
		}
		if t.Durable >= 0 && v.LastOffset() >= t.Durable && !t.Relaxed {
			// The page cache may show what the disk has not: a failed sync leaves such pages behind. Nobody was told that
			// these records are durable.
			reason = fmt.Errorf("offsets from %d on were not synced", v.BaseOffset())
			sc.At = at
			break
		}
		b.Add(v, at)
		if !sc.HeadersOnly {
			t.noteScanned(g, v, at)
		}
		if v.BaseOffset() < t.Point && v.PartitionLeaderEpoch() > t.log.Epochs.Latest() && !t.epochLost {
			t.loseEpochs(fmt.Errorf("%s is stale: its newest epoch is %d, offset %d has %d", checkpoint.EpochsName, t.log.Epochs.Latest(), v.BaseOffset(), v.PartitionLeaderEpoch()))
		}
		if !t.epochLost {
			t.log.Epochs.Assign(v.PartitionLeaderEpoch(), v.BaseOffset())
		}
		end = v.LastOffset() + 1
	}
	if err := t.checkScanned(g, end, reason); err != nil {
		return 0, nil, err
	}
	if reason, err = t.freeBehind(f, g, sc.At, end, reason); err != nil {
		return 0, nil, err
	}
	if g.Sealed {
		b.Finish()
	}
	g.Index, g.MaxTimestampMs, g.MaxTimestampAt, g.SinceIndexBytes = b.Index, b.MaxTimestampMs, b.MaxTimestampAt, b.SinceBytes
	g.EndOffset, g.SizeBytes, g.walked = end, sc.At, true
	return end, reason, nil
}

// freeBehind gives back what a broker that grew the segment had behind its end, at, when it crashed, and returns reason if it was
// something else that the scan met there.
func (t *Task) freeBehind(f vfs.File, g *Segment, at, end int64, reason error) (other, err error) {
	if reason != nil && end >= t.Point {
		if g.ahead, err = t.cutAhead(f, g, at); g.ahead || err != nil {
			return nil, err
		}
	}
	return reason, freeAhead(f, g.SizeBytes)
}

// paddingBytes bounds the zeros that earlier releases kept after the end of a busy log.
const paddingBytes = 128 << 10

// cutAhead cuts zeros from position at on; false: what lies there is something else.
func (t *Task) cutAhead(f vfs.File, g *Segment, at int64) (bool, error) {
	n := g.SizeBytes - at
	if zeros, err := allZeros(f, at, g.SizeBytes); !zeros || err != nil {
		return false, err
	}
	if n <= paddingBytes {
		t.Logger.Debug("zero padding after the end of the log truncated", "file", g.path(layout.LogSuffix), "bytes", n, "position", at)
	} else { // too many for padding: a batch was going to be written over them
		t.CutBytes += n
		t.Logger.Info(unfinishedAppend, "file", g.path(layout.LogSuffix), "bytes", n, "position", at, "endOffset", g.EndOffset, "reason", "it holds only zeros where data was expected")
	}
	return true, f.Truncate(at)
}

func allZeros(f vfs.File, from, to int64) (bool, error) {
	b := make([]byte, min(to-from, limits.RecoveryChunkBytes))
	for ; from < to; from += int64(len(b)) {
		b = b[:min(to-from, int64(len(b)))]
		if _, err := f.ReadAt(b, from); err != nil || len(bytes.TrimLeft(b, "\x00")) > 0 {
			return false, err
		}
	}
	return true, nil
}

// unfinishedAppend is no loss: a batch is acknowledged after it was written and synced, and with flush.messages above 1 after it was
// written, which only a power failure undoes.
const unfinishedAppend = "truncated an unfinished append that was never acknowledged as durable"

// unfinished says whether all that the file has from position at on, where the log ends at an offset, is one batch that was not written
// to its end: the file ends in it, or from a page in it on there are zeros, over which it was being written.
func unfinished(f vfs.File, at, size, end int64) (bool, error) {
	header := make([]byte, min(size-at, batch.HeaderBytes))
	if _, err := f.ReadAt(header, at); err != nil {
		return false, err
	}
	if len(header) >= 8 && int64(binary.BigEndian.Uint64(header)) != end {
		return false, nil
	}
	if len(header) < batch.HeaderBytes {
		return true, nil
	}
	length := int64(int32(binary.BigEndian.Uint32(header[8:])))
	if header[16] != 2 || length < batch.HeaderBytes-batch.LogOverheadBytes || length > limits.RecoveryBatchBytes {
		return false, nil
	}
	whole := at + batch.LogOverheadBytes + length
	if whole > size {
		return true, nil
	}
	const page = 4096 // a write that is interrupted ends at one
	if last := (whole - 1) &^ (page - 1); last > at {
		return allZeros(f, last, size)
	}
	return false, nil
}

// freeAhead gives back space that the size does not count.
func freeAhead(f vfs.File, sizeBytes int64) error {
	allocated, err := f.AllocatedBytes()
	if err != nil || allocated < sizeBytes+limits.AllocateLeastBytes {
		return err
	}
	return f.Truncate(sizeBytes)
}

// resume takes over the index entries below the recovery point, when the files hold, and says where to go on.
func (t *Task) resume(g *Segment, b *index.Builder) int64 {
	if t.Point <= g.BaseOffset || !t.hasIndexes(g) {
		return 0
	}
	offsets, times, err := index.ReadFiles(t.FS, g.path(layout.IndexSuffix), g.path(layout.TimeIndexSuffix), g.SizeBytes, t.sums(g))
	if err != nil {
		t.Logger.Warn("index rebuilt", "file", g.path(layout.IndexSuffix), "reason", err)
		return 0
	}
	at, offset := b.Resume(offsets, times, t.Point)
	if at == 0 {
		return 0
	}
	if err := t.namesBatch(g, at, offset); err != nil { // well formed and wrong
		t.Logger.Warn("index rebuilt", "file", g.path(layout.IndexSuffix), "reason", err)
		*b = index.NewBuilder(g.BaseOffset, t.IndexIntervalBytes)
		return 0
	}
	return at
}

// writeAgain makes the pages of what was not synced dirty once more, by writing the same bytes: the sync that follows is
// then about them. On some kernels that is not enough, which readBack finds out.
func (t *Task) writeAgain() error {
	b := make([]byte, limits.RecoveryChunkBytes)
	for _, g := range t.log.Segments {
		if g.EndOffset <= t.Durable || g.SizeBytes == 0 {
			continue
		}
		at := int64(0)
		if g.BaseOffset < t.Durable {
			var err error
			if at, err = t.positionBefore(g, t.Durable); err != nil {
				return err
			}
		}
		f, err := t.open(g)
		if err != nil {
			return err
		}
		for at < g.SizeBytes {
			n := min(int64(len(b)), g.SizeBytes-at)
			if _, err := f.ReadAt(b[:n], at); err != nil {
				return err
			}
			if _, err := f.WriteAt(b[:n], at); err != nil {
				return err
			}
			at += n
		}
	}
	return nil
}
