package policy

import (
	"context"
	"maps"
	"slices"

	"cel.dev/cel-go/common/types"

	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/config"
)

// Set has a broker's policy of each Kind. A nil one lets everything pass.
type Set [DeleteTopic + 1]*Policy

// CompileAll compiles the policies of a configuration. The errors are in the order of the kinds.
func CompileAll(broker *config.Broker) (set Set, errs []error) {
	for kind, expression := range []string{broker.CreateTopicPolicy, broker.AlterConfigPolicy, broker.DeleteTopicPolicy} {
		var err error
		if set[kind], err = Compile(Kind(kind), expression); err != nil {
			errs = append(errs, err)
		}
	}
	return set, errs
}

// Question is a change that the rules have accepted, and what a policy may know of its request.
type Question struct {
	rules.Change
	rules.Accepted
	// Principal and Host are empty if no client asks. With AnyCaller they are not known yet.
	Principal, Host string
	AnyCaller       bool
	ValidateOnly    bool
	// Replicas is the replication factor of a new topic whose spec has none.
	Replicas int32
	// Keys are those that a request sets, also to the value that they have, or removes (nil).
	// alter.config.policy is not asked about a request without Keys.
	Keys map[string]*string
}

// NeedsCaller is the denial for Question.AnyCaller if the verdict depends on principal or host.
const NeedsCaller = "the verdict depends on who asks"

// Ask returns the first denial and the kind of its policy. The denial is "" if the change may pass.
func (s *Set) Ask(ctx context.Context, q Question) (denial string, by Kind) {
	if *s == (Set{}) {
		return "", 0
	}
	for _, step := range q.Steps() {
		asked := q
		asked.Change = step
		switch {
		case step.Before == nil && step.Trashed == nil:
			asked.HadConfig = nil
		case step.After == nil:
			asked.Config = nil
		}
		for _, kind := range []Kind{AlterConfig, CreateTopic, DeleteTopic} {
			if s[kind] == nil {
				continue
			}
			if variables := asked.variables(kind); variables != nil {
				if denial := s[kind].Check(ctx, variables); denial != "" {
					return denial, kind
				}
			}
		}
	}
	return "", 0
}

// variables returns nil if the policy of this kind is not about the change.
func (q *Question) variables(kind Kind) (variables map[string]any) {
	// A policy reads the labels that protect a resource, so the change must not bring its own.
	labelled := q.Before
	topic := rules.As[*meta.KafkaTopic](q.Object())
	switch {
	case kind == CreateTopic && q.CreatesTopic():
		replicas := q.Replicas
		if given := topic.Spec.Replicas; given != nil && *given > 0 {
			replicas = *given
		}
		labelled = topic
		variables = map[string]any{
			"topic": topic.KafkaName(), "partitions": int64(q.Partitions), "replicationFactor": int64(replicas),
			"configs": orEmpty(q.Config),
		}
	case kind == DeleteTopic && q.AddedPartitions < 0:
		variables = map[string]any{
			"topic": topic.ClaimedName(), "partitions": int64(-q.AddedPartitions), "internal": topic.Internal(),
			"configs": orEmpty(q.HadConfig),
		}
	case kind == AlterConfig && q.Trashed != nil:
		labelled, variables = q.Trashed, q.alteration()
	case kind == AlterConfig && !q.CreatesTopic() && (topic == nil || q.After != nil):
		variables = q.alteration()
	}
	if variables == nil {
		return nil
	}
	metadata := &meta.ObjectMeta{}
	if labelled != nil {
		metadata = labelled.Meta()
	}
	variables["labels"], variables["annotations"] = orEmpty(metadata.Labels), orEmpty(metadata.Annotations)
	variables["principal"], variables["host"], variables["validateOnly"] = q.Principal, q.Host, q.ValidateOnly
	if q.AnyCaller {
		variables["principal"], variables["host"] = types.NewUnknown(0, nil), types.NewUnknown(0, nil)
	}
	return variables
}

var resourceTypes = map[meta.Kind]string{
	meta.KindTopic: "topic", meta.KindBrokerConfig: "broker",
	meta.KindGroupConfig: "group", meta.KindClientMetrics: "client_metrics",
}

func (q *Question) alteration() map[string]any {
	resourceType, name := resourceTypes[q.Object().ResourceKind()], meta.ClaimedName(q.Object())
	keys := q.Keys
	if q.Source != rules.Request && !q.Unchanged() && !maps.Equal(q.HadConfig, q.Config) {
		keys = rules.ValueChange(q.HadConfig, q.Config)
	}
	if resourceType == "" || keys == nil {
		return nil
	}
	configs, removed := map[string]string{}, []string{}
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		if value := keys[key]; value != nil {
			configs[key] = *value
		} else {
			removed = append(removed, key)
		}
	}
	variables := map[string]any{
		"resourceType": resourceType, "name": name, "topic": "", "broker": "",
		"configs": configs, "removed": removed, "effective": orEmpty(q.Config),
	}
	if resourceType == "topic" || resourceType == "broker" {
		variables[resourceType] = name
	}
	return variables
}

func orEmpty(m map[string]string) map[string]string {
	if m == nil {
		return map[string]string{}
	}
	return m
}
