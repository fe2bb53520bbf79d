package server

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"kaas/meta"
)

// standaloneTrash implements change.Trash.
type standaloneTrash struct {
	topicRecords
	history meta.History
}

func (t standaloneTrash) Returning(name string) (_ *meta.KafkaTopic, arriving bool) {
	if last, inTrash := t.Last(name); !inTrash {
		return nil, !last.TopicID.IsZero() && t.history.TopicRemoved(last.TopicID)
	}
	if entry := t.bin.Returning(name); entry != nil {
		return entry.Topic.Copy(), false
	}
	return nil, false
}

func (t standaloneTrash) Reserve(name string, id meta.UUID) bool {
	return t.bin.Restorable(name, id, time.Now())
}

// checkWrite refuses a resource that the cluster would not take from its namespace.
func (m *clusterMode) checkWrite(object meta.Object) error {
	namespace, _, elsewhere := strings.Cut(object.Meta().Name, "/")
	watched := m.config.KubernetesWatchNamespaces
	if elsewhere && (meta.KindInfoOf(object.ResourceKind()).Scope != meta.WatchedNamespaces ||
		!slices.Contains(watched, namespace) && !slices.Contains(watched, "*")) {
		return fmt.Errorf("the cluster takes no %s from namespace %s; see kubernetes.watch.namespaces", object.ResourceKind(), namespace)
	}
	return m.prefixes.Check(object)
}
