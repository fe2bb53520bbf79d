package kube

import (
	"context"
	"slices"
	"testing"

	"kaas/meta"
)

// notedSteps has the name of each noted resource, and | for each reconcile.
type notedSteps string

func (s *notedSteps) forget() {}

func (s *notedSteps) note(event meta.Event) { *s += notedSteps(event.Object.Meta().Name) }

func (s *notedSteps) reconcile(context.Context) bool {
	*s += "|"
	return false
}

func TestFollowerReconcilesOnceUnlessAnEditDependsOnIt(t *testing.T) {
	t.Parallel()
	event := func(what meta.EventType, name string) meta.Event {
		return meta.Event{Type: what, Object: meta.NewKafkaConfig(meta.KindGroupConfig, name)}
	}
	var steps notedSteps
	(&follower{whole: &steps}).apply(t.Context(), slices.Values([]meta.Event{
		event(meta.Added, "a"), event(meta.Added, "b"), event(meta.Modified, "c"),
		event(meta.Modified, "a"), event(meta.Modified, "b"), event(meta.Deleted, "d"),
		event(meta.Modified, "c"),
	}))
	if steps != "abc|abd|c|" {
		t.Errorf("the steps are %s", steps)
	}
}
