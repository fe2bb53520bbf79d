package recovery

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"kaas/codec/batch"
	"kaas/internal/base/crc32c"
	"kaas/internal/base/logscan"
	"kaas/internal/base/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
)

// maxPlaceholderSegments keeps a wrong offset in a file's name, or the loss of kaas-gaps, from filling
// the disk. The rest of a longer gap is entered into that file.
const maxPlaceholderSegments = 1024

// writePlaceholder writes the segment that stands for the lost offsets of a gap: a batch without
// records, as compaction leaves them, and a marker for each transaction that began before the gap and
// ended in it. Consumers read through it to the next record or to the high watermark, and the next
// start finds no gap. The log file comes last, so a crash leaves the gap to be found again.
func (t *Task) writePlaceholder(h gap) error {
	states, _, err := statesAt(t.FS, t.Dir, h.before.BaseOffset, h.before.SizeBytes, math.MaxInt64)
	if err != nil {
		return fmt.Errorf("the transactions that are open at the lost offset %d cannot be found: %w", h.from, err)
	}
	markers, err := t.lostMarkers(h, states)
	if err != nil {
		return err
	}
	end := min(h.to, h.from+math.MaxInt32) // all that one segment can span
	markers = markers[:min(int64(len(markers)), end-h.from)]
	next := end - int64(len(markers))
	epoch := t.epochBefore(h.before)
	var log []byte
	if next > h.from {
		log = emptyBatch(h.from, next, epoch)
	}
	var aborted []index.AbortedTxn
	for _, v := range markers {
		v.SetBaseOffset(next)
		v.SetPartitionLeaderEpoch(epoch)
		m, err := producer.ParseMarker(v)
		if err != nil {
			return err
		}
		if a, ok := states.AbortedBy(v, m); ok {
			aborted = append(aborted, a)
		}
		states.Apply(v, m, producer.Position{Offset: next, Base: h.from, At: int64(len(log))}, t.NowMs)
		log, next = append(log, v...), next+1
	}
	if err := t.replaceAborted(h.from, aborted); err != nil {
		return err
	}
	for _, at := range t.plan.Snapshots {
		if at > h.from && at < h.to { // a replay from there would pass over the markers
			err = errors.Join(err, t.removeFiles(at, layout.SnapshotSuffix))
		}
	}
	if err != nil {
		return err
	}
	if err := t.writePlaceholderLog(h.from, log); err != nil {
		return err
	}
	if err := t.trimAborted(h); err != nil {
		return err
	}
	return t.extendPlaceholder(end, h.to, epoch)
}

// extendPlaceholder fills the part of a gap that its first segment cannot span.
func (t *Task) extendPlaceholder(from, to int64, leaderEpoch int32) error {
	if to-from > maxPlaceholderSegments*math.MaxInt32 {
		t.plan.Gaps = t.plan.Gaps.Including(from, to)
		return t.plan.Gaps.Write(t.FS, t.Dir)
	}
	for from < to {
		end := from + min(to-from, math.MaxInt32)
		// A lost segment may have had the same base offset.
		if err := t.replaceAborted(from, nil); err != nil {
			return err
		}
		if err := t.writePlaceholderLog(from, emptyBatch(from, end, leaderEpoch)); err != nil {
			return err
		}
		from = end
	}
	return nil
}

func (t *Task) writePlaceholderLog(base int64, log []byte) error {
	if err := t.removeFiles(base, layout.IndexSuffix, layout.TimeIndexSuffix); err != nil {
		return err
	}
	return vfs.WriteFileAtomic(t.FS, layout.SegmentFile(t.Dir, base, layout.LogSuffix), t.Dir, log)
}

// emptyBatch is a record batch that spans the offsets [from, to) and has no records and no producer.
// Its timestamps are 0, like those of the markers, so a placeholder never holds retention back.
func emptyBatch(from, to int64, leaderEpoch int32) []byte {
	be := binary.BigEndian
	summed := be.AppendUint32(make([]byte, 2), uint32(to-1-from))  // attributes, last offset delta
	summed = append(summed, make([]byte, 8+8)...)                  // timestamps
	summed = append(summed, slices.Repeat([]byte{0xff}, 8+2+4)...) // producer id, epoch and sequence are -1
	summed = be.AppendUint32(summed, 0)                            // record count
	b := be.AppendUint64(nil, uint64(from))
	b = be.AppendUint32(b, batch.HeaderBytes-batch.LogOverheadBytes)
	b = append(be.AppendUint32(b, uint32(leaderEpoch)), 2) // magic
	return append(be.AppendUint32(b, crc32c.Sum(summed)), summed...)
}

// epochBefore is the leader epoch of the last batch at or before the end of g, or 0.
func (t *Task) epochBefore(g *Segment) int32 {
	for _, g := range slices.Backward(t.log.Segments[:slices.Index(t.log.Segments, g)+1]) {
		if last, _, err := t.lastHeader(g, 0); err == nil && last != nil {
			return last.PartitionLeaderEpoch()
		}
	}
	return 0
}

