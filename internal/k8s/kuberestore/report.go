package kuberestore

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/meta"
)

// reportKept says what it means that a resource stays as Kubernetes has it.
func (t *Target) reportKept(saved, present meta.Object, survived bool) {
	switch saved := saved.(type) {
	case *meta.KafkaBrokerConfig:
		if differences := describeDifferences(saved.Spec.Config, present.(*meta.KafkaBrokerConfig).Spec.Config); differences != "" {
			fmt.Fprintf(t.Out, "warning: %v keeps its settings; check its retention before the brokers start: %s\n", identityOf(saved), differences)
		}
	case *meta.KafkaUser:
		if !survived && saved.Spec.Authentication["scram"] != nil && present.(*meta.KafkaUser).Spec.Authentication["scram"] == nil {
			fmt.Fprintf(t.Out, "%v exists and keeps the password of its Secret; the backup's keys are in resources/\n", identityOf(saved))
		}
	}
}

// reportNewer is given the resources that the backup lacks.
func (t *Target) reportNewer(newer map[identity]meta.Object) {
	for _, id := range slices.SortedFunc(maps.Keys(newer), func(a, b identity) int { return strings.Compare(a.String(), b.String()) }) {
		switch object := newer[id].(type) {
		case *meta.KafkaTopic:
			if !meta.IsInternalTopicName(id.name) {
				fmt.Fprintf(t.Out, "warning: %v is not in the backup and starts empty\n", id)
			}
		case *meta.KafkaBrokerConfig:
			t.reportKept(new(meta.KafkaBrokerConfig{Spec: meta.KafkaBrokerConfigSpec{BrokerID: object.Spec.BrokerID}}), object, true)
		}
	}
}

// describeDifferences names the keys whose values differ. It leaves the values out, which may be passwords.
func describeDifferences(saved, present map[string]any) string {
	values := func(config map[string]any) map[string]string {
		text, err := (&meta.KafkaTopic{Spec: meta.KafkaTopicSpec{Config: config}}).ConfigOverrides()
		if err != nil { // the operator refuses such a spec
			text = map[string]string{}
			for key, value := range config {
				text[key] = fmt.Sprint(value)
			}
		}
		return text
	}
	a, b := values(saved), values(present)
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
