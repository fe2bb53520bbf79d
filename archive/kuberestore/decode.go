package kuberestore

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/archive/backup"
	"kaas/auth"
	"kaas/kube/filestore"
	"kaas/meta"
)

// decode returns the backup's resources in creationOrder, with their names in this cluster's store.
func (t *Target) decode(m backup.Manifests) (objects []meta.Object, _ error) {
	order := creationOrder()
	seen := map[identity]bool{}
	for _, path := range slices.Sorted(maps.Keys(m.ByPath)) {
		documents, err := filestore.Inspect(string(m.ByPath[path]))
		if err != nil {
			return nil, fmt.Errorf("%q: %w", path, err)
		}
		for _, d := range documents {
			switch {
			case d.Err != nil:
				return nil, fmt.Errorf("%q: %w", path, d.Err)
			case d.Object == nil:
			case !slices.Contains(order, d.Object.ResourceKind()): // brokers may not create Secrets
				fmt.Fprintf(t.Out, "warning: apply %s %q of %q yourself\n", d.Object.ResourceKind(), d.Object.Meta().Name, path)
			case !seen[identityOf(d.Object)]:
				seen[identityOf(d.Object)] = true
				objects = append(objects, t.place(d.Object, m.OfCluster))
			}
		}
	}
	slices.SortStableFunc(objects, func(a, b meta.Object) int {
		return cmp.Compare(slices.Index(order, a.ResourceKind()), slices.Index(order, b.ResourceKind()))
	})
	return objects, nil
}

// place keeps the name of a cluster's resource. One from a namespace that this cluster does not watch goes into its own.
func (t *Target) place(object meta.Object, ofCluster bool) meta.Object {
	m := object.Meta()
	origin := m.Annotations[backup.OriginAnnotation]
	*m = meta.ObjectMeta{Name: m.Name, Labels: m.Labels, Annotations: m.Annotations}
	delete(m.Annotations, backup.OriginAnnotation)
	if !ofCluster {
		keepPassword(object)
		return object
	}
	m.Namespace = t.Client.Namespace
	if namespace, _, found := strings.Cut(origin, "/"); found {
		if watched := t.Config.KubernetesWatchNamespaces; slices.Contains(watched, namespace) || slices.Contains(watched, "*") {
			m.Name = origin
		}
	}
	return object
}

// keepPassword copies the keys in the status of a standalone broker's user to its spec, so that it
// logs in although no Secret is restored. Up to v0.6.0 they are there already.
func keepPassword(object meta.Object) {
	user, ok := object.(*meta.KafkaUser)
	if !ok {
		return
	}
	record, uid := auth.KeyRecordFromStatus(user.Status.PasswordCheck)
	if uid == "" {
		return
	}
	reference := user.Spec.Authentication["password"]
	auth.EmbedRecord(user, record)
	if reference != nil {
		user.Spec.Authentication["password"] = reference
	}
}

// withUntrashed adds the topics that were in the trash at the cut and have a resource again. That
// resource brings their records back, and its configuration applies to them.
func withUntrashed(saved []meta.Object, entries [][]byte, present map[identity]meta.Object) []meta.Object {
	for _, content := range entries {
		var e struct{ Topic *meta.KafkaTopic }
		decoder := json.NewDecoder(bytes.NewReader(content))
		decoder.UseNumber()
		if decoder.Decode(&e) != nil || e.Topic == nil { // the brokers report it, and keep its partitions
			continue
		}
		id := identityOf(e.Topic)
		now, _ := present[id].(*meta.KafkaTopic)
		if now != nil && now.Status.TopicID == e.Topic.Status.TopicID &&
			!slices.ContainsFunc(saved, func(o meta.Object) bool { return identityOf(o) == id }) {
			saved = append(saved, e.Topic)
		}
	}
	return saved
}
