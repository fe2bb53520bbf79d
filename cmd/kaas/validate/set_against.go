package validate

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"kaas/admin/policy"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/registry/check"
)

// CheckAgainst adds what a broker would refuse that has the old set in force. It makes no connection.
// What is absent from the set counts as deleted.
// Where errors of the old set leave in doubt what is in force, a refusal is only a warning.
func (s *Set) CheckAgainst(ctx context.Context, old *Set) error {
	var policies policy.Set
	if s.Config != nil {
		policies, _ = policy.CompileAll(s.Config) // ReadSet has reported the errors
	}
	oldResources, resources := old.topicsAndConfigs(), s.topicsAndConfigs()
	inForce, refused := make([]meta.Object, len(oldResources)), map[meta.Object]bool{}
	for i, v := range decideAll(cmp.Or(old.Config, s.Config), oldResources) {
		inForce[i] = withStatus(oldResources[i].object, v)
		refused[inForce[i]] = v.refusal != nil
	}
	earlier, stays := matchEarlier(resources, inForce), map[meta.Object]bool{}
	for _, r := range resources {
		before, severity := earlier[nameOf(r.object)], severityError
		if stays[before] = true; refused[before] || before == nil && len(old.unread) > 0 {
			severity = severityWarning
		}
		if !s.checker.refused[r.place()] {
			s.checkChange(ctx, &policies, r, rules.Change{Before: before, After: r.object}, severity)
		}
	}
	for i, before := range inForce {
		// With errors, its manifest may be in a file that was not read.
		if !stays[before] && len(s.unread) == 0 && rules.PruneMark(before) == "" {
			s.checkChange(ctx, &policies, oldResources[i], rules.Change{Before: before}, severityError)
		}
	}
	return s.checkSchemasAgainst(ctx, old)
}

// withStatus returns a copy of a topic or a configuration with what would be in force of it.
func withStatus(object meta.Object, v verdict) meta.Object {
	object = object.Clone()
	switch o := object.(type) {
	case *meta.KafkaTopic:
		if v.refusal == nil {
			o.Status = meta.KafkaTopicStatus{
				TopicID: meta.NewUUID(), TopicName: o.KafkaName(), PartitionCount: v.Partitions, Config: v.Config,
			}
		}
	case rules.ConfigResource:
		o.ConfigStatus().Config = v.Config
	}
	return object
}

// checkChange asks the rules and the policies as a broker would. severity is that of a denial.
func (s *Set) checkChange(ctx context.Context, policies *policy.Set, r resource, change rules.Change, severity string) {
	add := func(severity, message string) {
		s.checker.add(r.file, r.firstLine(), severity, nameOf(r.object)+": "+message)
	}
	accepted, refusal := rules.Decide(rules.Facts{Config: s.Config}, change)
	switch {
	case refusal == nil:
	case refusal.Rule == rules.Unmanaged || r.object.ResourceKind() != meta.KindTopic:
		return // the topic is meant to stay, or ReadSet has warned of it
	case change.After == nil:
		add(severity, "it cannot be deleted, because "+refusal.Error())
		return
	default:
		s.checker.addRefusal(r, refusal)
		return
	}
	question := policy.Question{Change: change, Accepted: accepted, AnyCaller: true}
	if s.Config != nil {
		question.Replicas = s.Config.DefaultReplicationFactor
	}
	switch denial, by := policies.Ask(ctx, question); denial {
	case "":
	case policy.NeedsCaller:
		add(severityWarning, by.Key()+" depends on who applies this change, so only a broker can decide")
	default:
		add(severity, fmt.Sprintf("%s (%s)", denial, by.Key()))
	}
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
