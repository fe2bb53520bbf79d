package admin

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/admin/change"
	"kaas/auth"
	"kaas/codec"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/config"
)

// Configuration of groups (KIP-848, KIP-932, KIP-1071) and of client metrics
// (KIP-714): resources of kinds KafkaGroupConfig and KafkaClientMetrics. A change is
// one create, merge patch or, when nothing is left, delete; the reply waits a moment
// until it is in force.

// namedKind is what differs between the two.
type namedKind struct {
	resourceType kmsg.ConfigResourceType
	kind         meta.Kind
	keys         *config.NamedKeys
	inForce      func(*meta.Image) meta.NamedConfigs
}

var namedKinds = []namedKind{
	{kmsg.ConfigResourceTypeGroupConfig, meta.KindGroupConfig, config.GroupKeys, (*meta.Image).GroupConfigs},
	{kmsg.ConfigResourceTypeClientMetrics, meta.KindClientMetrics, config.ClientMetricsKeys, (*meta.Image).ClientMetrics},
}

func namedKindOf(resourceType kmsg.ConfigResourceType) *namedKind {
	for i := range namedKinds {
		if namedKinds[i].resourceType == resourceType {
			return &namedKinds[i]
		}
	}
	return nil
}

// allowedNamed asks for a group by its name, for client metrics for the cluster, as
// Kafka's AuthHelper and ControllerApis do.
func (a *Admin) allowedNamed(r *codec.Request, op auth.Operation, k *namedKind, name string) *failure {
	if k.kind == meta.KindGroupConfig {
		if !a.allowed(r, op, auth.ResourceGroup, name) {
			return fail(kerr.GroupAuthorizationFailed, "Group authorization failed.")
		}
		return nil
	}
	if !a.allowedCluster(r, op) {
		return fail(kerr.ClusterAuthorizationFailed, "Cluster authorization failed.")
	}
	return nil
}

func (a *Admin) describeNamed(r *codec.Request, k *namedKind, name string) ([]config.Entry, *failure) {
	if failure := a.allowedNamed(r, auth.OperationDescribeConfigs, k, name); failure != nil {
		return nil, failure
	}
	if name == "" {
		return nil, fail(kerr.InvalidRequest, "%s", k.keys.NoName)
	}
	return k.keys.Describe(a.Config, k.inForce(a.Images.Load())[name]), nil
}

func (a *Admin) namedAlteration(r *codec.Request, k *namedKind, x *alteration) (*change.Edit, *failure) {
	if denied := a.allowedNamed(r, auth.OperationAlterConfigs, k, x.name); denied != nil {
		return nil, denied
	}
	if err := a.Backend.Writable(); err != nil {
		return nil, a.asFailure(err)
	}
	if x.name == "" {
		return nil, fail(kerr.InvalidRequest, "%s", k.keys.AlterNoName)
	}
	edit := &change.Edit{Kind: k.kind, Name: x.name}
	edit.Apply = func(before meta.Object) (meta.Object, error) {
		have, want, _, err := x.values(before)
		edit.Keys = rules.ValueChange(have, want)
		switch {
		case err != nil || len(edit.Keys) == 0:
			return before, err
		case len(want) == 0:
			return nil, nil
		case before == nil:
			before = meta.NewKafkaConfig(k.kind, x.name)
		}
		return change.WithValues(before, want, k.keys.Key), nil
	}
	edit.Check = func(c rules.Change, refusal *rules.Refusal) error {
		if refusal != nil {
			return nil
		}
		return a.vetDeadLetterTopic(r, c)
	}
	return edit, nil
}
