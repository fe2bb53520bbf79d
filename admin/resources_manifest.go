package admin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"reflect"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/admin/resourceapi"
	"kaas/auth"
	"kaas/meta"
	"kaas/registry/state"
)

// This file turns the manifest of a change into the resource to store.

const (
	// ownPrefix begins the annotations that only kaas sets.
	ownPrefix    = "kaas.io/"
	argoCDPrefix = "argocd.argoproj.io/"
	scramField   = "scram"
)

// readManifest returns the object of a change with only what a manifest may say.
func (a *Admin) readManifest(c *resourceapi.Change) (meta.Object, *failure) {
	object := meta.NewObject(c.Kind)
	var head struct {
		APIVersion string    `json:"apiVersion"`
		Kind       meta.Kind `json:"kind"`
	}
	if err := json.Unmarshal(c.Object, &head); err != nil || head.Kind != c.Kind {
		return nil, fail(kerr.InvalidRequest, "the change needs a manifest of the kind %s", c.Kind)
	}
	if refusal := decodeStrictly(c.Object, object); refusal != nil {
		return nil, refusal
	}
	given, parts := object.Meta(), meta.PartsOf(object)
	_, overridesQuotas := given.Annotations[meta.QuotaOverrideAnnotation]
	switch version := head.APIVersion; {
	case c.Kind == meta.KindSecret && version != meta.SecretAPIVersion,
		c.Kind != meta.KindSecret && version != meta.APIVersion && !meta.IsStrimziAPIVersion(version):
		return nil, fail(kerr.InvalidRequest, "a %s has no apiVersion %.100q", c.Kind, version)
	case given.Name != c.Name && given.Name != path.Base(c.Name):
		return nil, fail(kerr.InvalidRequest, "metadata.name is %.300q, but the change is for %s", given.Name, c.Name)
	case parts.Unresolved != nil && len(*parts.Unresolved) > 0:
		return nil, fail(kerr.InvalidRequest, "correct the manifest: %s", strings.Join(*parts.Unresolved, ", "))
	case overridesQuotas:
		return nil, fail(kerr.InvalidRequest, "remove the annotation %s, and put the quotas in spec.quotas", meta.QuotaOverrideAnnotation)
	}
	if problems := meta.PausedBy(c.Kind, given.Annotations); len(problems) > 0 {
		return nil, fail(kerr.InvalidRequest, "%s", problems[0])
	}
	meta.ClearStatus(object)
	*given = meta.ObjectMeta{Name: path.Base(c.Name), Labels: given.Labels, Annotations: given.Annotations}
	// With a namespace, the store of a cluster does not put the cluster's name in front.
	given.Namespace = a.Namespace
	if namespace, _, elsewhere := strings.Cut(c.Name, "/"); elsewhere {
		if named, ok := object.(interface{ KafkaName() string }); ok {
			*parts.KafkaName = named.KafkaName()
		}
		given.Name, given.Namespace = c.Name, namespace
	}
	if parts.APIVersion != nil {
		*parts.APIVersion = meta.APIVersion
	}
	return object, nil
}

// checkResourceName takes NAMESPACE/NAME in a cluster, as its store does.
func (a *Admin) checkResourceName(name string) *failure {
	namespace, rest, elsewhere := strings.Cut(name, "/")
	if meta.IsResourceName(name) ||
		elsewhere && a.RemoteStore && namespace != a.Namespace && meta.IsResourceName(namespace) && meta.IsResourceName(rest) {
		return nil
	}
	return fail(kerr.InvalidRequest, "metadata.name %.300q is not valid: use lower-case letters, digits, '-' and '.'", name)
}

// keepOwn gives a manifest what belongs to the broker. before is nil for a creation.
func (a *Admin) keepOwn(after, before meta.Object, set string) *failure {
	next, last := after.Meta(), &meta.ObjectMeta{}
	if before != nil {
		last = before.Meta()
	}
	if id := next.Annotations[meta.TopicIDAnnotation]; id != "" && id != last.Annotations[meta.TopicIDAnnotation] {
		return fail(kerr.InvalidRequest, "remove the annotation %s; kaas trash restore gives a topic other records", meta.TopicIDAnnotation)
	}
	next.Labels = a.withOwnKeys(a.isOwnLabel, next.Labels, last.Labels)
	next.Annotations = a.withOwnKeys(isOwnAnnotation, next.Annotations, last.Annotations)
	if before == nil {
		if set != "" {
			next.Annotations[resourceapi.SetAnnotation] = set
		}
		return nil
	}
	delete(next.Annotations, meta.QuotaOverrideAnnotation)
	next.Namespace, next.UID, next.ResourceVersion = last.Namespace, last.UID, last.ResourceVersion
	next.Generation, next.CreationTimestamp = last.Generation, last.CreationTimestamp
	meta.ShareStatus(after, before)
	if version := meta.PartsOf(after).APIVersion; version != nil {
		*version = *meta.PartsOf(before).APIVersion
	}
	switch o := after.(type) {
	case *meta.Secret:
		o.Type = before.(*meta.Secret).Type
	case *meta.KafkaTopic:
		o.Spec.Config = withKept(o.Spec.Config, before.(*meta.KafkaTopic).Spec.Config, isMirrorKey)
	case *meta.KafkaBrokerConfig:
		kept := before.(*meta.KafkaBrokerConfig).Copy()
		for _, key := range kept.LiteralPasswords() { // they were never in force
			delete(kept.Spec.Config, key)
		}
		o.Spec.Config = withKept(o.Spec.Config, kept.Spec.Config, isSensitive)
	case *meta.KafkaUser:
		keepKeys(o, before.(*meta.KafkaUser))
	}
	return nil
}

