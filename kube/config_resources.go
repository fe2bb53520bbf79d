package kube

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"time"

	"kaas/kube/rules"
	"kaas/meta"
)

// configResources is what the reconcilers of configuration share: the resources that
// they know and how a status comes about and is written. Owner: the follower's goroutine.
type configResources[T rules.ConfigResource] struct {
	store  meta.ResourceStore
	logger *slog.Logger
	facts  rules.Facts

	objects map[string]T // by resource name
	// accepted is the last config that was taken, by uid. Status has it too, but only
	// once it could be written: an edit in between makes that a conflict.
	accepted map[string]map[string]string
	again    bool // a status could not be written
}

func newConfigResources[T rules.ConfigResource](store meta.ResourceStore, logger *slog.Logger, facts rules.Facts) configResources[T] {
	return configResources[T]{store: store, logger: logger, facts: facts, accepted: make(map[string]map[string]string)}
}

func (r *configResources[T]) forget() { r.objects = make(map[string]T) }

func (r *configResources[T]) note(event meta.Event) {
	c, ok := event.Object.(T)
	switch {
	case !ok:
	case event.Type == meta.Deleted:
		delete(r.objects, c.Meta().Name)
	default:
		r.objects[c.Meta().Name] = c
	}
}

// forgetAccepted drops the last configs of resources that are gone.
func (r *configResources[T]) forgetAccepted() {
	uids := make(map[string]bool, len(r.objects))
	for _, c := range r.objects {
		uids[c.Meta().UID] = true
	}
	maps.DeleteFunc(r.accepted, func(uid string, _ map[string]string) bool { return !uids[uid] })
}

// desired is the status of a resource, of which holder is the one that counts for its name. Its
// config is taken whole or not at all: while a spec is refused, what was in force before stays.
func (r *configResources[T]) desired(c, holder T) meta.ConfigStatus {
	facts, uid := r.facts, c.Meta().UID
	if c.Meta().Name != holder.Meta().Name {
		facts.Holder = heldBy(holder)
	}
	accepted, broken := rules.Decide(facts, rules.Change{After: c})
	if broken == nil {
		status := meta.AcceptedConfigStatus(accepted.Config)
		r.accepted[uid] = status.Config
		return status
	}
	before, known := r.accepted[uid]
	if !known {
		before = c.ConfigStatus().Config
	}
	switch {
	case facts.Holder != nil:
		before = nil
		delete(r.accepted, uid)
	case broken.Rule == rules.Unresolved && c.ResourceKind() == meta.KindBrokerConfig:
		before = withoutDeletion(before, true)
		r.accepted[uid] = before
	}
	return meta.ConfigStatus{Config: maps.Clone(before), Conditions: refusalFor(broken).conditions()}
}

// write stores statuses, by resource name, that differ from those that stand there.
func (r *configResources[T]) write(ctx context.Context, statuses map[string]meta.ConfigStatus) {
	var before []T
	var changed []meta.Object
	for _, name := range slices.Sorted(maps.Keys(statuses)) {
		c := r.objects[name]
		has := c.ConfigStatus()
		status := statuses[name].Stamped(time.Now(), c.Meta().Generation, has.Conditions)
		if maps.Equal(status.Config, has.Config) && status.ObservedGeneration == has.ObservedGeneration &&
			slices.EqualFunc(status.Conditions, has.Conditions, meta.SameCondition) {
			continue
		}
		next := c.Clone().(T)
		*next.ConfigStatus() = status
		before, changed = append(before, c), append(changed, next)
	}
	for i, result := range r.store.UpdateStatusAll(ctx, changed) {
		r.noteWritten(ctx, before[i], result.Object, result.Err)
	}
}

// noteWritten takes the result of writing the status of c.
func (r *configResources[T]) noteWritten(ctx context.Context, c T, stored meta.Object, err error) {
	metadata := c.Meta()
	kind := string(c.ResourceKind())
	switch {
	case err == nil:
		meta.LogReady(r.logger, kind+" "+metadata.Name, c.ConfigStatus().Conditions, stored.(T).ConfigStatus().Conditions)
		r.note(meta.Event{Type: meta.Modified, Object: stored})
	case errors.Is(err, meta.ErrNotFound), errors.Is(err, meta.ErrConflict):
		// Most likely the deletion, or a newer state, is on its way through the watch;
		// not when the file was put back in time.
		r.again = true
	case ctx.Err() == nil:
		r.again = true
		r.logger.Warn("the status of a resource can't be written; trying again", "kind", kind, "resource", metadata.Name, "error", err)
	}
}
