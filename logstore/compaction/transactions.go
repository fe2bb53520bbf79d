package compaction

import (
	"sort"

	"kaas/codec/batch"
	"kaas/logstore/index"
	"kaas/logstore/partition"
	"kaas/logstore/producer"
)

// transactions follows the transactions of a log in the order of its batches, like Kafka's
// CleanedTransactionMetadata. The records of an aborted one are dropped at once. A marker is
// dropped after its delete horizon, if no batch of its transaction was seen. Until then the
// transaction index keeps its entry, because a reader may hold batches from before this round.
type transactions struct {
	pending   []index.AbortedTxn    // by first offset; not reached yet
	aborted   map[int64]*abortedTxn // by producer id
	committed map[int64]bool        // producers with a transaction that is not aborted, of which a batch was seen
	kept      []index.AbortedTxn    // entries of the new transaction index

	reader   partition.Reader
	loadedTo int64 // pending is complete below this offset
}

// abortedWindowOffsets bounds the aborted transactions in memory, beside those that were open at once.
const abortedWindowOffsets = 4096

type abortedTxn struct {
	entry index.AbortedTxn
	seen  bool
}

func newTransactions(reader partition.Reader) *transactions {
	return &transactions{reader: reader, aborted: map[int64]*abortedTxn{}, committed: map[int64]bool{}}
}

// load must precede data and control. A transaction that spans two windows is loaded twice, and
// reach ignores it the second time.
func (t *transactions) load(v batch.View) error {
	offset := v.LastOffset()
	if offset < t.loadedTo || !v.IsTransactional() && !v.IsControl() {
		return nil
	}
	entries, err := t.reader.Aborted(nil, offset, offset+abortedWindowOffsets, nil)
	if err != nil {
		return err
	}
	sort.Slice(entries, func(i, j int) bool { return entries[i].FirstOffset < entries[j].FirstOffset })
	t.pending = entries
	t.loadedTo = offset + abortedWindowOffsets
	return nil
}

func (t *transactions) reach(offset int64) {
	for len(t.pending) > 0 && t.pending[0].FirstOffset <= offset {
		entry := t.pending[0]
		t.pending = t.pending[1:]
		if t.aborted[entry.ProducerID] == nil {
			t.aborted[entry.ProducerID] = &abortedTxn{entry: entry}
		}
	}
}

// data notes a batch of records, and reports whether its transaction was aborted.
func (t *transactions) data(v batch.View) bool {
	t.reach(v.LastOffset())
	if !v.IsTransactional() {
		return false
	}
	if o := t.aborted[v.ProducerID()]; o != nil {
		o.seen = true
		return true
	}
	t.committed[v.ProducerID()] = true
	return false
}

// control notes a control batch, and reports whether it is obsolete.
func (t *transactions) control(v batch.View) (bool, error) {
	t.reach(v.LastOffset())
	m, err := producer.ParseMarker(v)
	if err != nil {
		return false, err
	}
	switch {
	case v.RecordCount() == 0:
		return true, nil // cleaned before
	case !m.IsEndTxn():
		return false, nil
	case m.IsCommit():
		seen := t.committed[v.ProducerID()]
		delete(t.committed, v.ProducerID())
		return !seen, nil
	}
	o := t.aborted[v.ProducerID()]
	delete(t.aborted, v.ProducerID())
	if o != nil && o.seen {
		t.kept = append(t.kept, o.entry)
		return false, nil
	}
	return true, nil
}

// takeKept returns the index entries of the markers since the last call.
func (t *transactions) takeKept() []index.AbortedTxn {
	kept := t.kept
	t.kept = nil
	return kept
}
