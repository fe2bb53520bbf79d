package server

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/admin/resourceapi"
	"kaas/codec/extension"
	"kaas/internal/testkit/testutil"
	"kaas/kube/filestore"
	"kaas/meta"
	"kaas/obs"
)

func (c *configured) listed(kind meta.Kind, name string) meta.Object {
	c.t.Helper()
	page, err := extension.Ask[resourceapi.Page](c.t.Context(), c.client.SeedBrokers()[0], extension.ListResources,
		resourceapi.List{Kind: kind, Names: []string{name}})
	testutil.Must(c.t, err)
	if len(page.Objects) != 1 {
		c.t.Fatalf("%s %s is listed as %s", kind, name, page.Objects)
	}
	object := meta.NewObject(kind)
	testutil.Must(c.t, json.Unmarshal(page.Objects[0], object))
	return object
}

func (c *configured) write(set string, dryRun bool, changes ...resourceapi.Change) []resourceapi.Result {
	c.t.Helper()
	written, err := extension.Ask[resourceapi.Written](c.t.Context(), c.client.SeedBrokers()[0], extension.WriteResources,
		resourceapi.Write{Set: set, DryRun: dryRun, Changes: changes})
	testutil.Must(c.t, err)
	return written.Results
}

func (c *configured) mustWrite(changes ...resourceapi.Change) resourceapi.Result {
	c.t.Helper()
	results := c.write("shop", false, changes...)
	for _, result := range results {
		if result.Error != nil {
			c.t.Fatal(result.Error)
		}
	}
	return results[len(results)-1]
}

func topicCreation(name, spec string) resourceapi.Change {
	return resourceapi.Change{Kind: meta.KindTopic, Name: name, Object: fmt.Appendf(nil,
		`{"apiVersion": %q, "kind": "KafkaTopic", "metadata": {"name": %q}, "spec": {%s}}`, meta.APIVersion, name, spec)}
}

func (c *configured) pruneOf(name string) resourceapi.Change {
	version := c.listed(meta.KindTopic, name).Meta().ResourceVersion
	return resourceapi.Change{Kind: meta.KindTopic, Name: name, ResourceVersion: version, Prune: true}
}

// checkPrunedTopicComesBack calls restart while the topic is in the trash.
func checkPrunedTopicComesBack(t *testing.T, c *configured, restart func() *configured) {
	orders := topicCreation("orders", `"partitions": 2`)
	if c.mustWrite(orders).Restored != nil {
		t.Error("a new topic is reported as restored")
	}
	id := c.images.Load().Topic("orders").ID
	producer, err := kgo.NewClient(kgo.SeedBrokers(c.Addr("PLAINTEXT").String()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	testutil.Must(t, err)
	defer producer.Close()
	testutil.Must(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "orders"}).FirstErr())
	c.commit("orders", 1)
	mustBeBack := func(result resourceapi.Result) {
		t.Helper()
		if !strings.Contains(string(result.Restored), id.String()) {
			t.Errorf("restored is %s, want the topic %s", result.Restored, id)
		}
		c.awaitTopic("orders", id, 2)
		testutil.Await(t, "the committed offset is back", func() bool { return c.committed("orders") == 1 })
	}

	c.mustWrite(c.pruneOf("orders"))
	mustBeBack(c.mustWrite(orders))

	c.mustWrite(c.pruneOf("orders"))
	c.awaitTrash(id)
	c.end()
	c = restart()
	for _, dryRun := range []bool{true, false} {
		if got := c.write("other", dryRun, orders)[0]; got.Error == nil || !strings.Contains(got.Error.Message, "kaas trash") {
			t.Errorf("another set creates the topic: %+v", got)
		}
		if got := c.write("shop", dryRun, topicCreation("orders", `"partitions": 1`))[0]; got.Error == nil || !errors.Is(got.Error, kerr.InvalidPartitions) {
			t.Errorf("the topic comes back with fewer partitions: %+v", got)
		}
	}
	if got := c.write("shop", true, orders)[0]; got.Restored == nil || c.images.Load().Topic("orders") != nil {
		t.Errorf("a dry run gives %+v", got)
	}
	mustBeBack(c.mustWrite(topicCreation("orders", "")))

	// The topic passes to a resource of another name.
	mustBeBack(c.mustWrite(c.pruneOf("orders"), topicCreation("renamed", `"topicName": "orders", "partitions": 3`)))

	_, err = kadm.NewClient(c.client).DeleteTopic(t.Context(), "orders")
	testutil.Must(t, err)
	if got := c.mustWrite(orders); got.Restored != nil {
		t.Errorf("a deleted topic is restored: %s", got.Restored)
	}
}

func TestPrunedTopicComesBack(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	checkPrunedTopicComesBack(t, startIn(t, dir), func() *configured { return startIn(t, dir) })
}

func TestClusterPrunedTopicComesBack(t *testing.T) {
	f := newFakeCluster(t)
	checkPrunedTopicComesBack(t, f.startBroker(), func() *configured { return f.startBroker() })
}

func TestDryRunNamesAReadOnlyManifest(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir())
	c.mustWrite(topicCreation("orders", ""))
	testutil.Must(t, os.Chmod(c.manifest("orders"), 0o400))
	c.rescan()
	if got := c.write("shop", true, c.pruneOf("orders"))[0]; got.Error == nil || !strings.Contains(got.Error.Message, "read-only") {
		t.Errorf("the dry run gives %+v", got)
	}
}

func TestCreationAfterACrashInAPrune(t *testing.T) {
	t.Parallel()
	for name, prepare := range map[string]func(*configured){
		"no other resource": func(*configured) {},
		"another topic":     func(c *configured) { c.fill("other", 0, nil) },
		"an unreadable file": func(c *configured) {
			c.fill("other", 0, nil)
			testutil.Must(c.t, os.WriteFile(c.manifest("broken"), []byte("{"), 0o600))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, orders := t.TempDir(), topicCreation("orders", "")
			c := startIn(t, dir)
			c.mustWrite(orders)
			id := c.images.Load().Topic("orders").ID
			testutil.Must(t, c.client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
			prepare(c)
			c.end()

			// The store deletes the manifest, and no broker gets to write the trash entry.
			files, err := filestore.Open(filestore.Options{Dir: c.resourcesDir(), Logger: obs.Discard(), NoNotify: true})
			testutil.Must(t, err)
			pruned, err := files.Get(t.Context(), meta.KindTopic, "orders")
			testutil.Must(t, err)
			testutil.Must(t, errors.Join(files.DeleteUnchanged(t.Context(), pruned), files.Close()))

			c = startIn(t, dir, "topic.trash.retention.ms=0")
			got := c.write("shop", false, orders)[0]
			switch {
			case name == "another topic":
				if got.Error != nil {
					t.Fatalf("the creation gives %v", got.Error)
				}
			// The manifests may be incomplete, so the start has set nothing aside.
			case got.Error != nil && strings.Contains(got.Error.Message, "put its manifest back"):
				testutil.Must(t, os.WriteFile(c.manifest("orders"), orders.Object, 0o600))
				c.rescan()
			default:
				t.Fatalf("the creation gives %+v", got)
			}
			c.awaitTopic("orders", id, 1)
		})
	}
}
