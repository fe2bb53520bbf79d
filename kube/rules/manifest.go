package rules

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"kaas/auth"
	"kaas/auth/quota"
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

	// RequestedKeysAnnotation lists the keys that requests have set in a KafkaQuota of a set.
	RequestedKeysAnnotation = "kaas.io/requested-keys"

	// appliedAnnotation lists the annotations of other tools that the last manifest had. Those end with
	// their line, and the others are the tools' own.
	appliedAnnotation = "kaas.io/applied-annotations"
	// ownPrefix begins the annotations that only kaas sets.
	ownPrefix = "kaas.io/"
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
	var applied []string
	for _, key := range slices.Sorted(maps.Keys(next.Annotations)) {
		if isOfTool(key) {
			applied = append(applied, key)
		}
	}
	wasApplied := strings.Split(last.Annotations[appliedAnnotation], ",")
	next.Labels = withOwnKeys(f.isOwnLabel, next.Labels, last.Labels)
	next.Annotations = withOwnKeys(isOwnAnnotation, next.Annotations, last.Annotations)
	for key, value := range last.Annotations {
		if _, given := next.Annotations[key]; !given && isOfTool(key) && !slices.Contains(wasApplied, key) {
			next.Annotations[key] = value
		}
	}
	setList(next.Annotations, appliedAnnotation, applied)
	if topic, ok := after.(*meta.KafkaTopic); ok {
		maps.DeleteFunc(topic.Spec.Config, Promotes)
		if before == nil && meta.IsInternalTopicName(topic.KafkaName()) {
			next.Labels[meta.InternalLabel] = "true"
		}
	}
	if set != "" && (before == nil || IsPrunable(before)) {
		next.Annotations[meta.SetAnnotation] = set
	}
	if before == nil {
		return nil
	}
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
		// An override that says the same would only hide later edits.
		if spec, override, err := auth.ParseQuotas(o); err == nil && maps.Equal(spec, override) {
			delete(next.Annotations, meta.QuotaOverrideAnnotation)
		}
	case *meta.KafkaConfig:
		keepRequestedQuotas(o, before.(*meta.KafkaConfig))
	}
	return nil
}

// isOfTool reports whether Argo CD, Flux or Helm may have set an annotation.
func isOfTool(key string) bool {
	prefix, _, _ := strings.Cut(key, "/")
	return prefix == "argocd.argoproj.io" || strings.HasSuffix(prefix, "fluxcd.io") || strings.HasSuffix(prefix, "helm.sh")
}

func setList(annotations map[string]string, key string, items []string) {
	if annotations[key] = strings.Join(items, ","); len(items) == 0 {
		delete(annotations, key)
	}
}

// Promotes reports whether an entry of a topic's spec.config would end a mirror's copy for good. An
// apply leaves it out, since it is usually left over from an earlier move.
func Promotes(key string, value any) bool {
	key = meta.DottedConfigKey(key)
	return key == config.MirrorPlannedKey ||
		key == config.MirrorStateKey && strings.EqualFold(strings.TrimSpace(fmt.Sprint(value)), config.MirrorPromoted)
}

// NoteRequestedQuotas records in a KafkaQuota of a set which keys a request has set (true) or removed,
// so that the next apply does not lift them.
func NoteRequestedQuotas(resource *meta.KafkaConfig, isSet map[string]bool) {
	if SetOf(resource) == "" {
		return
	}
	annotations := resource.Metadata.Annotations
	keys := slices.Concat(strings.FieldsFunc(annotations[RequestedKeysAnnotation], isComma), slices.Collect(maps.Keys(isSet)))
	keys = slices.DeleteFunc(keys, func(key string) bool { set, named := isSet[key]; return named && !set })
	slices.Sort(keys)
	setList(annotations, RequestedKeysAnnotation, slices.Compact(keys))
}

func isComma(r rune) bool { return r == ',' }

// keepRequestedQuotas keeps each such key until the manifest has its value.
func keepRequestedQuotas(after, before *meta.KafkaConfig) {
	_, had, _ := quota.ParseConfig(before.KafkaName(), ValuesOf(before)) // of an invalid spec nothing is kept
	_, gets, _ := quota.ParseConfig(after.KafkaName(), ValuesOf(after))
	var kept []string
	for _, key := range strings.FieldsFunc(before.Metadata.Annotations[RequestedKeysAnnotation], isComma) {
		if rate, isSet := had[key]; !isSet || gets[key] == rate {
			continue
		}
		isKey := func(written string) bool { return quota.ConfigKey(meta.DottedConfigKey(written)) == key }
		maps.DeleteFunc(after.Spec.Config, func(written string, _ any) bool { return isKey(written) })
		after.Spec.Config, kept = withKept(after.Spec.Config, before.Spec.Config, isKey), append(kept, key)
	}
	setList(after.Metadata.Annotations, RequestedKeysAnnotation, kept)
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
		return !maps.Equal(withOwnKeys(isOwn, a, nil), withOwnKeys(isOwn, b, nil))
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
func withOwnKeys(isOwn func(key string) bool, given, stored map[string]string) map[string]string {
	merged := map[string]string{}
	for key, value := range stored {
		if isOwn(key) {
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
