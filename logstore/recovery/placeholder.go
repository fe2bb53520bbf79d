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
	"kaas/internal/crc32c"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/producer"
)

// maxPlaceholderSegments keeps a wrong offset in a file's name, or the loss of kaas-gaps, from filling
// the disk. The rest of a longer hole is entered into that file.
const maxPlaceholderSegments = 1024

// placeholder is the segment that stands for the lost offsets of a hole. It has a batch without
// records, as compaction leaves them, and a marker for each transaction that began before the hole
// and ended in it. Consumers read through it to the next record or to the high watermark, and the
// next start finds no hole.
type placeholder struct {
	hole
	dir *directory
	log *draft
}

// write writes the log file last, so that a crash leaves the hole to be found again.
func (p *placeholder) write(nowMs int64) error {
	states, _, err := statesAt(p.dir.fs, p.dir.path, p.before.BaseOffset, p.before.SizeBytes, math.MaxInt64)
	if err != nil {
		return fmt.Errorf("the transactions that are open at the lost offset %d cannot be found: %w", p.from, err)
	}
	markers, err := p.lostMarkers(states)
	if err != nil {
		return err
	}
	end := min(p.to, p.from+math.MaxInt32) // all that one segment can span
	markers = markers[:min(int64(len(markers)), end-p.from)]
	next := end - int64(len(markers))
	epoch := p.epochBefore()
	var log []byte
	if next > p.from {
		log = EmptyBatch(p.from, next, epoch)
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
		states.Apply(v, m, producer.Position{Offset: next, Base: p.from, At: int64(len(log))}, nowMs)
		log, next = append(log, v...), next+1
	}
	if err := p.dir.replaceAborted(p.from, aborted); err != nil {
		return err
	}
	for _, at := range p.dir.plan.Snapshots {
		if at > p.from && at < p.to { // a replay from there would pass over the markers
			err = errors.Join(err, p.dir.removeFiles(at, layout.SnapshotSuffix))
		}
	}
	if err != nil {
		return err
	}
	if err := p.writeLog(p.from, log); err != nil {
		return err
	}
	if err := p.trimAborted(); err != nil {
		return err
	}
	return p.extend(end, epoch)
}

// extend fills the offsets from where the first segment has to end.
func (p *placeholder) extend(from int64, leaderEpoch int32) error {
	if p.to-from > maxPlaceholderSegments*math.MaxInt32 {
		p.dir.plan.Gaps = p.dir.plan.Gaps.Including(from, p.to)
		return p.dir.plan.Gaps.Write(p.dir.fs, p.dir.path)
	}
	for from < p.to {
		end := from + min(p.to-from, math.MaxInt32)
		// A lost segment may have had the same base offset.
		if err := p.dir.replaceAborted(from, nil); err != nil {
			return err
		}
		if err := p.writeLog(from, EmptyBatch(from, end, leaderEpoch)); err != nil {
			return err
		}
		from = end
	}
	return nil
}

func (p *placeholder) writeLog(base int64, log []byte) error {
	if err := p.dir.removeFiles(base, layout.IndexSuffix, layout.TimeIndexSuffix); err != nil {
		return err
	}
	return vfs.WriteFileAtomic(p.dir.fs, p.dir.file(base, layout.LogSuffix), p.dir.path, log)
}

