package logstore

import (
	"cmp"
	"slices"

	"kaas/codec/batch"
	"kaas/internal/base/contain"
	"kaas/logstore/checkpoint"
	"kaas/logstore/producer"
)

// Promote makes a mirrored partition writable, for good. It may be repeated after an error or a
// crash, and does nothing in a partition that is promoted or has never followed a source.
//
//  1. The copy ends: the file gets the phase promoting, the log end and a higher serving epoch.
//  2. That epoch begins in the table. A consumer that has read further at the source finds that
//     its epoch ended here, and goes back.
//  3. Open transactions are aborted. No coordinator of this cluster knows them, so they would
//     stop read_committed consumers for ever.
//  4. Once the markers are durable, the file gets the phase promoted.
func (p *Partition) Promote() error {
	defer contain.Fatal()
	current := p.mirror.Load()
	if current == nil || current.Phase == checkpoint.MirrorPromoted {
		return nil
	}
	if err := p.syncAll(); err != nil {
		return err
	}
	opened := p.OpenCount()
	promoting := *current
	if current.Following() {
		epoch, err := p.epochAbove(current.ServingEpoch)
		if err != nil {
			return err
		}
		promoting.Phase = checkpoint.MirrorPromoting
		promoting.PromotedAt = p.end.Offset()
		promoting.ServingEpoch = epoch
	}
	open := p.OpenTransactions()
	promoting.Aborted = withTransactions(promoting.Aborted, open)
	if err := p.storePhase(&promoting); err != nil {
		return err
	}

	p.mu.Lock()
	p.noteEpoch(p.leaderEpoch.Load())
	p.mu.Unlock()

	for _, t := range open {
		marker := batch.EndTxnMarker(nil, t.ID, t.Epoch, false, max(t.CoordinatorEpoch, 0), p.store.nowMs())
		o := AppendOptions{Origin: originPromotion, LeaderEpoch: p.LeaderEpoch()}
		if _, err := p.Append(marker, o); err != nil {
			return err
		}
	}

	promoted := promoting
	promoted.Phase = checkpoint.MirrorPromoted
	promoted.WritableAt = p.end.Offset()
	if err := p.syncAll(); err != nil {
		return err
	}
	if p.OpenCount() != opened { // a recovery may have cut the markers
		return p.wrap(errReopened)
	}
	return p.storePhase(&promoted)
}

// OpenTransactions lists the producers that have an open transaction, oldest first.
func (p *Partition) OpenTransactions() []producer.Producer {
	open := slices.DeleteFunc(p.Producers(), func(state producer.Producer) bool {
		return state.TxnFirstOffset < 0
	})
	slices.SortFunc(open, func(a, b producer.Producer) int {
		return cmp.Compare(a.TxnFirstOffset, b.TxnFirstOffset)
	})
	return open
}

// withTransactions adds those that an earlier attempt has not listed.
func withTransactions(listed []checkpoint.OpenTransaction, open []producer.Producer) []checkpoint.OpenTransaction {
	all := slices.Clone(listed)
	for _, state := range open {
		t := checkpoint.OpenTransaction{ProducerID: state.ID, FirstOffset: state.TxnFirstOffset}
		if !slices.Contains(listed, t) {
			all = append(all, t)
		}
	}
	return all
}
