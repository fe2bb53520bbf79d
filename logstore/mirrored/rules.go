package mirrored

import (
	"fmt"
	"math"
	"slices"
	"time"

	"kaas/internal/contain"
	"kaas/logstore/checkpoint"
	"kaas/logstore/partition"
	"kaas/logstore/producer"
)

// target is what the rules need of a log.
type target interface {
	Mirror() partition.Mirror
	// LeaderEpoch is the serving epoch.
	LeaderEpoch() int32
	SegmentBytes() int
	NowMs() int64
	// Store durably replaces kaas-mirror, publishes it and raises LeaderEpoch to its serving epoch.
	Store(*checkpoint.Mirror) error
	// Append writes checked batches of one epoch that begin at the log end and have no gap.
	Append(run *partition.Checked) error
	// CopyGap moves the log end from one offset to another, without batches for those between.
	CopyGap(from, to int64, epoch int32, timestampMs int64) error
	// Wrap adds the partition's name to an error.
	Wrap(error) error
}

// rules turn a source's batches and progress into appends and versions of kaas-mirror. They do no
// I/O themselves.
type rules struct{ log target }

// Update changes the state of a partition that is following.
func (c rules) Update(change func(*checkpoint.Mirror)) error {
	defer contain.Fatal()
	current := c.log.Mirror().File
	if !current.Following() {
		return c.log.Wrap(partition.ErrNotFollowing)
	}
	next := *current
	change(&next)
	return c.log.Store(&next)
}

// epochAbove returns a serving epoch above the present one and one of the source.
func (c rules) epochAbove(sourceEpoch int32) (int32, error) {
	known := max(sourceEpoch, c.log.LeaderEpoch())
	if known == math.MaxInt32 {
		return 0, c.log.Wrap(fmt.Errorf("%w: no leader epoch is above %d", partition.ErrInvalidRecord, known))
	}
	return max(checkpoint.SkippedEpoch(known, time.UnixMilli(c.log.NowMs())), known+1), nil
}

// KeepEpochAbove durably raises the serving epoch of a copy if an epoch of the source has reached it.
func (c rules) KeepEpochAbove(sourceEpoch int32) error {
	defer contain.Fatal()
	if m := c.log.Mirror().File; m.Following() && sourceEpoch < m.ServingEpoch {
		return nil
	}
	epoch, err := c.epochAbove(sourceEpoch)
	if err != nil {
		return err
	}
	return c.Update(func(m *checkpoint.Mirror) { m.ServingEpoch = epoch })
}

// skipped durably records that a copy that ends at end goes on at the source's log start. A
// repetition counts no offset twice.
func (c rules) skipped(end, sourceStart int64) error {
	return c.Update(func(m *checkpoint.Mirror) {
		if end > 0 {
			m.SkippedOffsets += max(sourceStart-max(end, m.SkippedTo), 0)
		}
		m.SkippedTo = max(m.SkippedTo, sourceStart)
		m.CaughtUpMs = c.log.NowMs()
	})
}

// promoting returns the file that follows current when a promotion begins at the log end, and
// aborts the open transactions. A repeated promotion keeps its offset and its epoch.
func (c rules) promoting(current *checkpoint.Mirror, end int64,
	open []producer.Producer) (*checkpoint.Mirror, error) {
	promoting := *current
	if current.Following() {
		epoch, err := c.epochAbove(current.ServingEpoch)
		if err != nil {
			return nil, err
		}
		promoting.Phase = checkpoint.MirrorPromoting
		promoting.PromotedAt = end
		promoting.ServingEpoch = epoch
	}
	promoting.Aborted = withTransactions(promoting.Aborted, open)
	return &promoting, nil
}

// withTransactions adds those that an earlier attempt has not listed.
func withTransactions(listed []checkpoint.OpenTransaction,
	open []producer.Producer) []checkpoint.OpenTransaction {
	all := slices.Clone(listed)
	for _, state := range open {
		t := checkpoint.OpenTransaction{ProducerID: state.ID, FirstOffset: state.TxnFirstOffset}
		if !slices.Contains(listed, t) {
			all = append(all, t)
		}
	}
	return all
}
