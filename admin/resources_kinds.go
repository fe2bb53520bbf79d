package admin

import (
	"cmp"
	"errors"
	"maps"
	"path"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/auth/quota"
	"kaas/internal/limits"
	"kaas/kube"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/registry"
	"kaas/registry/manifests"
)

// judgeContent makes the checks of any kind but topics. One of before and after may be nil. A
// manifest that changes nothing needs no right to write, but must still be valid.
func (w *resourceWriter) judgeContent(before, after meta.Object) *failure {
	changed := before == nil || after == nil || !sameContent(before, after)
	switch o := cmp.Or(after, before).(type) {
	case *meta.KafkaUser:
		return w.judgeUser(as[*meta.KafkaUser](before), as[*meta.KafkaUser](after))
	case *meta.Secret:
		return w.judgeSecret(o, after != nil)
	case *meta.KafkaSchema:
		return w.judgeSchema(as[*meta.KafkaSchema](before), as[*meta.KafkaSchema](after), changed)
	case *meta.KafkaBrokerConfig:
		return w.judgeBrokerConfig(o, before, after, changed)
	case *meta.KafkaConfig:
		return w.judgeNamedConfig(o, before, after, changed)
	}
	return fail(kerr.InvalidRequest, "this kind cannot be applied") // a new kind must say which rights it needs
}

// as returns nil for a nil object.
func as[T meta.Object](object meta.Object) T {
	typed, _ := object.(T)
	return typed
}

// valuesOf returns spec.config under dotted keys. It is empty for nil, and for a spec that cannot be read.
func valuesOf(object meta.Object) (values map[string]string) {
	switch o := object.(type) {
	case *meta.KafkaTopic:
		values, _ = o.ConfigOverrides()
	case configResource:
		values, _ = o.ConfigValues()
	}
	return values
}

type configResource interface {
	ConfigValues() (map[string]string, error)
	ConfigStatus() *meta.ConfigStatus
}

// configEdit returns the values that are in force and those that shall be, and the metadata that a
// policy sees.
func configEdit(before, after meta.Object) (have, want map[string]string, _ *meta.ObjectMeta, _ *failure) {
	metadata := &meta.ObjectMeta{}
	if before != nil {
		have, metadata = before.(configResource).ConfigStatus().Config, before.Meta()
	}
	if after != nil {
		var err error
		if want, err = after.(configResource).ConfigValues(); err != nil {
			return nil, nil, nil, fail(kerr.InvalidConfig, "%s", err)
		}
	}
	return have, want, metadata, nil
}

func (w *resourceWriter) judgeBrokerConfig(resource *meta.KafkaBrokerConfig, before, after meta.Object, changed bool) *failure {
	// Otherwise Unchanged would tell of the keys that a list leaves out.
	if changed || slices.ContainsFunc(slices.Collect(maps.Keys(resource.Spec.Config)), isSensitive) {
		if refusal := w.require(clusterRight(auth.OperationAlterConfigs)); refusal != nil {
			return refusal
		}
	}
	have, want, metadata, refusal := configEdit(before, after)
	if refusal != nil {
		return refusal
	}
	layer, id := config.ForCluster, resource.Spec.BrokerID
	if id != nil {
		layer = config.ForBroker
	}
	if after != nil && id != nil && (*id < 0 || *id != w.Config.NodeID && !w.RemoteStore) {
		return fail(kerr.InvalidRequest, "spec.brokerId is %d, and there is no such broker", *id)
	}
	if refusal := w.checkBrokerValues(layer, want); refusal != nil || !changed {
		return refusal
	}
	change := valueChange(have, want)
	if refusal := w.vetConfigs(w.request, w.call.DryRun, metadata, "", claimOf(resource), change, want); refusal != nil {
		return refusal
	}
	// The brokers of a cluster have the same listeners and mounts, so this one stands in for the others.
	if id != nil && slices.ContainsFunc(slices.Collect(maps.Keys(change)), config.IsListenerKey) {
		return w.asFailure(w.checkListeners(w.stores, want, nil))
	}
	return nil
}

func (w *resourceWriter) judgeNamedConfig(resource *meta.KafkaConfig, before, after meta.Object, changed bool) *failure {
	name, needed := resource.KafkaName(), clusterRight(auth.OperationAlterConfigs)
	if resource.Kind == meta.KindGroupConfig {
		needed = right{auth.OperationAlterConfigs, auth.ResourceGroup, name}
	}
	if changed {
		if refusal := w.require(needed); refusal != nil {
			return refusal
		}
	}
	have, want, metadata, refusal := configEdit(before, after)
	if refusal != nil {
		return refusal
	}
	if resource.Kind == meta.KindQuota {
		return w.checkQuota(name, want, before, after)
	}
	k := &namedKinds[slices.IndexFunc(namedKinds, func(k namedKind) bool { return k.kind == resource.Kind })]
	if refusal := w.checkNamedValues(k, want); refusal != nil || !changed {
		return refusal
	}
	if refusal := w.vetDeadLetterTopic(w.request, have, want); refusal != nil {
		return refusal
	}
	return w.vetNamed(w.request, k, w.call.DryRun, metadata, name, have, want)
}

func (w *resourceWriter) checkQuota(entity string, want map[string]string, before, after meta.Object) *failure {
	if after == nil {
		return nil
	}
	if _, _, err := quota.ParseConfig(entity, want); err != nil {
		return fail(kerr.InvalidConfig, "%s", err)
	}
	if count := len(w.kinds[meta.KindQuota].byName); before == nil && count >= limits.QuotaEntities {
		return tooManyQuotas(count)
	}
	return nil
}

