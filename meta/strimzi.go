package meta

import "strings"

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
