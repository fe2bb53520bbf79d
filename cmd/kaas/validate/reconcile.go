package validate

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"kaas/internal/limits"
	"kaas/internal/parallel"
	"kaas/kube"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
	"kaas/registry/manifests"
)

// reconcile reports each resource that would not become Ready.
func (c *checker) reconcile(ctx context.Context, resources []resource) error {
	cfg := config.DefaultBroker()
	if len(c.configs) == 1 {
		cfg = c.configs[0]
	}
	ctx, cancel := context.WithTimeout(ctx, limits.ValidateTimeout)
	defer cancel()
	store := newMemoryStore(resources)
	var stops []func()
	defer func() {
		for _, stop := range slices.Backward(stops) {
			stop()
		}
	}()
	all := kube.Reconcilers{
		Store: store, Config: cfg, Logger: obs.Discard(), AllBrokers: true, UnknownBroker: len(c.configs) != 1,
		Started: func(_ meta.Kind, stop func()) { stops = append(stops, stop) },
	}
	if err := all.StartAll(ctx); err != nil {
		return fmt.Errorf("cannot check the resources: %w", err)
	}
	schemas, err := manifests.Start(ctx, manifests.Options{
		Store: store, Logger: all.Logger, Subjects: &manifests.Subjects{}, Registry: schemaParser{},
		InCharge: func() bool { return true },
	})
	if err != nil {
		return fmt.Errorf("cannot check the schemas: %w", err)
	}
	stops = append(stops, schemas.Stop)
	for _, r := range resources {
		ready, err := store.awaitReady(ctx, r.object)
		if err != nil {
			return err
		}
		message := fmt.Sprintf("%s: %s (%s)", nameOf(r.object), ready.Message, ready.Reason)
		switch {
		case ready.Reason == "SecretNotFound": // Secrets are seldom kept beside the manifests
			c.add(r.file, r.locate(ready.Message), severityWarning, message)
		case ready.Reason == "UnmatchedACLHost":
			c.add(r.file, r.locate(ready.Message), severityWarning, message)
		case ready.Status != "True":
			c.add(r.file, r.locate(ready.Message), severityError, message)
			continue // the message covers the note's fields
		case r.object.ResourceKind() == meta.KindSchema && ready.Message != "":
			c.add(r.file, r.locate(ready.Message), severityWarning, nameOf(r.object)+": "+ready.Message)
		}
		c.addNote(r)
	}
	return nil
}

// addNote reports what has no effect in a manifest.
func (c *checker) addNote(r resource) {
	if r.note == "" {
		return
	}
	severity := severityWarning
	if strings.Contains(r.note, "unknown field") { // the broker only logs it, but kubectl apply refuses it
		severity = severityError
	}
	c.add(r.file, r.locate(strings.TrimPrefix(r.note, nameOf(r.object))), severity, r.note)
}

// memoryStore lists fixed resources and keeps the conditions that reconcilers write.
type memoryStore struct {
	kube.DevStore // its watches never have an event
	objects       []meta.Object
	written       chan struct{}

	mu sync.Mutex
	// +checklocks:mu
	ready map[string]meta.Condition
}

// newMemoryStore presents the resources as new, each younger than those before it, so that the
// later of two conflicting ones is reported.
func newMemoryStore(resources []resource) *memoryStore {
	s := &memoryStore{written: make(chan struct{}, 1), ready: map[string]meta.Condition{}}
	for i, r := range resources {
		object := r.object.Clone()
		meta.ClearStatus(object)
		m := object.Meta()
		m.UID, m.ResourceVersion, m.Generation, m.CreationTimestamp = strconv.Itoa(i), "1", 1, time.Unix(int64(i)+1, 0)
		s.objects = append(s.objects, object)
	}
	return s
}

func (s *memoryStore) List(ctx context.Context, kind meta.Kind) (objects []meta.Object, revision string, err error) {
	for _, object := range s.objects {
		if object.ResourceKind() == kind {
			objects = append(objects, object.Clone())
		}
	}
	_, revision, err = s.DevStore.List(ctx, kind)
	return objects, revision, err
}

// Create takes the Secret with a generated password.
func (*memoryStore) Create(_ context.Context, object meta.Object) (meta.Object, error) {
	return object.Clone(), nil
}

// Update takes a user that loses superseded keys.
func (*memoryStore) Update(_ context.Context, object meta.Object) (meta.Object, error) {
	return object.Clone(), nil
}

func (s *memoryStore) UpdateStatus(_ context.Context, object meta.Object) (meta.Object, error) {
	if ready := meta.ReadyCondition(object); ready != nil {
		s.mu.Lock()
		s.ready[nameOf(object)] = *ready
		s.mu.Unlock()
	}
	parallel.Signal(s.written)
	return object.Clone(), nil
}

func (s *memoryStore) UpdateStatusAll(ctx context.Context, objects []meta.Object) []meta.WriteResult {
	return meta.WriteEach(ctx, objects, s.UpdateStatus)
}

func (s *memoryStore) awaitReady(ctx context.Context, object meta.Object) (meta.Condition, error) {
	if object.ResourceKind() == meta.KindSecret {
		return meta.Condition{Status: "True"}, nil // it has no status
	}
	for {
		s.mu.Lock()
		ready, ok := s.ready[nameOf(object)]
		s.mu.Unlock()
		if ok {
			return ready, nil
		}
		select {
		case <-s.written:
		case <-ctx.Done():
			return ready, fmt.Errorf("the check of %s did not finish: %w", nameOf(object), ctx.Err())
		}
	}
}
