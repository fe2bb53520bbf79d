package kube

import (
	"context"
	"fmt"
	"iter"
	"log/slog"

	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/watch"
)

// follower calls the reconciler of one kind whenever one of its resources changes.
// All state belongs to the loop's goroutine.
type follower struct {
	loop  *watch.Loop
	retry *watch.Task
	whole followed
	// unfinished is set while the last reconcile has left something undone.
	unfinished bool
}

// followed is what a follower drives.
type followed interface {
	// forget comes before a complete list.
	forget()
	note(event meta.Event)
	// reconcile says whether it wants to be called again, though nothing has changed.
	reconcile(ctx context.Context) (again bool)
}

// startFollower returns when the resources that exist are reconciled.
func startFollower(ctx context.Context, store meta.ResourceStore, logger *slog.Logger, kind meta.Kind, whole followed) (*follower, error) {
	f := &follower{whole: whole}
	f.loop = watch.New(watch.Options{
		Store: store, Kinds: []meta.Kind{kind}, Logger: logger,
		Sync: f.sync, Apply: f.apply, MaxBatch: limits.ResourceBatch, MinBackoff: limits.ReconcileRetry,
	})
	f.retry = f.loop.NewTask(func(ctx context.Context) {
		if f.unfinished {
			f.reconcile(ctx)
		}
	})
	if err := f.loop.Start(ctx); err != nil {
		return nil, fmt.Errorf("reconciler of %s: %w", kind, err)
	}
	return f, nil
}

// Close stops the reconciler and waits for it.
func (f *follower) Close() { f.loop.Stop() }

func (f *follower) sync(ctx context.Context, objects []meta.Object) {
	f.whole.forget()
	for _, object := range objects {
		f.whole.note(meta.Event{Type: meta.Added, Object: object})
	}
	f.reconcile(ctx)
}

// apply reconciles once for resources that change together. An edit waits for the reconcile of
// whatever may have put its resource in force, because that state stays if the edit is refused.
func (f *follower) apply(ctx context.Context, events iter.Seq[meta.Event]) {
	noted, anyDeleted := map[string]bool{}, false
	for event := range events {
		if event.Object == nil {
			continue
		}
		name := event.Object.Meta().Name
		if event.Type == meta.Modified && (noted[name] || anyDeleted) {
			f.reconcile(ctx)
			clear(noted)
			anyDeleted = false
		}
		f.whole.note(event)
		noted[name], anyDeleted = true, anyDeleted || event.Type == meta.Deleted
	}
	f.reconcile(ctx)
}

func (f *follower) reconcile(ctx context.Context) {
	if f.unfinished = f.whole.reconcile(ctx); f.unfinished {
		f.retry.Schedule(limits.ReconcileRetry)
	}
}
