package meta

import (
	"fmt"
	"strings"
)

// StrimziGroup is the API group of the Strimzi operator, whose KafkaTopic and KafkaUser
// manifests kaas reads like its own.
const StrimziGroup = "kafka.strimzi.io"

// Annotations by which a manifest tells Strimzi to leave a topic or user alone.
const (
	StrimziManagedAnnotation = "strimzi.io/managed"
	StrimziPauseAnnotation   = "strimzi.io/pause-reconciliation"
)

// IsStrimziAPIVersion reports whether apiVersion is a version of StrimziGroup that kaas reads.
func IsStrimziAPIVersion(apiVersion string) bool {
	switch apiVersion {
	case StrimziGroup + "/v1", StrimziGroup + "/v1beta2", StrimziGroup + "/v1beta1", StrimziGroup + "/v1alpha1":
		return true
	}
	return false
}

// Unmanaged reports whether the manifest says that its removal must not delete the topic.
func (t *KafkaTopic) Unmanaged() bool {
	return strings.EqualFold(t.Metadata.Annotations[StrimziManagedAnnotation], "false")
}

// PausedBy reports the annotations by which a manifest from Strimzi says that its spec is stale. As
// in the file store, such a spec must not take effect: its retention could delete records.
func PausedBy(kind Kind, annotations map[string]string) (problems []string) {
	check := func(name, value string) {
		if strings.EqualFold(annotations[name], value) {
			problems = append(problems, fmt.Sprintf("annotation %s says that the spec is not to be applied", name))
		}
	}
	if kind == KindTopic || kind == KindUser {
		check(StrimziPauseAnnotation, "true")
	}
	if kind == KindTopic {
		check(StrimziManagedAnnotation, "false")
	}
	return problems
}
