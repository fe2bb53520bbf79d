package filestore

import (
	"strings"
	"testing"

	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// What a value of the wrong type is told says the field and the value, not Go's types.
func TestTypeErrorsAreInWords(t *testing.T) {
	t.Parallel()
	for spec, want := range map[string]string{
		"spec: {partitions: two}":                         `KafkaTopic: spec.partitions is "two", a number is needed`,
		"spec: {partitions: 1.5}":                         "KafkaTopic: spec.partitions is 1.5, a whole number of at most 2147483647 is needed",
		"spec: {partitions: 3000000000}":                  "KafkaTopic: spec.partitions is 3000000000, a whole number of at most 2147483647 is needed",
		"spec: {partitions: [1]}":                         "KafkaTopic: spec.partitions is [1], a number is needed",
		"spec: {replicas: true}":                          "KafkaTopic: spec.replicas is true, a number is needed",
		"spec: {topicName: 7}":                            "KafkaTopic: spec.topicName is 7, a string (in quotes) is needed",
		"spec: {config: [a]}":                             `KafkaTopic: spec.config is ["a"], a mapping is needed`,
		"spec: none":                                      `KafkaTopic: spec is "none", a mapping is needed`,
		"spec: [" + strings.Repeat("a, ", 40) + "]":       "KafkaTopic: spec is a list, a mapping is needed",
		"metadata: {name: a, labels: {b: 1}}":             "KafkaTopic: metadata.labels.b is 1, a string (in quotes) is needed",
		"metadata: {name: a, labels: {a.b/c: 1}}":         "KafkaTopic: metadata.labels.a.b/c is 1, a string (in quotes) is needed",
		"metadata: {name: a, creationTimestamp: tuesday}": `KafkaTopic: metadata.creationTimestamp is "tuesday", a time such as 2026-01-31T12:00:00Z is needed`,
		"spec: {a: b: c}":                                 "YAML: line 2: did not find expected ',' or '}'",
	} {
		text := "apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\n" + spec + "\n"
		if !strings.HasPrefix(spec, "metadata") {
			text += "metadata: {name: a}\n"
		}
		if _, _, err := parseManifest(text); err == nil || err.Error() != want {
			t.Errorf("%s: %v", spec, err)
		}
	}
	const user = "apiVersion: kaas.io/v1alpha1\nkind: KafkaUser\nmetadata: {name: a}\nspec: {authorization: [1]}\n"
	if _, _, err := parseManifest(user); err == nil || err.Error() != "KafkaUser: spec.authorization is [1], a mapping is needed" {
		t.Error(err)
	}
	const good = "apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata: {name: a}\n"
	want := `document 2: KafkaTopic: spec.partitions is "two", a number is needed; until that is fixed, changes to the file's other documents are not applied either`
	if _, err := parseFile(good + "---\n" + good + "spec: {partitions: two}\n"); err == nil || err.Error() != want {
		t.Error(err)
	}
}

func parseManifest(text string) (object meta.Object, note string, err error) {
	document, err := readManifest(new(yamltext.Reader), text)
	return document.object, document.note, err
}
