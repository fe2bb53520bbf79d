package filestore

import (
	"fmt"
	"strings"

	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// isStrimzi reports whether a document is a Strimzi manifest that kaas reads.
func isStrimzi(apiVersion string, kind meta.Kind) bool {
	return meta.IsStrimziAPIVersion(apiVersion) && (kind == meta.KindTopic || kind == meta.KindUser)
}

// dropOperatorStatus removes a status that the Strimzi operator wrote, as in the output of
// kubectl get. Its topic id and conditions are those of another cluster.
func dropOperatorStatus(kind meta.Kind, tree map[string]any) {
	status := yamltext.TreeAt(tree, "status")
	if kind == meta.KindTopic && status["partitionCount"] == nil && status["topicName"] != nil || status["username"] != nil {
		delete(tree, "status")
	}
}

// unsupportedUserFields are the fields of Strimzi's KafkaUser for which kaas has no feature.
// None of them grants or restricts access, so the rest of the spec is in force.
var unsupportedUserFields = []struct{ path, why string }{
	{"spec.authentication.validityDays", "kaas issues no certificates"},
	{"spec.authentication.renewalDays", "kaas issues no certificates"},
	{"spec.template", "a generated Secret gets no labels or annotations"},
}

// checkStrimzi reports what a manifest asks of Strimzi and kaas cannot do.
func (c *fieldCheck) checkStrimzi(tree map[string]any) {
	if c.kind != meta.KindTopic && c.kind != meta.KindUser {
		return
	}
	annotations := yamltext.TreeAt(tree, "metadata", "annotations")
	says := func(name, want string) bool {
		value, _ := annotations[name].(string)
		return strings.EqualFold(value, want)
	}
	if says(meta.StrimziPauseAnnotation, "true") {
		c.report(true, fmt.Sprintf("%s%s says that the spec is not to be applied", annotationProblem, meta.StrimziPauseAnnotation))
	}
	if c.kind == meta.KindTopic {
		if says(meta.StrimziManagedAnnotation, "false") {
			c.report(true, fmt.Sprintf("%s%s says that the spec is not to be applied", annotationProblem, meta.StrimziManagedAnnotation))
		}
		return
	}
	for _, field := range unsupportedUserFields {
		path := strings.Split(field.path, ".")
		if yamltext.TreeAt(tree, path[:len(path)-1]...)[path[len(path)-1]] != nil {
			c.report(false, fmt.Sprintf("unsupported field %q (%s)", field.path, field.why))
		}
	}
}

const annotationProblem = "annotation "
