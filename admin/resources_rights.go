package admin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/codec"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/registry"
	"kaas/registry/manifests"
)

// A manifest needs the rights of the Kafka requests that would show or make its change.

// right is an operation on a resource of the ACLs.
type right struct {
	operation auth.Operation
	resource  auth.ResourceType
	name      string
}

func clusterRight(operation auth.Operation) right {
	return right{operation, auth.ResourceCluster, auth.ClusterName}
}

func topicRight(operation auth.Operation, topic string) right {
	return right{operation, auth.ResourceTopic, topic}
}

func subjectRight(operation auth.Operation, subject string) right {
	resource, name := registry.ResourceOf(subject)
	return right{operation, resource, name}
}

// rightsToSee are those of the Kafka requests that show what the resource says.
func rightsToSee(object meta.Object) []right {
	switch o := object.(type) {
	case *meta.KafkaTopic:
		return []right{topicRight(auth.OperationDescribe, o.ClaimedName()), topicRight(auth.OperationDescribeConfigs, o.ClaimedName())}
	case *meta.KafkaUser, *meta.Secret:
		return []right{clusterRight(auth.OperationDescribe)}
	case *meta.KafkaSchema:
		return []right{subjectRight(auth.OperationDescribe, o.KafkaName())}
	case *meta.KafkaConfig:
		if o.Kind == meta.KindGroupConfig {
			return []right{{auth.OperationDescribeConfigs, auth.ResourceGroup, o.KafkaName()}}
		}
	}
	return []right{clusterRight(auth.OperationDescribeConfigs)}
}

func (a *Admin) maySee(r *codec.Request, object meta.Object) bool {
	return !slices.ContainsFunc(rightsToSee(object), func(needed right) bool {
		return !a.visible(r, needed.operation, needed.resource, needed.name)
	})
}

// require names the first right that the caller lacks.
func (w *manifestCall) require(rights ...right) *failure {
	for _, needed := range rights {
		if w.allowed(w.request, needed.operation, needed.resource, needed.name) {
			continue
		}
		code, what := kerr.ClusterAuthorizationFailed, "the cluster"
		switch needed.resource {
		case auth.ResourceTopic:
			code, what = kerr.TopicAuthorizationFailed, fmt.Sprintf("the topic %.300q", needed.name)
		case auth.ResourceGroup:
			code, what = kerr.GroupAuthorizationFailed, fmt.Sprintf("the group %.300q", needed.name)
		}
		return fail(code, "%s needs an ACL that allows %s on %s", w.request.Session.Principal, needed.operation, what)
	}
	return nil
}

// authorize checks the rights for a change. A manifest that changes nothing needs none to write.
func (w *manifestCall) authorize(c rules.Change) error {
	for _, step := range c.Steps() {
		if refusal := w.require(w.rightsToWrite(step)...); refusal != nil {
			return refusal
		}
		if step.After == nil && auth.UserPrefix+step.Before.KafkaName() == w.request.Session.Principal &&
			step.Before.ResourceKind() == meta.KindUser {
			return fail(kerr.PolicyViolation, "this is the caller's own user, and no later apply could log in; remove it as another user")
		}
	}
	if !w.changesPolicyInputs(c) {
		return nil
	}
	refusal := w.require(clusterRight(auth.OperationAlter))
	if refusal != nil {
		refusal.message += ", because a policy reads the labels or annotations that would change"
	}
	return refusal.orNil()
}

// changesPolicyInputs reports a change of the labels or annotations that a policy reads. No Kafka
// request changes them, so an operator may rely on them to protect a resource.
func (w *manifestCall) changesPolicyInputs(c rules.Change) bool {
	last, kind := c.Before, c.Object().ResourceKind()
	if c.Trashed != nil {
		last = c.Trashed
	}
	if last == nil || c.After == nil || kind == meta.KindUser || kind == meta.KindSchema || kind == meta.KindQuota {
		return false
	}
	policies, facts := w.Config.AlterConfigPolicy+" "+w.Config.DeleteTopicPolicy, w.writer.Facts()
	labels, annotations := facts.ChangedMetadata(last.Meta(), c.After.Meta())
	return labels && strings.Contains(policies, "labels") || annotations && strings.Contains(policies, "annotations")
}

func (w *manifestCall) rightsToWrite(c rules.Change) []right {
	alterCluster, configureCluster := clusterRight(auth.OperationAlter), clusterRight(auth.OperationAlterConfigs)
	// A manifest with a password needs the right in any case, or Unchanged would confirm a guess.
	switch o := c.Object().(type) {
	case *meta.Secret:
		if o.Metadata.Name == w.Config.PasswordSecretName() {
			return []right{alterCluster, configureCluster}
		}
		return []right{alterCluster}
	case *meta.KafkaBrokerConfig:
		if slices.ContainsFunc(slices.Collect(maps.Keys(o.Spec.Config)), rules.IsSensitive) {
			return []right{configureCluster}
		}
	}
	if c.Unchanged() {
		return nil
	}
	switch kind := c.Object().ResourceKind(); kind {
	case meta.KindTopic:
		return w.topicRights(c)
	case meta.KindUser:
		return userRights(rules.As[*meta.KafkaUser](c.Before), rules.As[*meta.KafkaUser](c.After))
	case meta.KindSchema:
		return schemaRights(rules.As[*meta.KafkaSchema](c.Before), rules.As[*meta.KafkaSchema](c.After))
	case meta.KindGroupConfig:
		return []right{{auth.OperationAlterConfigs, auth.ResourceGroup, c.Object().KafkaName()}}
	case meta.KindBrokerConfig, meta.KindClientMetrics, meta.KindQuota:
		return []right{configureCluster}
	default:
		panic("BUG: no rights for the kind " + kind)
	}
}

