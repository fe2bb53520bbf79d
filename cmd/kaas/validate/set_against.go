package validate

import (
	"cmp"
	"context"
	"slices"

	"kaas/meta"
	"kaas/registry/check"
)

// transition is what becomes of a topic or a configuration. before and after have their status.
// One of them is nil for a creation or a deletion, and the resource of a deletion is the old one.
type transition struct {
	resource
	before, after meta.Object
}

// CheckAgainst adds what a broker would refuse that has the old set in force. It makes no connection.
// What is absent from the set counts as deleted.
// Where errors of the old set leave in doubt what is in force, a refusal is only a warning.
func (s *Set) CheckAgainst(ctx context.Context, old *Set) error {
	transitions, err := s.transitionsFrom(ctx, old)
	if err != nil {
		return err
	}
	policies := newPolicies(s)
	for _, t := range transitions {
		switch {
		case t.after == nil && len(s.unread) > 0: // its manifest may be in a file that was not read
		case t.after != nil && s.checker.refused[t.place()]:
		case t.after != nil && !isReady(t.after):
			if t.after.ResourceKind() == meta.KindTopic { // only topics have rules for changes
				s.checker.addVerdict(t.resource, t.after)
			}
		case t.before == nil && len(old.unread) > 0, t.before != nil && !isReady(t.before):
			policies.check(ctx, t, severityWarning)
		default:
			policies.check(ctx, t, severityError)
		}
	}
	return s.checkSchemasAgainst(ctx, old)
}

func isReady(object meta.Object) bool { return meta.ReadyCondition(object).Status == "True" }

func (s *Set) transitionsFrom(ctx context.Context, old *Set) ([]transition, error) {
	oldResources, resources := old.topicsAndConfigs(), s.topicsAndConfigs()
	inForce, err := reconcile(ctx, cmp.Or(old.Config, s.Config), oldResources, nil)
	if err != nil {
		return nil, err
	}
	earlier := matchEarlier(resources, inForce)
	reconciled, err := reconcile(ctx, s.Config, resources, earlier)
	if err != nil {
		return nil, err
	}
	var transitions []transition
	stays := map[meta.Object]bool{}
	for i, r := range resources {
		before := earlier[nameOf(r.object)]
		stays[before] = true
		transitions = append(transitions, transition{r, before, reconciled[i]})
	}
	for i, before := range inForce {
		if !stays[before] {
			transitions = append(transitions, transition{oldResources[i], before, nil})
		}
	}
	return transitions, nil
}

func (s *Set) topicsAndConfigs() []resource {
	kinds := []meta.Kind{meta.KindTopic, meta.KindBrokerConfig, meta.KindGroupConfig, meta.KindClientMetrics}
	return slices.DeleteFunc(slices.Clone(s.checker.resources), func(r resource) bool {
		return !slices.Contains(kinds, r.object.ResourceKind())
	})
}

// matchEarlier finds the old object of each resource. A topic whose manifest has only another
// metadata.name is still the same topic.
func matchEarlier(resources []resource, inForce []meta.Object) map[string]meta.Object {
	names := map[string]bool{}
	for _, r := range resources {
		names[nameOf(r.object)] = true
	}
	earlier, renamed := map[string]meta.Object{}, map[string]meta.Object{}
	for _, object := range inForce {
		if names[nameOf(object)] {
			earlier[nameOf(object)] = object
		} else if topic, ok := object.(*meta.KafkaTopic); ok && topic.Status.TopicName != "" {
			renamed[topic.Status.TopicName] = topic
		}
	}
	for _, r := range resources {
		if topic, ok := r.object.(*meta.KafkaTopic); ok && earlier[nameOf(topic)] == nil {
			earlier[nameOf(topic)] = renamed[topic.KafkaName()]
			delete(renamed, topic.KafkaName())
		}
	}
	return earlier
}

func (s *Set) checkSchemasAgainst(ctx context.Context, old *Set) error {
	schemas, oldSchemas := s.schemas(), old.schemas()
	schemas.undecided, oldSchemas.Findings = severityWarning, old.unread
	if err := schemas.compareWith(ctx, oldSchemas, check.Backward, check.Strict); err != nil {
		return err
	}
	s.addSchemaFindings(schemas)
	return nil
}
