package rules

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strings"

	"kaas/auth"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
	"kaas/meta/config"
)

// This file turns a manifest of kaas apply into the resource to store.

const (
	// LastAppliedAnnotation is kubectl's copy of a whole manifest, with any password in it.
	LastAppliedAnnotation = "kubectl.kubernetes.io/last-applied-configuration"
	// ScramField has the keys of a password in spec.authentication.
	ScramField = "scram"

	// ownPrefix begins the annotations that only kaas sets.
	ownPrefix    = "kaas.io/"
	argoCDPrefix = "argocd.argoproj.io/"
)

// Merge gives a manifest what belongs to the broker. before is nil for a creation.
func (f *Facts) Merge(after, before meta.Object, set string) error {
	next, last := after.Meta(), &meta.ObjectMeta{}
	if before != nil {
		last = before.Meta()
	}
	if id := next.Annotations[meta.TopicIDAnnotation]; id != "" && id != last.Annotations[meta.TopicIDAnnotation] {
		return fmt.Errorf("remove the annotation %s; kaas trash restore gives a topic other records", meta.TopicIDAnnotation)
	}
	next.Labels = f.withOwnKeys(f.isOwnLabel, next.Labels, last.Labels)
	next.Annotations = f.withOwnKeys(isOwnAnnotation, next.Annotations, last.Annotations)
	if after.ResourceKind() == meta.KindTopic && before == nil && meta.IsInternalTopicName(after.KafkaName()) {
		next.Labels[meta.InternalLabel] = "true"
	}
	if before == nil {
		if set != "" {
			next.Annotations[SetAnnotation] = set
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
		KeepMirrorKeys(o, before.(*meta.KafkaTopic))
	case *meta.KafkaBrokerConfig:
		kept := before.(*meta.KafkaBrokerConfig).Copy()
		for _, key := range kept.LiteralPasswords() { // they were never in force
			delete(kept.Spec.Config, key)
		}
		o.Spec.Config = withKept(o.Spec.Config, kept.Spec.Config, IsSensitive)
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
	case len(gets) == 0 && had[ScramField] != nil && !hadSecret: // the request has also set the type
		after.Spec.Authentication = had
	case kind == auth.TypeScramSHA512 || kind == authenticationType(had):
		after.Spec.Authentication = withKept(gets, had, func(key string) bool { return key == ScramField })
	}
}

func authenticationType(authentication map[string]any) string {
	kind, _ := authentication["type"].(string)
	return kind
}

// KeepMirrorKeys keeps what kaas mirror promote has set. Without it, a copy would follow its source again.
func KeepMirrorKeys(after, before *meta.KafkaTopic) {
	after.Spec.Config = withKept(after.Spec.Config, before.Spec.Config, func(key string) bool {
		return strings.HasPrefix(meta.DottedConfigKey(key), "mirror.")
	})
}

// IsSensitive reports whether the value of a broker's key is a password. It judges an unknown key by its name.
func IsSensitive(brokerKey string) bool {
	if known := config.AnyBrokerKey(meta.DottedConfigKey(brokerKey)); known != nil {
		return known.Sensitive()
	}
	return meta.IsCredentialKey(brokerKey)
}

// ChangedMetadata reports whether the labels and the annotations that manifests set differ.
func (f *Facts) ChangedMetadata(before, after *meta.ObjectMeta) (labels, annotations bool) {
	differ := func(isOwn func(string) bool, a, b map[string]string) bool {
		return !maps.Equal(f.withOwnKeys(isOwn, a, nil), f.withOwnKeys(isOwn, b, nil))
	}
	return differ(f.isOwnLabel, before.Labels, after.Labels), differ(isOwnAnnotation, before.Annotations, after.Annotations)
}

// isOwnLabel leaves other labels below kaas.io/ to manifests, because policies may read them.
func (f *Facts) isOwnLabel(key string) bool {
	return key == meta.InternalLabel || key == meta.ClusterLabel && f.Kubernetes
}

func isOwnAnnotation(key string) bool {
	return strings.HasPrefix(key, ownPrefix) || key == LastAppliedAnnotation
}

// withOwnKeys returns the labels or annotations of a manifest, with those of kaas as they are stored.
func (f *Facts) withOwnKeys(isOwn func(key string) bool, given, stored map[string]string) map[string]string {
	merged := map[string]string{}
	for key, value := range stored {
		if isOwn(key) || f.config().AdminArgoCDEnabled && strings.HasPrefix(key, argoCDPrefix) {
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

// SameContent compares parts of manifests as a store keeps them. A null and an empty mapping
// count as absent, and a number equals its text.
func SameContent(a, b any) bool {
	textA, errA := json.Marshal(a)
	textB, errB := json.Marshal(b)
	if errA != nil || errB != nil {
		return false
	}
	if bytes.Equal(textA, textB) {
		return true
	}
	var treeA, treeB any
	return yamltext.DecodeJSON(textA, &treeA) == nil && yamltext.DecodeJSON(textB, &treeB) == nil &&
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
