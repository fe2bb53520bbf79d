package doctor

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"kaas/codec/batch"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/producer"
)

// transactions follows the transactions of a log. It checks the transaction indexes against the
// markers, and works out which markers were lost in holes. Without them, the last stable offset
// would stay behind, or a transaction would share the outcome of its producer's next one.
type transactions struct {
	open map[int64]*transaction // by producer id
	// decided says by producer id whether the placeholder that is being replaced had a commit or an abort.
	decided  map[int64]bool
	warnings []string

	// Of the current segment:
	aborted map[int64]index.AbortedTxn // by the marker's offset; those not met yet
	doubt   error                      // why its index cannot be trusted
	wrong   error                      // how its index differs from the log
}

type transaction struct {
	producerID, firstOffset int64
	epoch                   int16
	holes                   []*hole // those after its first batch that may have held its marker
}

func (c *partitionCheck) readAborted(g *segmentCheck) {
	copyName := ""
	if c.plan.Has(g.Base, layout.TxnCopySuffix) {
		copyName = c.file(g.Base, layout.TxnCopySuffix)
	}
	files := index.ReadAborted(c.fs, c.file(g.Base, layout.TxnIndexSuffix), copyName, g.Base)
	if len(files.All) == 0 && g.Next >= 0 {
		files.Expect(index.ReadSums(c.fs, c.file(g.Base, layout.SumsSuffix)))
	}
	t := &c.txns
	t.aborted, t.doubt, t.wrong = map[int64]index.AbortedTxn{}, files.Doubt(), nil
	if t.doubt == nil && g.source == "" {
		for _, a := range files.All {
			t.aborted[a.LastOffset] = a
		}
	}
}

// readMarker returns the zero marker for a control batch that is none, such as one that compaction has emptied.
func (c *partitionCheck) readMarker(b logfile.Batch) (m producer.Marker) {
	if b.Header.SizeBytes() <= 2*markerBytes {
		m, _ = producer.ParseMarker(c.walker.Bytes(b))
	}
	return m
}

func (c *partitionCheck) followTransaction(g *segmentCheck, b logfile.Batch) {
	t, v := &c.txns, b.Header
	open := t.open[v.ProducerID()]
	if !v.IsControl() {
		if open != nil {
			open.epoch = v.ProducerEpoch()
		} else if v.RecordCount() > 0 {
			t.open[v.ProducerID()] = &transaction{producerID: v.ProducerID(), firstOffset: v.BaseOffset(), epoch: v.ProducerEpoch()}
		}
		return
	}
	delete(t.open, v.ProducerID())
	m := c.readMarker(b)
	if m.IsCommit() {
		return
	}
	a, indexed := t.aborted[v.LastOffset()]
	if indexed = indexed && a.ProducerID == v.ProducerID(); indexed {
		delete(t.aborted, v.LastOffset())
	}
	switch {
	case open == nil || !m.IsEndTxn() || indexed && a.FirstOffset <= open.firstOffset:
	case indexed && open.endBefore(a.FirstOffset, true):
	case v.LastOffset() < c.plan.Point && t.wrong == nil:
		t.wrong = fmt.Errorf("it lacks the aborted transaction of producer %d with the offsets %d to %d", v.ProducerID(), open.firstOffset, v.LastOffset())
	}
}

// endBefore puts the transaction's marker into the last hole that has room below an offset.
func (x *transaction) endBefore(offset int64, commit bool) bool {
	for _, h := range slices.Backward(x.holes) {
		for at := h.from; at < min(h.to, offset); at++ {
			if h.markers[at] == nil {
				h.markers[at] = batch.EndTxnMarker(nil, x.producerID, x.epoch, commit, 0, 0)
				return true
			}
		}
	}
	return false
}

// crossHole puts the abort markers that the index names into a hole. Where no index covers the hole,
// a transaction that may have ended in it is aborted, as recovery does it.
func (c *partitionCheck) crossHole(g *segmentCheck, h *hole, mayHoldMarker bool) {
	t := &c.txns
	var lost []index.AbortedTxn
	for offset, a := range t.aborted {
		if offset >= h.from && offset < h.to {
			lost, h.markers[offset] = append(lost, a), batch.EndTxnMarker(nil, a.ProducerID, 0, false, 0, 0)
			delete(t.aborted, offset)
		}
	}
	if !mayHoldMarker && len(lost) == 0 {
		return
	}
	for _, x := range t.open {
		x.holes = append(x.holes, h)
	}
	slices.SortFunc(lost, func(a, b index.AbortedTxn) int { return cmp.Compare(a.LastOffset, b.LastOffset) })
	for _, a := range lost {
		if x := t.open[a.ProducerID]; x != nil {
			if a.FirstOffset > x.firstOffset {
				x.endBefore(a.FirstOffset, true)
			}
			h.markers[a.LastOffset] = batch.EndTxnMarker(nil, a.ProducerID, x.epoch, false, 0, 0)
			delete(t.open, a.ProducerID)
		}
	}
	if t.doubt == nil && g.source == "" {
		return
	}
	g.rebuildAborted = true
	for _, id := range slices.Sorted(maps.Keys(t.open)) {
		x := t.open[id]
		commit, decided := t.decided[id]
		if earlier := g.source != "" && x.firstOffset < g.Base; earlier && !decided {
			continue // recovery has found that it goes on after the gap
		} else if !earlier {
			commit = false
		}
		if x.endBefore(h.to, commit) {
			delete(t.open, id)
			if !commit {
				t.warnings = append(t.warnings, fmt.Sprintf("%s: the transaction of producer %d from offset %d is aborted, because its outcome may be lost", c.path, id, x.firstOffset))
			}
		}
	}
}

// settleOpenTransactions commits those that a later snapshot shows to have ended in a hole. Had they
// been aborted, the transaction index would have said so.
func (c *partitionCheck) settleOpenTransactions() {
	var openAt map[int64]int64 // first offsets by producer id
	newest := int64(-1)
	for _, id := range slices.Sorted(maps.Keys(c.txns.open)) {
		x := c.txns.open[id]
		if len(x.holes) == 0 {
			continue
		}
		if n := len(c.snapshots); openAt == nil && n > 0 {
			openAt = map[int64]int64{}
			if states, err := c.readSnapshot(c.snapshots[n-1]); err == nil { // else the outcome is unknown
				newest = c.snapshots[n-1]
				for _, p := range states.Producers() {
					openAt[p.ID] = p.TxnFirstOffset
				}
			}
		}
		first, known := openAt[id]
		if !known || first < 0 {
			first = newest
		}
		if first > x.firstOffset && x.endBefore(first, true) || x.holes[len(x.holes)-1].to <= newest {
			continue
		}
		c.txns.warnings = append(c.txns.warnings, fmt.Sprintf("%s: the transaction of producer %d from offset %d is open, and its marker may be lost; if it stays open, end it with kafka-transactions.sh abort", c.path, id, x.firstOffset))
	}
}

func (c *partitionCheck) reportAborted(g *segmentCheck) {
	t := &c.txns
	err := t.wrong
	if c.settled(g) {
		err = cmp.Or(t.doubt, err)
		for offset := range t.aborted {
			err = cmp.Or(err, fmt.Errorf("it names offset %d, where the log has no abort marker of that producer", offset))
		}
	} else if t.doubt != nil || g.Swapping {
		return // a crash may tear it, and the next start builds it again
	}
	if err != nil {
		g.rebuildAborted = true
		c.failed(kindTxnIndex, c.file(g.Base, layout.TxnIndexSuffix), remedyRebuild, err, nil)
	}
}
