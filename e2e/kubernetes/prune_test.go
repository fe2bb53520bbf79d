//go:build kubernetes

package kubernetes

import (
	"cmp"
	"encoding/json"
	"fmt"
	"testing"

	"kaas/admin/resourceapi"
	"kaas/codec/extension"
	"kaas/meta"
)

// writeResource makes one change as kaas apply does. Without a spec it is a prune.
func (d *deployment) writeResource(kind meta.Kind, name, spec string) resourceapi.Result {
	d.t.Helper()
	broker := d.client().SeedBrokers()[0]
	change := resourceapi.Change{Kind: kind, Name: name, Prune: spec == ""}
	page, err := extension.Ask[resourceapi.Page](d.context(), broker, extension.ListResources, resourceapi.List{Kind: kind, Names: []string{name}})
	must(d.t, err)
	for _, text := range page.Objects {
		listed := meta.NewObject(kind)
		must(d.t, json.Unmarshal(text, listed))
		change.ResourceVersion = listed.Meta().ResourceVersion
	}
	if !change.Prune {
		change.Object = fmt.Appendf(nil, `{"apiVersion": %q, "kind": %q, "metadata": {"name": %q}, "spec": %s}`, meta.APIVersion, kind, name, spec)
	}
	written, err := extension.Ask[resourceapi.Written](d.context(), broker, extension.WriteResources,
		resourceapi.Write{Set: "shop", Changes: []resourceapi.Change{change}})
	must(d.t, err)
	if refusal := written.Results[0].Error; refusal != nil {
		d.t.Fatalf("%s %s: %v", kind, name, refusal)
	}
	return written.Results[0]
}

func TestPrunedTopicComesBack(t *testing.T) {
	t.Parallel()
	d := sharedControlPlane(t).deploy()
	spec := fmt.Sprintf(`{"partitions": %d, "config": {"retention.ms": %s}}`, loadPartitions, retention)
	d.writeResource(meta.KindTopic, "orders", spec)
	l := d.newLoad("orders")
	l.start()
	l.finish()

	for _, crash := range []bool{false, true} {
		d.writeResource(meta.KindTopic, "orders", "")
		if crash {
			d.crashBroker()
			d.awaitTrashed("orders", l.id)
		}
		if d.writeResource(meta.KindTopic, "orders", spec).Restored == nil {
			t.Fatal("the topic is not reported as restored")
		}
		d.await("the topic has its old id", func() error {
			topic, err := d.topic("orders")
			return cmp.Or(err, expect("the id", topic.ID, l.id))
		})
		l.verify()
		if !d.writeResource(meta.KindTopic, "orders", spec).Unchanged {
			t.Error("the same manifest changes the resource")
		}
	}

	// The brokers' role allows the same for other kinds.
	for _, spec := range []string{`{}`, `{"quotas": {"producerByteRate": 1000}}`, ""} {
		d.writeResource(meta.KindUser, "alice", spec)
	}
}
