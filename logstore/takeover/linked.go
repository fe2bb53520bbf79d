package takeover

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"
	"sort"

	"kaas/codec/batch"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/recovery"
)

// indexIntervalBytes is Kafka's default, as for every index that is rebuilt.
const indexIntervalBytes = 4096

// segment is one .log file of the original.
type segment struct{ recovery.PlannedSegment }

func (g *segment) name(suffix string) string { return layout.SegmentFile("", g.Base, suffix) }

func (st *staging) file(g *segment, suffix string) string {
	return filepath.Join(st.path, g.name(suffix))
}

// withLog calls use with a scanner over the headers of a segment, up to its length if it has one.
func (st *staging) withLog(g *segment, use func(sc *logfile.Scanner) error) error {
	if st.logPath != g.File {
		if err := st.closeLog(); err != nil {
			return err
		}
		sc, err := recovery.OpenScanner(st.fs, g.File)
		if err != nil {
			return err
		}
		st.log, st.logPath = sc, g.File
	}
	sc := st.log
	sc.Size = g.Limit(sc.Size)
	return use(&sc)
}

func (st *staging) closeLog() error {
	if st.logPath == "" {
		return nil
	}
	st.logPath = ""
	return st.log.File.Close()
}

// piece is the part of a segment from a position on, where the offset base begins.
type piece struct {
	source   *segment
	position int64
	base     int64
}

// split ends the linked part of the log at the offset synced, and returns it and what follows.
func (st *staging) split(synced int64) (linked []*segment, tail []piece, err error) {
	end := int64(0)
	for _, g := range st.segments {
		if g.Base >= synced || len(tail) > 0 {
			tail = append(tail, piece{g, 0, g.Base})
			continue
		}
		whole := g.Next >= 0 && g.Next <= synced
		final := whole && (st.plan.HasSums(g.Base) || g.Limited) && st.names[g.name(layout.IndexSuffix)] && st.names[g.name(layout.TimeIndexSuffix)]
		length := g.Length
		if !final {
			limit := synced
			if whole {
				limit = g.Next
			}
			if length, err = st.seal(g, limit); err != nil {
				return nil, nil, fmt.Errorf("%s: %w", g.name(layout.LogSuffix), err)
			}
		}
		if !whole {
			tail = append(tail, piece{g, length.SizeBytes, length.EndOffset})
		}
		if final || length.SizeBytes > 0 {
			linked = append(linked, &segment{recovery.PlannedSegment{File: g.File, Base: g.Base, Limited: length.SizeBytes > 0, Length: length}})
			if err := st.countLinked(g, length); err != nil {
				return nil, nil, err
			}
		}
	}
	if len(tail) > 0 {
		end = tail[0].base
	}
	st.handover.Point, st.handover.LinkedBelow = end, end
	for _, at := range st.plan.Snapshots {
		if at > end { // recovery has to replay the tail, to rebuild its transaction indexes
			err = errors.Join(err, st.unlink(layout.SegmentFile("", at, layout.SnapshotSuffix)))
		}
	}
	return linked, tail, err
}

func (st *staging) countLinked(g *segment, length recovery.Length) error {
	if length.SizeBytes > 0 {
		st.result.LinkedBytes += length.SizeBytes
		return nil
	}
	e, err := st.fs.Stat(st.file(g, layout.LogSuffix))
	st.result.LinkedBytes += e.SizeBytes
	return err
}

// seal finds where the batches below an offset end in a segment that its owner has not finished. It
// records that length, and replaces the links to the indexes, which the owner writes in place.
func (st *staging) seal(g *segment, limit int64) (length recovery.Length, err error) {
	var b index.Builder
	length.EndOffset = g.Base
	err = st.withLog(g, func(sc *logfile.Scanner) error {
		b = st.resumeIndex(g, sc, limit)
		for length.EndOffset < limit {
			v, at, err := sc.Next()
			if err == nil && v != nil && v.BaseOffset() < length.EndOffset {
				err = fmt.Errorf("%w: offset %d follows offset %d", logfile.ErrTorn, v.BaseOffset(), length.EndOffset-1)
			}
			if errors.Is(err, logfile.ErrTorn) {
				return fmt.Errorf("damaged at byte %d, offset %d, below the synced offset %d: %w; %s", at, length.EndOffset, limit, err, recovery.RepairAdvice)
			}
			if err != nil || v == nil || v.LastOffset() >= limit {
				return cmp.Or(err, st.ctx.Err())
			}
			b.Add(v, at)
			length = recovery.Length{SizeBytes: sc.At, EndOffset: v.LastOffset() + 1}
		}
		return nil
	})
	if err != nil || length.SizeBytes == 0 {
		return length, err
	}
	b.Finish()
	if err := st.write(g.name(layout.LengthSuffix), length.Encode()); err != nil {
		return length, err
	}
	if err := st.sealAborted(g, length); err != nil {
		return length, err
	}
	return length, errors.Join(
		st.unlink(g.name(layout.SumsSuffix)),
		st.write(g.name(layout.IndexSuffix), index.EncodeOffsets(b.Index.Offsets.View())),
		st.write(g.name(layout.TimeIndexSuffix), index.EncodeTimes(b.Index.Times.View())))
}

