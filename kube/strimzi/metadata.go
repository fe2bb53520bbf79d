package strimzi

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"kaas/meta"
)

const (
	strimziClusterLabel = "strimzi.io/cluster"
)

// trackingKeys are the labels and annotations by which tools recognize the objects that they
// applied. A tool might prune a new object that carries them.
var trackingKeys = []string{
	"kubectl.kubernetes.io/last-applied-configuration", "applyset.kubernetes.io/part-of",
	"argocd.argoproj.io/tracking-id", "argocd.argoproj.io/instance",
	"meta.helm.sh/release-name", "meta.helm.sh/release-namespace",
	"kustomize.toolkit.fluxcd.io/name", "kustomize.toolkit.fluxcd.io/namespace",
	"helm.toolkit.fluxcd.io/name", "helm.toolkit.fluxcd.io/namespace",
}

// convertMetadata keeps the name, the namespace, and the labels and annotations that people set.
func (r *resource) convertMetadata() {
	metadata := r.object.Meta()
	r.namespace = metadata.Namespace
	*metadata = meta.ObjectMeta{
		Name: metadata.Name, Namespace: cmp.Or(r.conversion.Namespace, metadata.Namespace),
		Labels: r.keptKeys("metadata.labels", metadata.Labels), Annotations: r.keptKeys("metadata.annotations", metadata.Annotations),
	}
	if r.conversion.ClusterLabel {
		metadata.Labels[meta.ClusterLabel] = r.cluster
	}
	for _, finalizer := range at[[]any](r.Tree, "metadata", "finalizers") {
		if name, _ := finalizer.(string); !strings.HasPrefix(name, "strimzi.io/") {
			r.reportf(Warning, "metadata.finalizers", "dropped %v, so it does not delay a deletion", finalizer)
		}
	}
	if at[[]any](r.Tree, "metadata", "ownerReferences") != nil {
		r.reportf(Note, "metadata.ownerReferences", "dropped, so the resource outlives its owner")
	}
}

func (r *resource) keptKeys(field string, all map[string]string) map[string]string {
	kept := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(all)) {
		suspends := key == meta.StrimziManagedAnnotation && strings.EqualFold(all[key], "false") && r.Kind == meta.KindTopic ||
			key == meta.StrimziPauseAnnotation && strings.EqualFold(all[key], "true")
		switch {
		case suspends && field == "metadata.annotations":
			kept[key] = all[key]
			r.reportf(Warning, field, "%s is %q, so Kafka may have other settings than this spec; %s until you check the spec and remove the annotation", key, all[key], suspension[r.Kind])
		case key == strimziClusterLabel || slices.Contains(trackingKeys, key):
		case strings.HasPrefix(key, "strimzi.io/"):
			r.reportf(Note, field, "dropped %s", key)
		default:
			kept[key] = all[key]
		}
	}
	return kept
}

// suspension is what kaas does with a resource whose annotation says not to apply its spec.
var suspension = map[meta.Kind]string{
	meta.KindTopic: "kaas serves the topic without retention and compaction",
	meta.KindUser:  "kaas applies only the user's deny rules",
}
