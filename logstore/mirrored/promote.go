package mirrored

import (
	"kaas/codec/batch"
	"kaas/codec/offsetgap"
	"kaas/internal/contain"
	"kaas/logstore/checkpoint"
	"kaas/logstore/partition"
	"kaas/logstore/producer"
)

// ForcePromotion is Promote for a copy that may lack records of its source.
func (c Copy) ForcePromotion() error {
	if err := c.placeGap(); err != nil {
		return err
	}
	return c.Promote()
}

// placeGap comes before Promote if the source may have records that the copy lacks. New records
// then follow a gap, and get none of their offsets.
func (c Copy) placeGap() error {
	l := c.log
	edit, err := l.BeginEdit()
	if err != nil {
		return err
	}
	defer edit.End()
	if !l.Mirror().Following() {
		return nil
	}
	return edit.PlaceGap()
}

// AdoptGap enters the last gap of the source if the copy ends in it. No batch shows that gap until
// the source has a record behind it, and a promotion before then must not give out its offsets.
//
// The serving epoch rises afterwards, because that makes a mirror of this copy ask for the gaps
// again. kaas-gaps has the epoch, so a call after an error completes that step.
func (c Copy) AdoptGap(source offsetgap.List) error {
	if len(source) == 0 {
		return nil
	}
	if err := c.enterGap(source[len(source)-1]); err != nil {
		return err
	}
	if least := c.log.Gaps().LeaderEpoch; least > c.log.LeaderEpoch() {
		return c.KeepEpochAbove(least - 1)
	}
	return nil
}

func (c Copy) enterGap(gap offsetgap.Range) error {
	l := c.log
	if end := l.LogEndOffset(); end < gap.From || max(end, l.Gaps().ResumeAt()) >= gap.To {
		return nil
	}
	if err := l.Files().SyncAll(); err != nil { // the log must reach the gap after a power failure too
		return err
	}
	edit, err := l.BeginEdit()
	if err != nil {
		return err
	}
	defer edit.End()
	if !l.Mirror().Copying() {
		return l.Wrap(partition.ErrNotFollowing)
	}
	gaps := l.Gaps().With(l.LogStartOffset(), l.LogEndOffset(), gap.To)
	if gaps.LeaderEpoch, err = c.epochAbove(0); err != nil {
		return err
	}
	return edit.StoreGaps(gaps)
}

// Promote makes a copy writable, for good. It may be repeated after an error or a crash. It does
// nothing in a log that is promoted or has never followed a source.
//
//  1. The copy ends: the file gets the phase promoting, the log end and a higher serving epoch.
//  2. That epoch begins in the table. A consumer that has read further at the source finds that
//     its epoch ended here, and goes back.
//  3. Open transactions are aborted. No coordinator of this cluster knows them, so they would
//     stop read_committed consumers for ever.
//  4. Once the markers are durable, the file gets the phase promoted.
func (c Copy) Promote() error {
	defer contain.Fatal()
	l := c.log
	current := l.Mirror().File
	if current == nil || current.Phase == checkpoint.MirrorPromoted {
		return nil
	}
	if err := l.Files().SyncAll(); err != nil {
		return err
	}
	if l.Gaps().Due { // the copy has lost its end, perhaps with an earlier promotion
		if err := c.placeGap(); err != nil {
			return err
		}
	}
	openCount := l.OpenCount()
	open := l.Producers().OpenTransactions()
	promoting, err := c.promoting(current, l.LogEndOffset(), open)
	if err != nil {
		return err
	}
	if err := c.storePhase(promoting); err != nil {
		return err
	}

	l.Epochs().BeginServing()

	for _, t := range open {
		if err := c.abort(t); err != nil {
			return err
		}
	}

	promoted := *promoting
	promoted.Phase = checkpoint.MirrorPromoted
	promoted.WritableAt = l.LogEndOffset()
	if err := l.Files().SyncAll(); err != nil {
		return err
	}
	if l.OpenCount() != openCount { // a recovery may have cut the markers
		return l.Wrap(partition.ErrReopened)
	}
	return c.storePhase(&promoted)
}

func (c Copy) abort(t producer.Producer) error {
	l := c.log
	marker := batch.EndTxnMarker(nil, t.ID, t.Epoch, false, max(t.CoordinatorEpoch, 0), l.Env.NowMs())
	o := partition.AppendOptions{Origin: partition.OriginPromotion, LeaderEpoch: l.LeaderEpoch()}
	_, err := l.AppendRecords(marker, o)
	return err
}