func (w *resourceWriter) judgeUser(before, after *meta.KafkaUser) *failure {
	// Quotas are judged apart from the rest, as their requests are.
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
	var needed []right
	// An edit that repairs a refused spec puts all of it in force.
	refused := before != nil && !sameContent(before, after) && !accepted(before)
	if refused || !sameContent(had, gets) {
		needed = append(needed, clusterRight(auth.OperationAlter))
	}
	if refused && len(before.Spec.Quotas) > 0 || !sameContent(hadQuotas, getsQuotas) {
		needed = append(needed, clusterRight(auth.OperationAlterConfigs))
	}
	if refusal := w.require(needed...); refusal != nil {
		return refusal
	}
	if after == nil {
		if auth.UserPrefix+before.KafkaName() == w.request.Session.Principal {
			return fail(kerr.PolicyViolation, "this is the caller's own user, and no later apply could log in; remove it as another user")
		}
		return nil
	}
	user, err := auth.ParseUser(after)
	if err == nil {
		if err = user.CheckHosts(); !errors.Is(err, auth.ErrMalformedSubnet) {
			err = nil
		}
	}
	if err == nil && !w.Config.EnforcesACLs() {
		err = user.WithoutAuthorizer()
	}
	if err != nil {
		return fail(kerr.InvalidRequest, "%s", err)
	}
	if len(user.ACLs) > limits.ACLsPerUser && (before == nil || len(after.Spec.Authorization) > len(before.Spec.Authorization)) {
		return fail(kerr.PolicyViolation, "the user has %d ACL entries, and the limit is %d", len(user.ACLs), limits.ACLsPerUser)
	}
	return w.checkPasswordSource(before, after)
}

func accepted(user *meta.KafkaUser) bool {
	_, err := auth.ParseUser(user)
	return err == nil
}

// checkPasswordSource keeps a user from taking its password from a Secret that is somebody else's.
func (w *resourceWriter) checkPasswordSource(before, after *meta.KafkaUser) *failure {
	if authenticationType(after.Spec.Authentication) != auth.TypeScramSHA512 {
		return nil
	}
	name, key, explicit := kube.PasswordSecret(after)
	if before != nil && authenticationType(before.Spec.Authentication) == auth.TypeScramSHA512 {
		if had, hadKey, wasExplicit := kube.PasswordSecret(before); had == name && hadKey == key && wasExplicit == explicit {
			return nil
		}
	}
	if name == w.Config.PasswordSecretName() {
		return fail(kerr.InvalidRequest, "Secret %s holds the broker's passwords, and no user's", name)
	}
	if w.RemoteStore { // brokers cannot read Secrets, but a generated one has the name of its user
		owner := as[*meta.KafkaUser](w.kinds[meta.KindUser].byName[path.Join(path.Dir(after.Metadata.Name), name)])
		if explicit && owner != nil && owner.Metadata.Name != after.Metadata.Name && owner.Status.Secret == name {
			if _, _, named := kube.PasswordSecret(owner); !named {
				return refuseGenerated(name, owner.Metadata.Name)
			}
		}
		return nil
	}
	secrets := w.stateOf(meta.KindSecret)
	secret := as[*meta.Secret](secrets.byName[name])
	switch {
	case secrets.err != nil:
		return w.asFailure(secrets.err)
	case secret == nil && explicit:
		return fail(kerr.InvalidRequest, "there is no Secret %.300s, which spec.authentication.password names", name)
	case secret == nil:
		return nil
	}
	if user := secret.Metadata.Annotations[meta.UserAnnotation]; user != "" && user != after.Metadata.Name {
		return refuseGenerated(name, user)
	}
	if owner := setOf(secret); owner != "" && owner != w.call.Set {
		return fail(kerr.PolicyViolation, "Secret %s belongs to the set %q", name, owner)
	}
	if password, _ := secret.Value(key); password == "" {
		return fail(kerr.InvalidRequest, "Secret %s has no value under %.100q", name, key)
	}
	return nil
}

func refuseGenerated(secret, user string) *failure {
	return fail(kerr.PolicyViolation, "Secret %s holds the generated password of KafkaUser %s; name another Secret", secret, user)
}

// judgeSecret also needs the right without a change, or Unchanged would confirm a guess.
func (w *resourceWriter) judgeSecret(secret *meta.Secret, written bool) *failure {
	if refusal := w.require(clusterRight(auth.OperationAlter)); refusal != nil {
		return refusal
	}
	if secret.Metadata.Name == w.Config.PasswordSecretName() {
		if refusal := w.require(clusterRight(auth.OperationAlterConfigs)); refusal != nil {
			return refusal
		}
	}
	for _, values := range []map[string]any{secret.Data, secret.StringData} {
		for _, key := range slices.Sorted(maps.Keys(values)) {
			_, isText := values[key].(string)
			if _, ok := secret.Value(key); written && (!ok || !isText) {
				return fail(kerr.InvalidRequest, "the value of %.100q must be text in quotes, and base64 below data", key)
			}
		}
	}
	return nil
}

// judgeSchema asks for the rights of the registry's API, because the resource is registered without
// a caller.
func (w *resourceWriter) judgeSchema(before, after *meta.KafkaSchema, changed bool) *failure {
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
	if !changed {
		needed = nil
	}
	if refusal := w.require(needed...); refusal != nil || after == nil {
		return refusal
	}
	if !w.keepsSchemas(meta.SchemasTopic) {
		return fail(kerr.InvalidRequest, "the broker's schema registry is off; start it with --schema-registry")
	}
	_, err := manifests.Spec(after)
	if err = cmp.Or(err, registry.CheckSubject(subject)); err != nil {
		return fail(kerr.InvalidRequest, "%s", err)
	}
	return nil
}
