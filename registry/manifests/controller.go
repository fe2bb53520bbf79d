package manifests

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"sync"
	"time"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/parallel"
	"kaas/meta"
	"kaas/meta/watch"
	"kaas/registry"
)

const (
	// pollInterval is how often a broker with manifests looks for changes of the registry and of its
	// leader. That reads only memory.
	pollInterval = 250 * time.Millisecond
	// passPause lies between two passes, so that changes gather.
	passPause = 20 * time.Millisecond
	// maxRetry is the longest wait before a failed registration or write of a status is repeated.
	maxRetry = 10 * time.Second
)

// Registry is what the controller needs of the schema registry.
type Registry interface {
	ApplyManifest(ctx context.Context, m registry.Manifest) (registry.Registered, error)
	// Revision returns a comparable value that changes with the versions and the settings of a
	// subject, which is in its canonical form. It does no I/O.
	Revision(subject string) any
}

// Options configure a Controller. Only Registry may be nil.
type Options struct {
	Store  meta.ResourceStore
	Logger *slog.Logger
	// Subjects is kept up to date, also while this broker is not in charge.
	Subjects *Subjects
	// Registry is nil if the schema registry is off. The status of each resource then says so.
	Registry Registry
	// InCharge reports whether this broker applies the manifests at the moment. It does no I/O.
	InCharge func() bool
}

// Controller watches and applies the KafkaSchemas of a store.
type Controller struct {
	loop    *watch.Loop
	cancel  context.CancelFunc
	running sync.WaitGroup

	subjects *Subjects
	// resources is by name, and belongs to the loop.
	resources map[string]*meta.KafkaSchema
	changed   chan struct{} // capacity 1
}

// Start returns when Subjects has the resources that exist. It does not wait for the registry.
func Start(ctx context.Context, o Options) (*Controller, error) {
	c := &Controller{subjects: o.Subjects, changed: make(chan struct{}, 1)}
	c.loop = watch.New(watch.Options{
		Store: o.Store, Kinds: []meta.Kind{meta.KindSchema}, Logger: o.Logger,
		Sync: c.sync, Apply: c.apply, MaxBatch: limits.ResourceBatch, MinBackoff: limits.ReconcileRetry,
	})
	if err := c.loop.Start(ctx); err != nil {
		return nil, fmt.Errorf("controller of %s: %w", meta.KindSchema, err)
	}
	ctx, c.cancel = context.WithCancel(context.WithoutCancel(ctx))
	c.running.Go(func() { c.run(ctx, newWorker(o)) })
	return c, nil
}

// Stop ends the goroutines and waits for them.
func (c *Controller) Stop() {
	c.cancel()
	c.loop.Stop()
	c.running.Wait()
}

func (c *Controller) sync(_ context.Context, objects []meta.Object) {
	c.resources = make(map[string]*meta.KafkaSchema, len(objects))
	for _, object := range objects {
		c.resources[object.Meta().Name] = object.(*meta.KafkaSchema)
	}
	c.publish()
}

func (c *Controller) apply(_ context.Context, events iter.Seq[meta.Event]) {
	for event := range events {
		resource, ok := event.Object.(*meta.KafkaSchema)
		switch {
		case !ok:
		case event.Type == meta.Deleted:
			delete(c.resources, resource.Metadata.Name)
		default:
			c.resources[resource.Metadata.Name] = resource
		}
	}
	c.publish()
}

func (c *Controller) publish() {
	c.subjects.plan.Store(newPlan(c.resources))
	parallel.Signal(c.changed)
}

func (c *Controller) run(ctx context.Context, w *worker) {
	var poll <-chan time.Time // nil without manifests, so that such a broker never wakes up
	for {
		select {
		case <-ctx.Done():
			return
		case <-c.changed:
		case <-poll:
		}
		p := c.subjects.plan.Load()
		w.pass(ctx, p)
		poll = nil
		if len(p.ordered) > 0 {
			poll = time.After(pollInterval)
			clock.Sleep(ctx, passPause)
		}
	}
}
