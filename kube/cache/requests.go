package cache

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"sync"
	"time"

	"kaas/internal/limits"
	"kaas/internal/parallel"
	"kaas/meta"
	"kaas/obs"
)

// request is a write that makes a resource fit the data on the volume: a patch, a deletion, or
// else a creation.
type request struct {
	resource meta.Object
	patch    map[string]any
	delete   bool
}

func asksFor(topic *meta.KafkaTopic, id meta.UUID) bool {
	return topic.Metadata.Annotations[meta.TopicIDAnnotation] == id.String()
}

// asksForOther reports an annotation that contradicts the volume. It may come from git, so the broker
// does not overwrite it.
func asksForOther(topic *meta.KafkaTopic, id meta.UUID) bool {
	return topic.Metadata.Annotations[meta.TopicIDAnnotation] != "" && !asksFor(topic, id)
}

// needsID says what a resource lacks.
func needsID(claim *meta.KafkaTopic, data topicData) string {
	if asksForOther(claim, data.id) {
		return fmt.Sprintf("set the annotation %s of KafkaTopic %s to %s", meta.TopicIDAnnotation, claim.Metadata.Name, data.id)
	}
	return fmt.Sprintf("waiting for the operator to give KafkaTopic %s the id %s and its %d partitions", claim.Metadata.Name, data.id, data.partitions)
}

// newRequest returns the write that asks for the id and partition count of data, or nil.
func newRequest(claim *meta.KafkaTopic, data topicData) *request {
	if asksForOther(claim, data.id) {
		return nil
	}
	metadata := map[string]any{"resourceVersion": claim.Metadata.ResourceVersion}
	patch, spec := map[string]any{"metadata": metadata}, map[string]any{}
	if !asksFor(claim, data.id) && claim.Status.TopicID != data.id {
		metadata["annotations"] = map[string]string{meta.TopicIDAnnotation: data.id.String()}
		if config := absentCleanup(claim, data.config); len(config) > 0 {
			spec["config"] = config
		}
	}
	count := claim.Status.PartitionCount
	if claim.Spec.Partitions != nil {
		count = *claim.Spec.Partitions
	}
	// The partition count of an internal topic decides where each group and transaction is found.
	mustMatch := meta.IsInternalTopicName(claim.ClaimedName()) && claim.Status.TopicID != data.id
	if mustMatch && claim.Status.PartitionCount > data.partitions {
		// The CRD forbids fewer partitions, so the resource is created again. Its id has no records here.
		return &request{resource: claim, delete: true}
	}
	if 0 < count && count < data.partitions || mustMatch && count != data.partitions {
		spec["partitions"] = data.partitions
	}
	if len(spec) > 0 {
		patch["spec"] = spec
	}
	if len(patch) == 1 && len(metadata) == 1 {
		return nil
	}
	return &request{resource: claim, patch: patch}
}

func recreateRequest(cached *meta.KafkaTopic) *request {
	return &request{resource: cached.WithRequestedID()}
}

// reportRequest returns the write that makes meta.NotServedAnnotation say this, or nil if it does.
func reportRequest(claim *meta.KafkaTopic, reason string) *request {
	var value *string // null removes the annotation
	if reason != "" {
		value = new(claim.Status.TopicID.String() + ": " + reason)
	}
	if current, has := claim.Metadata.Annotations[meta.NotServedAnnotation]; value == nil && !has || value != nil && current == *value {
		return nil
	}
	return &request{resource: claim, patch: map[string]any{"metadata": map[string]any{
		"resourceVersion": claim.Metadata.ResourceVersion, "annotations": map[string]*string{meta.NotServedAnnotation: value},
	}}}
}

// requester writes requests on its own goroutine, so that a slow API server delays no decision.
type requester struct {
	store    meta.ResourceStore
	logger   *slog.Logger
	warnings obs.Limited
	wake     chan struct{} // capacity 1
	cancel   context.CancelFunc
	running  sync.WaitGroup
	// creationFailed is called without a lock.
	creationFailed func()

	mu sync.Mutex
	// +checklocks:mu
	pending map[string]*request // by Kafka name, or by kind and name
}

func startRequester(store meta.ResourceStore, logger *slog.Logger, creationFailed func()) *requester {
	ctx, cancel := context.WithCancel(context.Background())
	r := &requester{store: store, logger: logger, wake: make(chan struct{}, 1), cancel: cancel, pending: map[string]*request{}, creationFailed: creationFailed}
	r.warnings.Every = limits.ResourceCacheWarningInterval
	r.running.Go(func() { r.run(ctx) })
	return r
}

func (r *requester) stop() {
	r.cancel()
	r.running.Wait()
}

// set replaces the request for a Kafka name. nil withdraws it.
func (r *requester) set(name string, wanted *request) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if wanted == nil {
		delete(r.pending, name)
		return
	}
	r.pending[name] = wanted
	parallel.Signal(r.wake)
}

func (r *requester) run(ctx context.Context) {
	var retry <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.wake:
		case <-retry:
		}
		retry = nil
		r.mu.Lock()
		names := maps.Clone(r.pending)
		r.mu.Unlock()
		for name := range names {
			if err := r.write(ctx, name); err != nil && ctx.Err() == nil {
				r.warnings.Warn(r.logger, "cannot make the resource of a topic fit its records; retrying", "topic", name, "error", err)
				retry = time.After(limits.ResourceCacheRetry)
			}
		}
	}
}

func (r *requester) write(ctx context.Context, name string) (err error) {
	r.mu.Lock()
	wanted := r.pending[name]
	r.mu.Unlock()
	if wanted == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, limits.TrashCoordinatorWait)
	defer cancel()
	if metadata := wanted.resource.Meta(); wanted.delete {
		err = r.store.Delete(ctx, meta.KindTopic, metadata.Name, metadata.UID)
	} else if wanted.patch == nil {
		if _, err = r.store.Create(ctx, wanted.resource); err != nil && !errors.Is(err, meta.ErrAlreadyExists) {
			r.creationFailed()
		}
	} else {
		var patch []byte
		if patch, err = json.Marshal(wanted.patch); err == nil {
			_, err = r.store.Patch(ctx, wanted.resource.ResourceKind(), metadata.Name, patch)
		}
		if errors.Is(err, meta.ErrConflict) {
			err = nil // the newer version leads to a new request
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil && r.pending[name] == wanted {
		delete(r.pending, name)
	}
	return err
}
