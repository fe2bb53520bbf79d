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
	"kaas/meta"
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