// EmptyBatch is a record batch that spans the offsets [from, to) and has no records and no producer.
// Its timestamps are 0, like those of the markers, so a placeholder never holds retention back.
func EmptyBatch(from, to int64, leaderEpoch int32) []byte {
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

// epochBefore is the leader epoch of the last batch before the hole, or 0.
func (p *placeholder) epochBefore() int32 {
	for _, g := range slices.Backward(p.log.Segments[:slices.Index(p.log.Segments, p.before)+1]) {
		if last, _, err := p.dir.lastHeader(g, 0); err == nil && last != nil {
			return last.PartitionLeaderEpoch()
		}
	}
	return 0
}

// lostMarkers makes the markers of the transactions that were open before the hole and ended in it.
// Without them, aborted records would become readable, or the last stable offset would never move. A
// transaction whose outcome is lost is aborted. One that is not known to have ended stays open.
func (p *placeholder) lostMarkers(states *producer.States) (markers []batch.View, err error) {
	open := openTransactions(states)
	if len(open) == 0 {
		return nil, nil
	}
	aborted, complete := p.abortedInHole()
	committed, err := p.markersSetAside()
	if err != nil {
		return nil, err
	}
	after, snapshotErr := decodeSnapshot(p.dir.fs, p.dir.path, p.to)
	var openAfter map[int64]producer.Producer
	if snapshotErr == nil {
		openAfter = openTransactions(after)
	}
	for _, id := range slices.Sorted(maps.Keys(open)) {
		txn := open[id]
		commit, marked := committed[id]
		switch later, stillOpen := openAfter[id]; {
		case slices.ContainsFunc(aborted, func(a index.AbortedTxn) bool { return a.ProducerID == id && a.FirstOffset <= txn.TxnFirstOffset }):
			commit = false
		case stillOpen && later.TxnFirstOffset < p.from:
			continue
		case marked:
		case snapshotErr != nil:
			p.dir.logger.Warn("a transaction is open at lost offsets; if its marker was among them, abort it with kafka-transactions.sh",
				"dir", p.dir.path, "producerId", id, "startOffset", txn.TxnFirstOffset)
			continue
		case complete:
			commit = true
		default:
			p.dir.logger.Error("the outcome of a transaction is lost: it is aborted in this partition",
				"dir", p.dir.path, "producerId", id, "startOffset", txn.TxnFirstOffset)
		}
		markers = append(markers, batch.EndTxnMarker(nil, id, txn.Epoch, commit, max(txn.CoordinatorEpoch, 0), 0))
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

// abortedInHole collects what the surviving transaction indexes say of the hole. complete means that
// they cover all of it, so a transaction that ended there without an entry was committed.
func (p *placeholder) abortedInHole() (aborted []index.AbortedTxn, complete bool) {
	bases := []int64{p.before.BaseOffset}
	for _, base := range p.dir.plan.Orphans {
		if base >= p.from && base < p.to {
			bases = append(bases, base)
		}
	}
	complete = slices.Contains(bases[1:], p.from) || slices.ContainsFunc(p.dir.plan.SetAside, func(r Range) bool { return r.From == p.from })
	for _, at := range p.dir.plan.Snapshots { // there is one at the base offset of each segment
		complete = complete && (at <= p.from || at >= p.to || slices.Contains(bases, at))
	}
	for _, base := range bases {
		files := p.dir.readAborted(&Segment{BaseOffset: base, dir: p.dir.path, Sealed: true, hasTxnCopy: p.dir.plan.Has(base, layout.TxnCopySuffix)})
		complete = complete && files.Doubt() == nil
		for _, a := range files.All {
			if a.LastOffset >= p.from {
				aborted = append(aborted, a)
			}
		}
	}
	return aborted, complete
}

// markersSetAside tells for each producer whether its first intact marker in the hole is a commit.
func (p *placeholder) markersSetAside() (map[int64]bool, error) {
	committed := map[int64]bool{}
	slices.SortStableFunc(p.dir.plan.SetAside, func(a, b Range) int { return cmp.Compare(a.From, b.From) })
	w := logfile.Walker{FailOnEIO: true}
	note := func(b logfile.Batch) {
		id := b.Header.ProducerID()
		if _, seen := committed[id]; seen || !b.Header.IsControl() {
			return
		}
		if m, err := producer.ParseMarker(w.Bytes(b)); err == nil && m.IsEndTxn() {
			committed[id] = m.IsCommit()
		}
	}
	for _, r := range p.dir.plan.SetAside {
		if r.From < p.from || r.From >= p.to {
			continue
		}
		sc, err := OpenScanner(p.dir.fs, r.File)
		if err != nil {
			return nil, err
		}
		_, err = w.Walk(logfile.Segment{File: sc.File, SizeBytes: sc.Size, BaseOffset: r.From, NextOffset: r.To}, note, func(logfile.Damage) {})
		if err := errors.Join(err, sc.File.Close()); err != nil {
			return nil, err
		}
	}
	return committed, nil
}

// trimAborted takes the markers of the hole out of the transaction index of the segment before it.
func (p *placeholder) trimAborted() error {
	if p.before.BaseOffset == p.from {
		return nil // the placeholder has replaced it
	}
	files := p.dir.readAborted(p.before)
	kept := slices.DeleteFunc(slices.Clone(files.All), func(a index.AbortedTxn) bool { return a.LastOffset >= p.from })
	if len(kept) == len(files.All) || files.Doubt() != nil { // a damaged one is made again from the log
		return nil
	}
	return p.dir.replaceAborted(p.before.BaseOffset, kept)
}
