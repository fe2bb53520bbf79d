package operator

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"time"

	"kaas/internal/limits"
	"kaas/meta"
	"kaas/obs"
)

// topicVolumes is assignment.Placement.Topics.
type topicVolumes = map[string]map[string]int32

// showPlacement keeps status.storage of the topics in line with the controller's reports until ctx ends.
func showPlacement(ctx context.Context, store meta.ResourceStore, reports <-chan topicVolumes, logger *slog.Logger) {
	failures := obs.Limited{Every: time.Minute}
	var report topicVolumes
	var again <-chan time.Time
	for {
		select {
		case report = <-reports:
		case <-again:
		case <-ctx.Done():
			return
		}
		again = time.After(limits.PlacementRefresh)
		if err := writePlacement(ctx, store, report); err != nil && ctx.Err() == nil {
			if !errors.Is(err, meta.ErrConflict) && !errors.Is(err, meta.ErrNotFound) {
				failures.Warn(logger, "cannot write the placement into a topic's status; retrying", "error", err)
			}
			again = time.After(operatorRetry)
		}
	}
}

// writePlacement names each topic's resource version, so it cannot undo a write of the reconciler.
func writePlacement(ctx context.Context, store meta.ResourceStore, report topicVolumes) error {
	objects, _, err := store.List(ctx, meta.KindTopic)
	if err != nil {
		return err
	}
	var changed []meta.Object
	for _, object := range objects {
		topic := object.(*meta.KafkaTopic)
		counts := maps.Clone(report[topic.Status.TopicID.String()])
		storage := meta.TopicStorageStatus{Volumes: topic.Status.Storage.Volumes, Partitions: counts, Waiting: counts[""]}
		delete(counts, "")
		if !storage.Equal(topic.Status.Storage) {
			topic = topic.Copy()
			topic.Status.Storage = storage
			changed = append(changed, topic)
		}
	}
	for _, result := range store.UpdateStatusAll(ctx, changed) {
		if err == nil {
			err = result.Err
		}
	}
	return err
}
