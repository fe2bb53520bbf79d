package validate

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"strconv"

	"kaas/admin/policy"
	"kaas/meta"
)

// policies asks the policies of a set's server.properties as a broker would.
type policies struct {
	set      *Set
	compiled map[policy.Kind]*policy.Policy
}

func newPolicies(s *Set) policies {
	p := policies{s, map[policy.Kind]*policy.Policy{}}
	if s.Config != nil {
		for kind, expression := range policyExpressions(s.Config) {
			p.compiled[kind], _ = policy.Compile(kind, expression) // ReadSet has reported the error
		}
	}
	return p
}

func (p policies) check(ctx context.Context, t transition, severity string) {
	if p.set.Config == nil {
		return
	}
	add := func(severity, message string) {
		p.set.checker.add(t.file, t.firstLine(), severity, nameOf(t.object)+": "+message)
	}
	kind, variables := p.request(t)
	if variables == nil {
		return
	}
	if kind == policy.DeleteTopic && !p.set.Config.DeleteTopicEnable {
		add(severity, "it cannot be deleted, because delete.topic.enable is false")
		return
	}
	metadata := t.object.Meta()
	variables["labels"], variables["annotations"], variables["validateOnly"] = metadata.Labels, metadata.Annotations, false
	switch denial := p.compiled[kind].CheckAnyCaller(ctx, variables); denial {
	case "":
	case policy.NeedsCaller:
		add(severityWarning, kind.Key()+" depends on who applies this change, so only a broker can decide")
	default:
		add(severity, fmt.Sprintf("%s (%s)", denial, kind.Key()))
	}
}

// request returns nil variables for a transition that no policy is asked about.
func (p policies) request(t transition) (policy.Kind, map[string]any) {
	have, want := configInForce(t.before), configInForce(t.after)
	var resourceType, name string
	switch object := cmp.Or(t.after, t.before).(type) {
	case *meta.KafkaTopic:
		before, _ := t.before.(*meta.KafkaTopic)
		status := object.Status
		existed := before != nil && before.Status.PartitionCount > 0
		switch {
		case t.after == nil && (!existed || object.Unmanaged()):
			return policy.DeleteTopic, nil
		case t.after == nil:
			return policy.DeleteTopic, policy.Deletion(status.TopicName, int(status.PartitionCount), object.Internal(), have)
		case !existed:
			replication := cmp.Or(object.Spec.Replicas, &p.set.Config.DefaultReplicationFactor)
			return policy.CreateTopic, policy.Creation(status.TopicName, status.PartitionCount, *replication, want)
		}
		resourceType, name = "topic", status.TopicName
	case *meta.KafkaBrokerConfig:
		resourceType = "broker"
		if id := object.Spec.BrokerID; id != nil {
			name = strconv.Itoa(int(*id))
		}
	case *meta.KafkaConfig:
		resourceType, name = "group", object.KafkaName()
		if object.Kind == meta.KindClientMetrics {
			resourceType = "client_metrics"
		}
	}
	if maps.Equal(have, want) {
		return policy.AlterConfig, nil
	}
	return policy.AlterConfig, policy.Alteration(resourceType, name, policy.ValueChange(have, want), want)
}

func configInForce(object meta.Object) map[string]string {
	switch object := object.(type) {
	case *meta.KafkaTopic:
		return object.Status.Config
	case *meta.KafkaBrokerConfig:
		return object.Status.Config
	case *meta.KafkaConfig:
		return object.Status.Config
	}
	return nil
}
