package operator

import (
	"context"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"

	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/watch"
	"kaas/obs"
)

// eventMessageBytes is the longest message of an Event.
const eventMessageBytes = 1024

// eventSource watches the resources and reports each change of a Ready condition. It works from
// stored statuses, so it never delays a reconciler and never reports a write that failed. What it
// finds in its first list is not reported, so a restart repeats nothing.
type eventSource struct {
	loops  []*watch.Loop
	locate func(meta.Object) (namespace, name string)
	report func(notice)
	// refused is nil, or watches the resources that the store leaves out. collect counts them too.
	refused *eventSource

	mu sync.Mutex
	// seen is by UID.
	// +checklocks:mu
	seen map[string]readiness
}

// readiness is a Ready condition. status is empty before a resource is reconciled.
type readiness struct {
	kind                    meta.Kind
	status, reason, message string
}

func startEventSource(ctx context.Context, store meta.ResourceStore, locate func(meta.Object) (namespace, name string), report func(notice), logger *slog.Logger) (*eventSource, error) {
	s := &eventSource{locate: locate, report: report, seen: map[string]readiness{}}
	if err := s.newLoop(store, logger.With("component", "events"), requiredKinds()...).Start(ctx); err != nil {
		return s, err
	}
	// Each optional kind may be missing by itself. The store logs that.
	for _, kind := range optionalKinds() {
		s.newLoop(store, obs.Discard(), kind).StartInBackground()
	}
	return s, nil
}

func (s *eventSource) newLoop(store meta.ResourceStore, logger *slog.Logger, watched ...meta.Kind) *watch.Loop {
	first := true
	loop := watch.New(watch.Options{
		Store: store, Kinds: watched, Apply: s.apply, MaxBatch: limits.ResourceBatch,
		Logger: logger, MinBackoff: operatorRetry, MaxBackoff: operatorMaxRetry,
		Sync: func(_ context.Context, objects []meta.Object) {
			s.sync(watched, objects, first)
			first = false
		},
	})
	s.loops = append(s.loops, loop)
	return loop
}

func (s *eventSource) stop() {
	for _, loop := range s.loops {
		loop.Stop()
	}
}

// sync replaces what is known of the listed kinds.
func (s *eventSource) sync(listed []meta.Kind, objects []meta.Object, first bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	before := maps.Clone(s.seen)
	maps.DeleteFunc(s.seen, func(_ string, r readiness) bool { return slices.Contains(listed, r.kind) })
	for _, object := range objects {
		uid := object.Meta().UID
		s.seen[uid] = readinessOf(object)
		if !first {
			s.compare(object, before[uid], s.seen[uid])
		}
	}
}

func (s *eventSource) apply(_ context.Context, events iter.Seq[meta.Event]) {
	for event := range events {
		if event.Object != nil {
			s.note(event)
		}
	}
}

func (s *eventSource) note(event meta.Event) {
	s.mu.Lock()
	defer s.mu.Unlock()
	uid := event.Object.Meta().UID
	if event.Type == meta.Deleted {
		delete(s.seen, uid)
		return
	}
	now := readinessOf(event.Object)
	s.compare(event.Object, s.seen[uid], now)
	s.seen[uid] = now
}

func (s *eventSource) compare(object meta.Object, before, now readiness) {
	if now == before || now.status == "" {
		return
	}
	namespace, name := s.locate(object)
	n := notice{
		kind: now.kind, namespace: namespace, name: name, uid: object.Meta().UID,
		eventType: eventWarning, reason: now.reason, message: now.message,
	}
	if now.status == "True" {
		n.eventType, n.reason, n.message = eventNormal, meta.ConditionReady, strings.TrimSpace("The spec is in effect. "+now.message)
	}
	if len(n.message) > eventMessageBytes {
		n.message = strings.ToValidUTF8(n.message[:eventMessageBytes], "")
	}
	s.report(n)
}

func readinessOf(object meta.Object) readiness {
	r := readiness{kind: object.ResourceKind()}
	if ready := meta.ReadyCondition(object); ready != nil {
		r.status, r.reason, r.message = ready.Status, ready.Reason, ready.Message
	}
	return r
}

func (s *eventSource) count(counts map[readiness]int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.seen {
		if r.status != "True" && r.status != "False" {
			r.status = "Unknown"
		}
		counts[readiness{kind: r.kind, status: r.status}]++
	}
}

// collect reports kaas_resources.
func (s *eventSource) collect(add obs.Add) {
	counts := make(map[readiness]int)
	s.count(counts)
	if s.refused != nil {
		s.refused.count(counts)
	}
	for _, kind := range meta.AllKinds() {
		for _, status := range []string{"True", "False", "Unknown"} {
			add("kaas_resources", float64(counts[readiness{kind: kind, status: status}]), string(kind), status)
		}
	}
}
