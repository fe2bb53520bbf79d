package doctor

import (
	"errors"
	"fmt"
	"slices"

	"kaas/logstore/volume"
)

// This file tells a continuous backup what a repair has given up, so that the bucket keeps its copy.
// Only a directory that has used a bucket takes notes.

// noteLost must succeed before the log goes on without the offsets [from, to).
func (c *partitionCheck) noteLost(from, to int64) error {
	if from >= to {
		return nil
	}
	for root, fsys := range c.keepers {
		if err := volume.AbsencesAt(fsys, root).NoteLost(volume.AbsentLog{TopicID: c.topicID, Index: c.key.Partition}, volume.AbsentRange{From: from, To: to}); err != nil {
			return fmt.Errorf("cannot record that the bucket must keep the offsets %d to %d: %w", from, to-1, err)
		}
	}
	return nil
}

// forgetRestored withdraws the notes of offsets that are all back.
func (c *partitionCheck) forgetRestored(report *Report) (err error) {
	log := volume.AbsentLog{TopicID: c.topicID, Index: c.key.Partition}
	for root, fsys := range c.keepers {
		notes := volume.AbsencesAt(fsys, root)
		lost, listErr := notes.Lost()
		err = errors.Join(err, listErr)
		for _, r := range lost[log] {
			if slices.ContainsFunc(report.Restored, func(x Loss) bool { return x.Partition == c.path && x.FirstOffset <= r.From && r.To-1 <= x.LastOffset }) {
				err = errors.Join(err, notes.ForgetLost(log, r))
			}
		}
	}
	return err
}
