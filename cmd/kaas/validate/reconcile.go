package validate

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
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

// check reports each resource that would not become Ready.
func (c *checker) check(ctx context.Context, resources []resource) error {
	objects, err := reconcile(ctx, c.config(), resources, nil)
	for i, object := range objects {
		c.addVerdict(resources[i], object)
	}
	return err
}

// config returns nil unless the broker's configuration is known.
func (c *checker) config() *config.Broker {
	if len(c.configs) != 1 {
		return nil
	}
	return c.configs[0]
}

// reconcile returns each resource with the status that a broker would give it. known may be nil.
// earlier has, by nameOf, the objects whose status the resources start with.
func reconcile(ctx context.Context, known *config.Broker, resources []resource, earlier map[string]meta.Object) ([]meta.Object, error) {
	cfg := config.DefaultBroker()
	if known != nil {
		cfg = known.WithoutDynamic() // the reconcilers set dynamic values
	}
	ctx, cancel := context.WithTimeout(ctx, limits.ValidateTimeout)
	defer cancel()
	store := newMemoryStore(resources, earlier)
	var stops []func()
	defer func() {
		for _, stop := range slices.Backward(stops) {
			stop()
		}
	}()
	all := kube.Reconcilers{
		Store: store, Config: cfg, Logger: obs.Discard(), AllBrokers: true, UnknownBroker: known == nil,
		Started: func(_ meta.Kind, stop func()) { stops = append(stops, stop) },
	}
	if err := all.StartAll(ctx); err != nil {
		return nil, fmt.Errorf("cannot check the resources: %w", err)
	}
	schemas, err := manifests.Start(ctx, manifests.Options{
		Store: store, Logger: all.Logger, Subjects: &manifests.Subjects{}, Registry: schemaParser{},
		InCharge: func() bool { return true },
	})
	if err != nil {
		return nil, fmt.Errorf("cannot check the schemas: %w", err)
	}
	stops = append(stops, schemas.Stop)
	objects := make([]meta.Object, len(resources))
	for i, r := range resources {
		if objects[i], err = store.awaitStatus(ctx, r.object); err != nil {
			return nil, err
		}
	}
	return objects, nil
}

// groupBound matches a refusal by limits that a broker's configuration can move.
var groupBound = regexp.MustCompile(`must be (in the range|(less|greater) than) `)

// addVerdict reports the condition Ready of a reconciled resource.
func (c *checker) addVerdict(r resource, reconciled meta.Object) {
	ready := cmp.Or(meta.ReadyCondition(reconciled), &meta.Condition{Status: "True"}) // a Secret has none
	message := fmt.Sprintf("%s: %s (%s)", nameOf(r.object), ready.Message, ready.Reason)
	kind := r.object.ResourceKind()
	switch {
	case ready.Reason == "SecretNotFound" && c.isSet: // the broker may have it, and otherwise says so
	case ready.Reason == "SecretNotFound": // Secrets are seldom kept beside the manifests
		c.add(r.file, r.locate(ready.Message), severityWarning, message)
	case ready.Reason == "UnmatchedACLHost":
		c.add(r.file, r.locate(ready.Message), severityWarning, message)
	case c.isSet && c.config() == nil && kind == meta.KindGroupConfig && groupBound.MatchString(ready.Message):
		c.add(r.file, r.locate(ready.Message), severityWarning, message+", unless the broker has other limits")
	case ready.Status != "True":
		c.add(r.file, r.locate(ready.Message), severityError, message)
		c.refused[r.place()] = true
		return // the message covers the note's fields
	case kind == meta.KindSchema && ready.Message != "":
		c.add(r.file, r.locate(ready.Message), severityWarning, nameOf(r.object)+": "+ready.Message)
	}
	c.addNote(r)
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

// memoryStore lists fixed resources and keeps the status that reconcilers write.
type memoryStore struct {
	kube.DevStore // its watches never have an event
	objects       []meta.Object
	written       chan struct{}

	mu sync.Mutex
	// +checklocks:mu
	reconciled map[string]meta.Object
}

// newMemoryStore presents each resource as younger than those before it, and than those that were
// there earlier, so that the later of two conflicting ones is reported.
func newMemoryStore(resources []resource, earlier map[string]meta.Object) *memoryStore {
	s := &memoryStore{written: make(chan struct{}, 1), reconciled: map[string]meta.Object{}}
	for i, r := range resources {
		object := r.object.Clone()
		meta.ClearStatus(object)
		m := object.Meta()
		m.UID, m.ResourceVersion, m.Generation, m.CreationTimestamp = strconv.Itoa(i), "1", 1, time.Unix(int64(len(resources)+i)+1, 0)
		if before := earlier[nameOf(object)]; before != nil {
			meta.ShareStatus(object, before.Clone())
			m.Generation, m.CreationTimestamp = 2, time.Unix(int64(i)+1, 0)
		}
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
	if meta.ReadyCondition(object) != nil {
		s.mu.Lock()
		s.reconciled[nameOf(object)] = object.Clone()
		s.mu.Unlock()
	}
	parallel.Signal(s.written)
	return object.Clone(), nil
}

func (s *memoryStore) UpdateStatusAll(ctx context.Context, objects []meta.Object) []meta.WriteResult {
	return meta.WriteEach(ctx, objects, s.UpdateStatus)
}

func (s *memoryStore) awaitStatus(ctx context.Context, object meta.Object) (meta.Object, error) {
	if object.ResourceKind() == meta.KindSecret {
		return object, nil // it has no status
	}
	for {
		s.mu.Lock()
		reconciled, ok := s.reconciled[nameOf(object)]
		s.mu.Unlock()
		if ok {
			return reconciled, nil
		}
		select {
		case <-s.written:
		case <-ctx.Done():
			return nil, fmt.Errorf("the check of %s did not finish: %w", nameOf(object), ctx.Err())
		}
	}
}