// resumeIndex takes over the owner's index entries below limit and moves the scanner to the last of them.
// Indexes that cannot be used cost a walk from the start of the segment.
func (st *staging) resumeIndex(g *segment, sc *logfile.Scanner, limit int64) index.Builder {
	b := index.NewBuilder(g.Base, indexIntervalBytes)
	files := st.ownersIndexes(g)
	if files == nil {
		return b
	}
	offsets, times, err := files.offsets, files.times, files.err
	if err == nil {
		// The time index is written second and may lag, but it is complete up to its own last entry.
		complete := st.indexed
		if last := index.Decode(nil, times[max(len(times)-index.TimeEntryBytes, 0):]).Times.View(); len(last) > 0 {
			complete = max(complete, g.Base+int64(last[0].RelativeOffset)+1)
		}
		at, offset := b.Resume(offsets, times, min(complete, limit))
		if at > 0 {
			err = logfile.NamesBatch(sc.File, g.Base, sc.Size, at, offset)
		}
		if err == nil {
			sc.At = at
			return b
		}
	}
	st.logger.Warn("index rebuilt", "file", st.file(g, layout.IndexSuffix), "reason", err)
	return index.NewBuilder(g.Base, indexIntervalBytes)
}

// sealAborted writes the transaction index of the linked part. Recovery adds the entries behind the
// newest snapshot, which the owner may not have synced.
func (st *staging) sealAborted(g *segment, length recovery.Length) (err error) {
	name, copyName := g.name(layout.TxnIndexSuffix), g.name(layout.TxnCopySuffix)
	if !st.names[name] && !st.names[copyName] {
		return nil
	}
	files := index.ReadAborted(st.fs, filepath.Join(st.path, name), filepath.Join(st.path, copyName), g.Base)
	aborted := slices.DeleteFunc(files.All, func(a index.AbortedTxn) bool { return a.LastOffset >= length.EndOffset })
	if doubt := files.Doubt(); doubt != nil {
		st.logger.Warn("transaction index rebuilt from the log", "file", filepath.Join(st.path, name), "reason", doubt)
		if aborted, err = recovery.AbortedBefore(st.fs, st.path, g.Base, length.SizeBytes, length.EndOffset); err != nil {
			return err
		}
	}
	if len(aborted) == 0 {
		return errors.Join(st.unlink(name), st.unlink(copyName))
	}
	return errors.Join(st.write(name, index.EncodeAbortedAll(aborted)), st.write(copyName, index.EncodeAbortedCopy(aborted)))
}

// completeEpochs adds the leader epochs that began in the linked part after the owner wrote its file.
// Recovery finds those of the tail.
func (st *staging) completeEpochs(linked []*segment) error {
	epochs := st.epochs
	if !st.hasEpochs { // they are all in the batches
		var err error
		if _, epochs, err = st.plan.RemoteState(); err != nil {
			return err
		}
		epochs.Dirty = true
	}
	// Epochs never fall, so the search begins in the last segment that starts with a known one.
	first := max(len(linked)-1, 0)
	for ; first > 0; first-- {
		var epoch int32
		if err := st.withLog(linked[first], func(sc *logfile.Scanner) (err error) { epoch, err = epochAt(sc, 0); return err }); err != nil {
			return err
		}
		if epoch <= epochs.Latest() {
			break
		}
	}
	for _, g := range linked[first:] {
		if err := st.withLog(g, func(sc *logfile.Scanner) error { return st.assignEpochs(g, sc, &epochs) }); err != nil {
			return fmt.Errorf("%s: %w", g.name(layout.LogSuffix), err)
		}
	}
	if !epochs.Dirty {
		return nil
	}
	return st.write(checkpoint.EpochsName, epochs.Encode())
}

// epochAt returns the leader epoch of the batch at a position, or MaxInt32 if there is none.
func epochAt(sc *logfile.Scanner, position int64) (int32, error) {
	sc.At = position
	v, _, err := sc.Next()
	if v == nil {
		if errors.Is(err, logfile.ErrTorn) {
			err = nil
		}
		return math.MaxInt32, err
	}
	return v.PartitionLeaderEpoch(), nil
}

// assignEpochs finds the new epochs of a segment by binary searches over its index.
func (st *staging) assignEpochs(g *segment, sc *logfile.Scanner, epochs *checkpoint.Epochs) error {
	offsets, err := index.ReadFile(st.fs, st.file(g, layout.IndexSuffix), index.OffsetEntryBytes)
	if err != nil {
		return err
	}
	if index.CheckOffsets(offsets, sc.Size) != nil {
		offsets = nil
	}
	entries := index.Decode(offsets, nil).Offsets.View()
	for from := int64(0); ; from = sc.At {
		newer := func(i int) bool {
			epoch, readErr := epochAt(sc, int64(entries[i].Position))
			err = cmp.Or(err, readErr)
			return epoch > epochs.Latest()
		}
		known := len(entries)
		if known > 0 && newer(known-1) {
			known = sort.Search(known, newer)
		}
		if err != nil {
			return err
		}
		if sc.At = from; known > 0 {
			sc.At = max(from, int64(entries[known-1].Position))
		}
		v, err := nextEpoch(sc, epochs.Latest())
		if v == nil {
			return err
		}
		epochs.Assign(v.PartitionLeaderEpoch(), v.BaseOffset())
	}
}

// nextEpoch walks to the first batch with a higher epoch. Damage ends the walk; recovery reports it.
func nextEpoch(sc *logfile.Scanner, known int32) (batch.View, error) {
	for {
		v, _, err := sc.Next()
		if errors.Is(err, logfile.ErrTorn) {
			return nil, nil
		}
		if v == nil || v.PartitionLeaderEpoch() > known {
			return v, err
		}
	}
}