// topicRights also compares with the status, because an edit that repairs a refused spec puts all of
// that spec in force.
func (w *manifestCall) topicRights(c rules.Change) (needed []right) {
	before, after := rules.As[*meta.KafkaTopic](c.Before), rules.As[*meta.KafkaTopic](c.After)
	name := meta.ClaimedName(cmp.Or(c.Before, c.After))
	if after == nil {
		return []right{topicRight(auth.OperationDelete, name)}
	}
	var volumes []string
	if before != nil {
		volumes = before.Spec.Storage.Volumes
	}
	if w.Backend.InKubernetes() && !slices.Equal(volumes, after.Spec.Storage.Volumes) { // as for AlterReplicaLogDirs
		needed = append(needed, clusterRight(auth.OperationAlter))
	}
	configures := before != nil
	switch {
	case c.CreatesTopic():
		if !w.visible(w.request, auth.OperationCreate, auth.ResourceCluster, auth.ClusterName) {
			needed = append(needed, topicRight(auth.OperationCreate, after.KafkaName()))
		}
		if c.Trashed != nil { // another retention may delete the records that come back
			needed = append(needed, rightsToSee(c.Trashed)...)
			configures = !maps.Equal(c.Trashed.Status.Config, rules.ValuesOf(after))
		}
	case after.Spec.Partitions != nil && *after.Spec.Partitions > before.Status.PartitionCount:
		needed = append(needed, topicRight(auth.OperationAlter, name))
		rest := *after
		rest.Spec.Partitions = before.Spec.Partitions
		configures = !rules.SameContent(before, &rest) || !maps.Equal(before.Status.Config, rules.ValuesOf(after))
	}
	if configures {
		needed = append(needed, topicRight(auth.OperationAlterConfigs, name))
	}
	return needed
}

// userRights judges quotas apart from the rest, as their requests are.
func userRights(before, after *meta.KafkaUser) (needed []right) {
	split := func(user *meta.KafkaUser) (quotas []any, rest meta.Object) {
		if user == nil {
			return []any{nil, ""}, nil
		}
		other := user.Clone().(*meta.KafkaUser)
		other.Spec.Quotas = nil
		delete(other.Metadata.Annotations, meta.QuotaOverrideAnnotation)
		override, overridden := user.Metadata.Annotations[meta.QuotaOverrideAnnotation]
		if overridden { // an empty one lifts the quotas of the spec
			override += ","
		}
		return []any{user.Spec.Quotas, override}, other
	}
	hadQuotas, had := split(before)
	getsQuotas, gets := split(after)
	refused := false // an edit that repairs a refused spec puts all of it in force
	if before != nil {
		_, err := auth.ParseUser(before)
		refused = err != nil
	}
	if refused || !rules.SameContent(had, gets) {
		needed = append(needed, clusterRight(auth.OperationAlter))
	}
	if refused && len(before.Spec.Quotas) > 0 || !rules.SameContent(hadQuotas, getsQuotas) {
		needed = append(needed, clusterRight(auth.OperationAlterConfigs))
	}
	return needed
}

// schemaRights are those of the registry's API, because the resource is registered without a caller.
func schemaRights(before, after *meta.KafkaSchema) []right {
	subject := cmp.Or(after, before).KafkaName()
	var had, gets meta.KafkaSchemaSpec
	if before != nil {
		had = before.Spec
	}
	if after != nil {
		gets = after.Spec
	}
	needed := []right{subjectRight(auth.OperationWrite, subject)}
	// The level of a refused spec is not in force yet, and comes with the edit that repairs it.
	ready := before != nil && meta.ReadyCondition(before) != nil && meta.ReadyCondition(before).Status == "True"
	if had.Compatibility != gets.Compatibility || had.CompatibilityPolicy != gets.CompatibilityPolicy ||
		!ready && gets.Compatibility+gets.CompatibilityPolicy != "" {
		needed = append(needed, subjectRight(auth.OperationAlterConfigs, subject))
	}
	for _, reference := range gets.References {
		needed = append(needed, subjectRight(auth.OperationDescribe, reference.Subject))
	}
	return needed
}

// checkFollowers refuses a new version that schemas would follow which the caller's plan cannot judge.
func (w *manifestCall) checkFollowers(ctx context.Context, before, after *meta.KafkaSchema) error {
	if before != nil && before.Spec.Schema == after.Spec.Schema && slices.Equal(before.Spec.References, after.Spec.References) {
		return nil
	}
	if w.schemas == nil {
		objects, err := w.writer.List(ctx, meta.KindSchema)
		if err != nil {
			return err
		}
		w.schemas = make([]*meta.KafkaSchema, 0, len(objects))
		for _, object := range objects {
			w.schemas = append(w.schemas, object.(*meta.KafkaSchema))
		}
	}
	for _, follower := range manifests.Followers(w.schemas, after.KafkaName()) {
		if !w.maySee(w.request, follower) {
			return fail(kerr.TopicAuthorizationFailed, "schemas that %s may not describe import this one, so the plan cannot "+
				"check them; it needs Describe on their subjects' topics", w.request.Session.Principal)
		}
	}
	return nil
}
