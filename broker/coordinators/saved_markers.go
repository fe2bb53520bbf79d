package coordinators

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"kaas/cluster/assignment"
	"kaas/logstore"
	"kaas/meta"
)

// removalMarkers is the most transaction markers that the log keeps for one topic in the trash. Beyond
// it, a restored partition whose holder died may have an open transaction.
const removalMarkers = 10_000

// Nobody takes over a partition in the trash. While its holder is not live, its markers are saved in the
// assignment log, and whoever opens the partition next appends them before it is served. Only the first
// marker of each producer matters: it ends the one transaction that can be open there.

// saveMarkers returns a state that has every marker of the jobs that markersByHolder leaves out.
func (c *cluster) saveMarkers(ctx context.Context, state *assignment.State, jobs []markerJob) (*assignment.State, error) {
	needed := false
	c.unsavedMarkers(state, state, jobs, func(meta.UUID, assignment.Marker) { needed = true })
	if !needed {
		return state, nil
	}
	return c.Log.Update(ctx, func(change *assignment.Change) error {
		c.unsavedMarkers(state, change.State, jobs, func(id meta.UUID, m assignment.Marker) {
			topic := change.EditTopic(id)
			topic.Removal = new(*topic.Removal)
			topic.Removal.Markers = append(slices.Clip(topic.Removal.Markers), m)
		})
		return nil
	})
}

// unsavedMarkers finds topic ids in names, which is immutable, and looks at them in state, which save may change.
func (c *cluster) unsavedMarkers(names, state *assignment.State, jobs []markerJob, save func(meta.UUID, assignment.Marker)) {
	for _, job := range jobs {
		for _, named := range job.partitions {
			for _, topic := range c.names.Named(names, named.Topic) {
				p, ok := state.Partition(topic.ID, named.Partition)
				topic = state.Topics[topic.ID]
				if !ok || topic.Phase != assignment.Trashed || topic.Removal == nil || state.Incarnations[p.Holder].Live() {
					continue
				}
				m, saved := job.marker, topic.Removal.Markers
				same := func(other assignment.Marker) bool {
					return other.Partition == named.Partition && other.ProducerID == m.producerID
				}
				if len(saved) < removalMarkers && !slices.ContainsFunc(saved, same) {
					save(topic.ID, assignment.Marker{
						Partition: named.Partition, ProducerID: m.producerID, ProducerEpoch: m.epoch,
						CoordinatorEpoch: m.coordinatorEpoch, Commit: m.commit, Raised: m.raised,
					})
				}
			}
		}
	}
}

// AppendSavedMarker returns when the marker is committed, or is needless because the log has a later one.
func (c *Coordinators) AppendSavedMarker(ctx context.Context, log *logstore.Partition, m assignment.Marker) error {
	result := make(chan error, 1)
	c.appendMarker(log, marker{producerID: m.ProducerID, epoch: m.ProducerEpoch, coordinatorEpoch: m.CoordinatorEpoch, commit: m.Commit, raised: m.Raised},
		func(err error) { result <- err })
	select {
	case err := <-result:
		if errors.Is(err, logstore.ErrInvalidProducerEpoch) || errors.Is(err, logstore.ErrCoordinatorFenced) {
			return nil
		}
		return err
	case <-ctx.Done():
		return fmt.Errorf("a marker in %s-%d is not committed: %w", log.Topic, log.ID, ctx.Err())
	}
}