// lostMarkers makes the markers of the transactions that were open before the gap and ended in it.
// Without them, aborted records would become readable, or the last stable offset would never move. A
// transaction whose outcome is lost is aborted. One that is not known to have ended stays open.
func (t *Task) lostMarkers(h gap, states *producer.States) (markers []batch.View, err error) {
	open := openTransactions(states)
	if len(open) == 0 {
		return nil, nil
	}
	aborted, complete := t.abortedInGap(h)
	committed, err := t.markersSetAside(h)
	if err != nil {
		return nil, err
	}
	after, snapshotErr := decodeSnapshot(t.FS, t.Dir, h.to)
	var openAfter map[int64]producer.Producer
	if snapshotErr == nil {
		openAfter = openTransactions(after)
	}
	for _, id := range slices.Sorted(maps.Keys(open)) {
		p := open[id]
		commit, marked := committed[id]
		switch later, stillOpen := openAfter[id]; {
		case slices.ContainsFunc(aborted, func(a index.AbortedTxn) bool { return a.ProducerID == id && a.FirstOffset <= p.TxnFirstOffset }):
			commit = false
		case stillOpen && later.TxnFirstOffset < h.from:
			continue
		case marked:
		case snapshotErr != nil:
			t.Logger.Warn("a transaction is open at lost offsets; if its marker was among them, abort it with kafka-transactions.sh",
				"dir", t.Dir, "producerId", id, "startOffset", p.TxnFirstOffset)
			continue
		case complete:
			commit = true
		default:
			t.Logger.Error("the outcome of a transaction is lost: it is aborted in this partition", "dir", t.Dir, "producerId", id, "startOffset", p.TxnFirstOffset)
		}
		markers = append(markers, batch.EndTxnMarker(nil, id, p.Epoch, commit, max(p.CoordinatorEpoch, 0), 0))
	}
	return markers, nil
}

func openTransactions(states *producer.States) map[int64]producer.Producer {
	open := map[int64]producer.Producer{}
	for _, p := range states.Producers() {
		if p.TxnFirstOffset >= 0 {
			open[p.ID] = p
		}
	}
	return open
}

// abortedInGap collects what the surviving transaction indexes say of the gap. complete means that
// they cover all of it, so a transaction that ended there without an entry was committed.
func (t *Task) abortedInGap(h gap) (aborted []index.AbortedTxn, complete bool) {
	bases := []int64{h.before.BaseOffset}
	for _, base := range t.plan.Orphans {
		if base >= h.from && base < h.to {
			bases = append(bases, base)
		}
	}
	complete = slices.Contains(bases[1:], h.from) || slices.ContainsFunc(t.plan.SetAside, func(r Range) bool { return r.From == h.from })
	for _, at := range t.plan.Snapshots { // there is one at the base offset of each segment
		complete = complete && (at <= h.from || at >= h.to || slices.Contains(bases, at))
	}
	for _, base := range bases {
		files := t.readAborted(&Segment{BaseOffset: base, dir: t.Dir, Sealed: true, hasTxnCopy: t.plan.Has(base, layout.TxnCopySuffix)})
		complete = complete && files.Doubt() == nil
		for _, a := range files.All {
			if a.LastOffset >= h.from {
				aborted = append(aborted, a)
			}
		}
	}
	return aborted, complete
}

// markersSetAside tells for each producer whether its first intact marker in the gap is a commit.
func (t *Task) markersSetAside(h gap) (map[int64]bool, error) {
	committed := map[int64]bool{}
	slices.SortStableFunc(t.plan.SetAside, func(a, b Range) int { return cmp.Compare(a.From, b.From) })
	w := logscan.Walker{FailOnEIO: true}
	note := func(b logscan.Batch) {
		id := b.Header.ProducerID()
		if _, seen := committed[id]; seen || !b.Header.IsControl() {
			return
		}
		if m, err := producer.ParseMarker(w.Bytes(b)); err == nil && m.IsEndTxn() {
			committed[id] = m.IsCommit()
		}
	}
	for _, r := range t.plan.SetAside {
		if r.From < h.from || r.From >= h.to {
			continue
		}
		sc, err := OpenScanner(t.FS, r.File)
		if err != nil {
			return nil, err
		}
		_, err = w.Walk(logscan.Segment{File: sc.File, SizeBytes: sc.Size, BaseOffset: r.From, NextOffset: r.To}, note, func(logscan.Damage) {})
		if err := errors.Join(err, sc.File.Close()); err != nil {
			return nil, err
		}
	}
	return committed, nil
}

// trimAborted takes the markers of the gap out of the transaction index of the segment before it.
func (t *Task) trimAborted(h gap) error {
	if h.before.BaseOffset == h.from {
		return nil // the placeholder has replaced it
	}
	files := t.readAborted(h.before)
	kept := slices.DeleteFunc(slices.Clone(files.All), func(a index.AbortedTxn) bool { return a.LastOffset >= h.from })
	if len(kept) == len(files.All) || files.Doubt() != nil { // a damaged one is made again from the log
		return nil
	}
	return t.replaceAborted(h.before.BaseOffset, kept)
}

// replaceAborted replaces a transaction index, and removes the files that vouch for the old one.
func (t *Task) replaceAborted(base int64, aborted []index.AbortedTxn) error {
	if err := t.removeFiles(base, layout.SumsSuffix, layout.TxnCopySuffix); err != nil {
		return err
	}
	if len(aborted) == 0 {
		return t.removeFiles(base, layout.TxnIndexSuffix)
	}
	return vfs.WriteFileAtomic(t.FS, layout.SegmentFile(t.Dir, base, layout.TxnIndexSuffix), t.Dir, index.EncodeAbortedAll(aborted))
}
