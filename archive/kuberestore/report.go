package kuberestore

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"kaas/meta"
)

// reportKept says what it means that a resource stays as Kubernetes has it.
func (t *Target) reportKept(saved, present meta.Object, survived bool) {
	switch saved := saved.(type) {
	case *meta.KafkaConfig:
		if differences := describeDifferences(saved.Spec.Config, present.(*meta.KafkaConfig).Spec.Config); differences != "" {
			fmt.Fprintf(t.Out, "warning: %v keeps its settings: %s\n", identityOf(saved), differences)
		}
	case *meta.KafkaUser:
		if parts := differingParts(saved.Spec, present.(*meta.KafkaUser).Spec); len(parts) > 0 {
			fmt.Fprintf(t.Out, "warning: %v differs from the backup, and keeps its present %s\n", identityOf(saved), strings.Join(parts, " and "))
		}
		if !survived && saved.Spec.Authentication["scram"] != nil && present.(*meta.KafkaUser).Spec.Authentication["scram"] == nil {
			fmt.Fprintf(t.Out, "%v exists and keeps the password of its Secret; the backup's keys are in resources/\n", identityOf(saved))
		}
	default:
		if !sameJSON(namelessSpec(saved), namelessSpec(present)) {
			fmt.Fprintf(t.Out, "warning: %v differs from the backup, and keeps its present spec\n", identityOf(saved))
		}
	}
}

// namelessSpec leaves out the name in Kafka, which may stand in the spec or in the metadata.
func namelessSpec(object meta.Object) any {
	parts := meta.PartsOf(object.Clone())
	if parts.KafkaName != nil {
		*parts.KafkaName = ""
	}
	return parts.Spec
}

// differingParts leaves the password out, which is in a Secret.
func differingParts(saved, present meta.KafkaUserSpec) (parts []string) {
	if !sameJSON(saved.Authorization, present.Authorization) {
		parts = append(parts, "ACLs")
	}
	if describeDifferences(saved.Quotas, present.Quotas) != "" {
		parts = append(parts, "quotas")
	}
	if !sameJSON(saved.Authentication["type"], present.Authentication["type"]) {
		parts = append(parts, "type of authentication")
	}
	return parts
}

// sameJSON ignores the order of keys. What cannot be encoded counts as different.
func sameJSON(a, b any) bool {
	var decoded [2]any
	text, err := json.Marshal([2]any{a, b})
	return err == nil && json.Unmarshal(text, &decoded) == nil && reflect.DeepEqual(decoded[0], decoded[1])
}

func (t *Target) reportPasswords(present map[identity]meta.Object) {
	for id := range present {
		if id.kind == meta.KindUser {
			fmt.Fprintln(t.Out, "the users that exist keep their present passwords")
			return
		}
	}
}

// reportNewer is given a resource that the backup lacks.
func (t *Target) reportNewer(id identity) {
	switch {
	case id.kind == meta.KindUser:
		fmt.Fprintf(t.Out, "warning: %v is not in the backup and stays, with its ACLs\n", id)
	case id.kind != meta.KindTopic:
		fmt.Fprintf(t.Out, "warning: %v is not in the backup and stays\n", id)
	case !meta.IsInternalTopicName(id.name):
		fmt.Fprintf(t.Out, "warning: %v is not in the backup and starts empty\n", id)
	}
}

func sortedIdentities[V any](m map[identity]V) []identity {
	return slices.SortedFunc(maps.Keys(m), func(a, b identity) int {
		return cmp.Or(cmp.Compare(a.kind, b.kind), cmp.Compare(a.name, b.name))
	})
}

// configValues returns a spec's configuration in the form of a status.
func configValues(config map[string]any) map[string]string {
	text, err := (&meta.KafkaTopic{Spec: meta.KafkaTopicSpec{Config: config}}).ConfigOverrides()
	if err != nil { // the operator refuses such a spec
		text = map[string]string{}
		for key, value := range config {
			text[key] = fmt.Sprint(value)
		}
	}
	return text
}

// describeDifferences names the keys whose values differ. It leaves the values out, which may be passwords.
func describeDifferences(saved, present map[string]any) string {
	a, b := configValues(saved), configValues(present)
	keys := slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(slices.Collect(maps.Keys(a)), maps.Keys(b)))))
	keys = slices.DeleteFunc(keys, func(key string) bool {
		x, inA := a[key]
		y, inB := b[key]
		return inA == inB && x == y
	})
	if len(keys) == 0 {
		return ""
	}
	return fmt.Sprintf("it differs in %q", keys)
}
