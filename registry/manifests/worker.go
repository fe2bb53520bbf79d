package manifests

import (
	"context"
	"errors"
	"slices"
	"time"

	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/registry"
	"kaas/registry/state"
)

// worker applies plans. One goroutine owns it.
type worker struct {
	Options
	// progress is by the uid of a resource.
	progress map[string]*progress
	// outage is an error of this pass that every other manifest would get too.
	outage error

	// After a failed write, no status is written before writeAt.
	writeAt      time.Time
	writeBackoff clock.Backoff
	writeFailing bool
}

// progress is what the worker has done for one generation of a resource.
type progress struct {
	generation int64
	verdict    verdict
	// revisions are those of the subject and its references, from before the last attempt. They are
	// nil if the verdict is not the registry's.
	revisions []any
	retryAt   time.Time
	backoff   clock.Backoff
	// replaced is the resourceVersion whose status was written. The plan has it until the watch
	// brings the next one.
	replaced string
}

// update is a status to write.
type update struct {
	before, after *meta.KafkaSchema
}

func newWorker(o Options) *worker {
	return &worker{Options: o, writeBackoff: newBackoff()}
}

func newBackoff() clock.Backoff { return clock.Backoff{First: limits.ReconcileRetry, Max: maxRetry} }

// pass applies the manifests that need it, and writes the statuses that differ.
func (w *worker) pass(ctx context.Context, p *plan) {
	if len(p.ordered) == 0 || !w.InCharge() {
		w.progress = nil
		return
	}
	earlier := w.progress
	w.progress = make(map[string]*progress, len(p.ordered))
	w.outage = nil
	var updates []update
	for _, resource := range p.ordered {
		done := earlier[resource.Metadata.UID]
		if done == nil || done.generation != resource.Metadata.Generation {
			done = &progress{generation: resource.Metadata.Generation, backoff: newBackoff()}
		}
		w.progress[resource.Metadata.UID] = done
		w.judge(ctx, p, resource, done)
		if ctx.Err() != nil {
			return
		}
		if next := done.verdict.applyTo(resource); next != nil && !done.hasReplaced(resource) {
			updates = append(updates, update{resource, next})
		}
		if len(updates) == limits.ResourceBatch {
			w.write(ctx, updates)
			updates = nil
		}
	}
	w.write(ctx, updates)
}

func (p *progress) hasReplaced(resource *meta.KafkaSchema) bool {
	return p.replaced == resource.Metadata.ResourceVersion
}

// judge brings done.verdict up to date.
func (w *worker) judge(ctx context.Context, p *plan, resource *meta.KafkaSchema, done *progress) {
	holder := p.holderOf(resource.KafkaName())
	manifest, err := Spec(resource)
	switch {
	case err != nil:
		done.verdict = invalidSpec(resource, err)
	case resource != holder:
		done.verdict = conflictWith(holder)
	case p.circular[resource] != nil:
		done.verdict = invalidSpec(resource, p.circular[resource])
	case w.Registry == nil:
		done.verdict = registryOff()
	default:
		w.register(ctx, manifest.Pinned(func(subject string) int32 { return w.versionOf(p, subject) }), done)
		return
	}
	done.revisions = nil
}

// versionOf returns the version of a subject's manifest, which this pass has applied already. It is 0
// for a subject without one.
func (w *worker) versionOf(p *plan, subject string) int32 {
	holder := p.holderOf(subject)
	if holder == nil {
		return 0
	}
	if done := w.progress[holder.Metadata.UID]; done != nil && done.verdict.ready {
		return done.verdict.version
	}
	return VersionOf(holder)
}

// register asks the registry unless its last answer still holds.
func (w *worker) register(ctx context.Context, manifest registry.Manifest, done *progress) {
	revisions := []any{w.Registry.Revision(state.Canonical(manifest.Subject))}
	for _, reference := range manifest.References {
		revisions = append(revisions, w.Registry.Revision(referredSubject(manifest.Subject, reference.Subject)), reference.Version)
	}
	retryDue := done.verdict.temporary && !time.Now().Before(done.retryAt)
	if slices.Equal(revisions, done.revisions) && !retryDue {
		return
	}
	// The pass may be old by now, and another broker may have a newer manifest.
	if w.outage == nil && !w.InCharge() {
		w.outage = registry.ErrNoLeader
	}
	var registered registry.Registered
	err := w.outage
	if err == nil {
		registered, err = w.Registry.ApplyManifest(ctx, manifest)
	}
	if errors.Is(err, registry.ErrNoLeader) {
		w.outage = err // each manifest would wait for the leader again
	}
	done.verdict = verdictOf(registered, err)
	done.revisions = revisions
	if done.verdict.temporary {
		done.retryAt = time.Now().Add(done.backoff.Next())
	} else {
		done.backoff.Reset()
	}
}

// write leaves what fails to a later pass, which finds the same differences.
func (w *worker) write(ctx context.Context, updates []update) {
	if len(updates) == 0 || time.Now().Before(w.writeAt) || !w.InCharge() {
		return
	}
	objects := make([]meta.Object, len(updates))
	for i, u := range updates {
		objects[i] = u.after
	}
	var failure error
	for i, result := range w.Store.UpdateStatusAll(ctx, objects) {
		u := updates[i]
		switch {
		case result.Err == nil:
			w.progress[u.before.Metadata.UID].replaced = u.before.Metadata.ResourceVersion
			w.report(u)
		case errors.Is(result.Err, meta.ErrConflict), errors.Is(result.Err, meta.ErrNotFound):
			// A newer version, or the deletion, is on its way through the watch.
		default:
			failure = result.Err
		}
	}
	if failure == nil {
		w.writeFailing = false
		w.writeBackoff.Reset()
		return
	}
	w.writeAt = time.Now().Add(w.writeBackoff.Next())
	if !w.writeFailing && ctx.Err() == nil {
		w.Logger.Warn("cannot write the status of a KafkaSchema; retrying", "error", failure)
	}
	w.writeFailing = true
}

func (w *worker) report(u update) {
	name := string(meta.KindSchema) + " " + u.after.Metadata.Name
	before, after := u.before.Status, u.after.Status
	if after.Version != 0 && (after.ID != before.ID || after.Version != before.Version) {
		w.Logger.Info("the schema of a manifest is registered",
			"resource", name, "subject", after.Subject, "version", after.Version, "id", after.ID)
	}
	meta.LogReady(w.Logger, name, before.Conditions, after.Conditions)
}
