package config

import (
	"cmp"
	"slices"
	"strings"
)

// maxClusterNameLength leaves room for suffixes in the names of Leases, Secrets and Services.
const maxClusterNameLength = 40

// KubernetesCluster is the name of the cluster's KafkaCluster resource and the prefix of its
// Leases and Secrets: kubernetes.cluster.name, or "kaas" if that is empty.
func (b *Broker) KubernetesCluster() string {
	return cmp.Or(b.KubernetesClusterName, "kaas")
}

func validClusterName(parsed any) bool {
	name := parsed.(string)
	return name == "" || len(name) <= maxClusterNameLength && isDNSLabel(name)
}

func validNamespaces(parsed any) bool {
	return !slices.ContainsFunc(parsed.([]string), func(name string) bool { return name != "*" && !isDNSLabel(name) })
}

// isDNSLabel reports whether name is an RFC 1123 label.
func isDNSLabel(name string) bool {
	return name != "" && len(name) <= 63 && name[0] != '-' && name[len(name)-1] != '-' &&
		strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-") == ""
}

// ArgoCDTrackingID is the annotation by which Argo CD finds the resources of an application.
const ArgoCDTrackingID = "argocd.argoproj.io/tracking-id"

// ArgoCDAnnotations returns the annotations that show a resource in the tree of the application
// admin.argocd.application although it is not in Git. Argo CD ignores a tracking id that does not
// name the resource that carries it.
func (b *Broker) ArgoCDAnnotations(group, kind, namespace, name string) map[string]string {
	annotations := map[string]string{
		ArgoCDTrackingID: b.AdminArgoCDApplication + ":" + group + "/" + kind + ":" + namespace + "/" + name,
	}
	if len(b.AdminArgoCDSyncOptions) > 0 {
		annotations["argocd.argoproj.io/sync-options"] = strings.Join(b.AdminArgoCDSyncOptions, ",")
	}
	if len(b.AdminArgoCDCompareOptions) > 0 {
		annotations["argocd.argoproj.io/compare-options"] = strings.Join(b.AdminArgoCDCompareOptions, ",")
	}
	return annotations
}
