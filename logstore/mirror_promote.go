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
	current := p.mirror.File()
	if current == nil || current.Phase == checkpoint.MirrorPromoted {
		return nil
	}
	if err := p.syncAll(); err != nil {
		return err
	}
	opened := p.OpenCount()
	open := p.OpenTransactions()
	promoting, err := p.asCopy().Promoting(current, p.end.Offset(), open)
	if err != nil {
		return err
	}
	if err := p.storePhase(promoting); err != nil {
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

	promoted := *promoting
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
