package mirror

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"kaas/archive/bucket"
	"kaas/logstore/volume"
	"kaas/meta"
)

// cutWait is how long one decision waits for a cut. The cut goes on after that.
const cutWait = 2 * time.Second

var errInBucket = errors.New("the backup has not yet recorded the deletion of the earlier topic with its id")

// Bucket is the continuous backup. It pairs its entries with logs by topic id, so it would take a
// new copy for the continuation of the old one.
type Bucket struct {
	Notes volume.Absences
	// Committed returns the last cut, which may be nil, and Flush makes one. Both are nil without
	// object.storage.url.
	Committed func() *bucket.Cut
	Flush     func(context.Context) error
}

// release returns nil if the backup knows nothing of the id any more.
func (b Bucket) release(id meta.UUID, used bool, volumeFree time.Time) error {
	purged, err := b.Notes.Purged(id)
	if err != nil {
		return err
	}
	if b.Committed == nil {
		if purged { // only a volume that has been backed up has such notes
			return fmt.Errorf("%w: a target of kaas backup may have records with it", errTopicIDTaken)
		}
		return nil
	}
	cut := b.Committed()
	if cut != nil && slices.ContainsFunc(cut.Partitions, func(p *bucket.Partition) bool { return p.TopicID == id }) {
		return errInBucket
	}
	if !used && !purged {
		return nil
	}
	if cut == nil || !cut.Time.After(volumeFree) { // a round under way may have read the old logs
		return errInBucket
	}
	return b.forgetLosses(id)
}

// forgetLosses keeps what the old copy had lost from counting as lost in the new one.
func (b Bucket) forgetLosses(id meta.UUID) error {
	lost, err := b.Notes.Lost()
	for log, ranges := range lost {
		if log.TopicID != id {
			continue
		}
		for _, r := range ranges {
			err = errors.Join(err, b.Notes.ForgetLost(log, r))
		}
	}
	return err
}

func (b Bucket) askForCut(ctx context.Context, logger *slog.Logger) {
	ctx, cancel := context.WithTimeout(ctx, cutWait)
	defer cancel()
	if err := b.Flush(ctx); err != nil { // the claims go on waiting, and the archiver reports its faults
		logger.Debug("no cut yet for topics that are copied again", "error", err)
	}
}