// keepKeys keeps the password that an admin request has set, unless the type of the login changes.
func keepKeys(after, before *meta.KafkaUser) {
	had, gets := before.Spec.Authentication, after.Spec.Authentication
	hadSecret := before.Status.Secret != "" || had["password"] != nil
	switch kind := authenticationType(gets); {
	case len(gets) == 0 && had[scramField] != nil && !hadSecret: // the request has also set the type
		after.Spec.Authentication = had
	case kind == auth.TypeScramSHA512 || kind == authenticationType(had):
		after.Spec.Authentication = withKept(gets, had, func(key string) bool { return key == scramField })
	}
}

func authenticationType(authentication map[string]any) string {
	kind, _ := authentication["type"].(string)
	return kind
}

// isMirrorKey finds what kaas mirror promote sets. Without it, a copy would follow its source again.
func isMirrorKey(key string) bool { return strings.HasPrefix(meta.DottedConfigKey(key), "mirror.") }

// isOwnLabel leaves other labels below kaas.io/ to manifests, because policies may read them.
func (a *Admin) isOwnLabel(key string) bool {
	return key == meta.InternalLabel || key == meta.ClusterLabel && a.RemoteStore
}

func isOwnAnnotation(key string) bool {
	return strings.HasPrefix(key, ownPrefix) || key == lastAppliedAnnotation
}

// withOwnKeys returns the labels or annotations of a manifest, with those of kaas as they are stored.
func (a *Admin) withOwnKeys(isOwn func(key string) bool, given, stored map[string]string) map[string]string {
	merged := map[string]string{}
	for key, value := range stored {
		if isOwn(key) || a.Config.AdminArgoCDEnabled && strings.HasPrefix(key, argoCDPrefix) {
			merged[key] = value
		}
	}
	for key, value := range given {
		if !isOwn(key) {
			merged[key] = value
		}
	}
	return merged
}

// withKept adds the stored keys that match, unless the manifest has them in either spelling.
func withKept(given, stored map[string]any, match func(key string) bool) map[string]any {
	has := map[string]bool{}
	for key, value := range given {
		has[meta.DottedConfigKey(key)] = value != nil
	}
	for key, value := range stored {
		if match(key) && !has[meta.DottedConfigKey(key)] {
			if given == nil {
				given = map[string]any{}
			}
			given[key] = value
		}
	}
	return given
}

// claimOf returns the name in Kafka for which only one resource of a kind can be in force.
func claimOf(object meta.Object) string {
	if schema, ok := object.(*meta.KafkaSchema); ok {
		return state.Canonical(schema.KafkaName())
	}
	return resourceapi.KafkaName(object)
}

// sameContent compares parts of manifests as a store keeps them. A null and an empty mapping
// count as absent, and a number equals its text.
func sameContent(a, b any) bool {
	textA, errA := json.Marshal(a)
	textB, errB := json.Marshal(b)
	if errA != nil || errB != nil {
		return false
	}
	if bytes.Equal(textA, textB) {
		return true
	}
	var treeA, treeB any
	return decodeStrictly(textA, &treeA) == nil && decodeStrictly(textB, &treeB) == nil &&
		reflect.DeepEqual(plainTree(treeA), plainTree(treeB))
}

func plainTree(tree any) any {
	switch value := tree.(type) {
	case nil:
		return nil
	case map[string]any:
		for key := range value {
			value[key] = plainTree(value[key])
		}
		if maps.DeleteFunc(value, func(_ string, inner any) bool { return inner == nil }); len(value) == 0 {
			return nil
		}
		return value
	case []any:
		for i := range value {
			value[i] = plainTree(value[i])
		}
		return value
	}
	return fmt.Sprint(tree)
}
