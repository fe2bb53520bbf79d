package apistore

import (
	"context"
	"errors"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"time"

	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/watch"
	"kaas/obs"
)

// A resource that kubernetes.namespace.prefixes refuses does not exist for a Store, so nothing that
// reads one can be misled by it. This file has a second store of just those, to write their status.

// Refused returns a store of the resources that s leaves out for their names, or nil if no namespace is
// confined. The caller closes it.
func (s *Store) Refused() *Store {
	if s.scope.rule == nil {
		return nil
	}
	refused := &Store{api: s.api, config: s.config, logger: obs.Discard(), scope: s.scope} // s logs the same
	refused.scope.onlyRefused = true
	refused.init()
	return refused
}

// ReportRefusals keeps the resources of a kind in a Refused store at Ready=False, whenever inCharge is
// true. The rest of their status stays, so a topic has its id when its prefix is back.
func (s *Store) ReportRefusals(kind meta.Kind, inCharge func() bool, logger *slog.Logger) (stop func()) {
	r := &refusalReporter{store: s, inCharge: inCharge, logger: logger}
	loop := watch.New(watch.Options{
		Store: s, Kinds: []meta.Kind{kind}, Logger: s.logger, MinBackoff: limits.ReconcileRetry,
		Sync: r.sync, Apply: r.apply,
		BeforeWait: func(context.Context) {
			if len(r.pending) > 0 {
				// The pause keeps two writers that disagree during a rollout from a busy loop.
				r.task.Schedule(limits.ReconcileRetry)
			}
		},
	})
	r.task = loop.NewTask(r.write)
	loop.StartInBackground()
	return loop.Stop
}

// ReportRefusedSchemas is ReportRefusals for a broker, whose store s is.
func (s *Store) ReportRefusedSchemas(inCharge func() bool) (stop func()) {
	refused := s.Refused()
	if refused == nil {
		return func() {}
	}
	stopLoop := refused.ReportRefusals(meta.KindSchema, inCharge, s.logger)
	return func() {
		stopLoop()
		_ = refused.Close() // always nil
	}
}

// refusalReporter belongs to the goroutine of its loop.
type refusalReporter struct {
	store    *Store
	inCharge func() bool
	logger   *slog.Logger
	task     *watch.Task
	// pending has, by name, the resources with the status that they are to get.
	pending map[string]meta.Object
	failing bool
}

func (r *refusalReporter) sync(_ context.Context, objects []meta.Object) {
	r.pending = map[string]meta.Object{}
	for _, object := range objects {
		r.note(object)
	}
}

func (r *refusalReporter) apply(_ context.Context, events iter.Seq[meta.Event]) {
	for event := range events {
		if event.Object == nil {
			continue
		}
		delete(r.pending, event.Object.Meta().Name)
		if event.Type != meta.Deleted {
			r.note(event.Object)
		}
	}
}

func (r *refusalReporter) note(object meta.Object) {
	parts, generation := meta.PartsOf(object), object.Meta().Generation
	ready := meta.Condition{
		Type: meta.ConditionReady, Status: "False", Reason: meta.ReasonOutsidePrefixes, Message: r.store.scope.rule.Check(object).Error(),
	}
	conditions := meta.StampConditions(time.Now(), generation, *parts.Conditions, []meta.Condition{ready})
	if *parts.ObservedGeneration != generation || !slices.EqualFunc(conditions, *parts.Conditions, meta.SameCondition) {
		*parts.Conditions, *parts.ObservedGeneration = conditions, generation
		r.pending[object.Meta().Name] = object
	}
}

func (r *refusalReporter) write(ctx context.Context) {
	if !r.inCharge() {
		return
	}
	objects := slices.Collect(maps.Values(r.pending))
	var failure error
	for i, result := range r.store.UpdateStatusAll(ctx, objects) {
		name := objects[i].Meta().Name
		switch {
		case result.Err == nil:
			r.logger.Warn("a resource is refused and has no effect", "resource", string(objects[i].ResourceKind())+" "+name,
				"reason", meta.ReasonOutsidePrefixes, "message", meta.ReadyCondition(objects[i]).Message)
		case errors.Is(result.Err, meta.ErrConflict), errors.Is(result.Err, meta.ErrNotFound):
			// A newer version, or the deletion, is on its way through the watch.
		default:
			failure = result.Err
			continue
		}
		delete(r.pending, name)
	}
	if failure != nil && !r.failing && ctx.Err() == nil {
		r.logger.Warn("cannot write the status of a refused resource; retrying", "error", failure)
	}
	r.failing = failure != nil
}

// rehomed returns what to create for a topic that comes back from the trash or a backup. If its
// namespace has lost the name since, that is a resource of the cluster's own namespace.
func (s scope) rehomed(object meta.Object) meta.Object {
	topic, ok := object.(*meta.KafkaTopic)
	if !ok {
		return object
	}
	_, name := s.split(topic.Metadata.Name)
	topic = topic.Copy()
	pinKafkaName(topic, name)
	if s.rule.Check(topic) == nil {
		return object
	}
	topic.Metadata.Name, topic.Metadata.Namespace = meta.TopicResourceName(topic.KafkaName()), ""
	return topic
}
