package server

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"kaas/cluster/trash"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// topicText is a manifest as git has it, of a topic that keeps its records. more adds lines.
func topicText(resource, topic, more string) string {
	return fmt.Sprintf("apiVersion: kaas.io/v1alpha1\nkind: KafkaTopic\nmetadata:\n  name: %s\n"+
		"spec:\n  topicName: %s\n  config: {retention.ms: -1}\n%s", resource, topic, more)
}

func statusText(id meta.UUID, partitions int) string {
	return fmt.Sprintf("status:\n  topicId: %s\n  topicName: orders\n  partitionCount: %d\n"+
		"  config: {retention.ms: \"-1\"}\n", id, partitions)
}

func (c *configured) writeFile(name, text string) {
	c.t.Helper()
	testutil.Must(c.t, os.WriteFile(filepath.Join(c.resourcesDir(), name), []byte(text), 0o600))
}

// checkout is a broker whose file orders.yaml declares a topic with two partitions. The first has three
// records and a committed offset.
type checkout struct {
	*configured
	dir string
	id  meta.UUID
}

var ordersText = topicText("orders", "orders", "  partitions: 2\n")

func newCheckout(t *testing.T) *checkout {
	t.Parallel()
	c := &checkout{dir: t.TempDir()}
	c.configured = startIn(t, c.dir)
	c.fill("other", 0, nil)
	c.id = c.fill("orders", 3, keptForEver)
	c.commit("orders", 2)
	_, err := kadm.NewClient(c.client).UpdatePartitions(t.Context(), 2, "orders")
	testutil.Must(t, err)
	testutil.Must(t, os.Rename(c.manifest("orders"), c.path()))
	c.rescan()
	return c
}

func (c *checkout) path() string { return filepath.Join(c.resourcesDir(), "orders.yaml") }

func (c *checkout) restart(overrides ...string) {
	c.end()
	c.configured = startIn(c.t, c.dir, overrides...)
}

// whileStopped stops the broker for an edit.
func (c *checkout) whileStopped(edit func()) {
	c.end()
	edit()
	c.configured = startIn(c.t, c.dir)
}

func (c *checkout) remove() { testutil.Must(c.t, os.Remove(c.path())) }

func (c *checkout) removeToTrash() {
	c.removeFile(c.path())
	c.awaitTrash(c.id)
}

func (c *checkout) mustBeBack() {
	c.t.Helper()
	c.rescan()
	// A topic that changes its resource is away for a moment. Events keep their order, so that is over
	// once a later topic is served.
	testutil.Await(c.t, "a resource has the topic", func() bool {
		objects, _, err := c.resources.List(c.t.Context(), meta.KindTopic)
		testutil.Must(c.t, err)
		return slices.ContainsFunc(objects, func(object meta.Object) bool {
			inForce, ok := object.(*meta.KafkaTopic).InForce()
			return ok && inForce.ID == c.id
		})
	})
	c.fill("later-"+meta.NewUUID().String(), 0, nil)
	c.awaitTopic("orders", c.id, 3)
	testutil.Await(c.t, "the offset is back and the trash is empty", func() bool {
		return c.committed("orders") == 2 && c.trash.Len() == 0
	})
	if partitions := len(c.images.Load().Topic("orders").Partitions); partitions != 2 {
		c.t.Errorf("it has %d partitions", partitions)
	}
}

func (c *checkout) mustBeEmpty() {
	c.t.Helper()
	c.rescan()
	testutil.Await(c.t, "the topic is served", func() bool { return c.images.Load().Topic("orders") != nil })
	id := c.images.Load().Topic("orders").ID
	if id == c.id {
		c.t.Error("the empty topic has the old id")
	}
	c.awaitTopic("orders", id, 0)
	c.mustHaveCommitted("orders", -1)
}

// mustNotExpire restarts the broker without a retention for the trash, and restores the first topic.
func (c *checkout) mustNotExpire() {
	c.t.Helper()
	c.fill("witness", 0, nil)
	witness := c.images.Load().Topic("witness").ID
	c.moveToTrash("witness")
	c.restart("topic.trash.retention.ms=0")
	testutil.Await(c.t, "the trash has expired", func() bool { return c.trash.Get(witness) == nil })
	testutil.Must(c.t, c.askTrash(trash.Replace, c.id.String()))
	c.awaitTopic("orders", c.id, 3)
	c.mustHaveCommitted("orders", 2)
}

func TestReturningManifestGetsItsRecords(t *testing.T) {
	t.Parallel()
	manifests := map[string]func(id meta.UUID) string{
		"without status":   func(meta.UUID) string { return ordersText },
		"another resource": func(meta.UUID) string { return topicText("renamed", "orders", "") },
		"fewer partitions": func(meta.UUID) string { return topicText("orders", "orders", "  partitions: 1\n") },
		"older status": func(id meta.UUID) string {
			return topicText("orders", "orders", "  partitions: 1\n") + statusText(id, 1)
		},
		"foreign status": func(meta.UUID) string { return ordersText + statusText(meta.NewUUID(), 2) },
	}
	ways := map[string]func(c *checkout, write func()){
		"running":       func(c *checkout, write func()) { c.removeToTrash(); write() },
		"at once":       func(c *checkout, write func()) { c.remove(); write() },
		"after restart": func(c *checkout, write func()) { c.removeToTrash(); c.restart(); write() },
		"while stopped": func(c *checkout, write func()) { c.removeToTrash(); c.whileStopped(write) },
		"set aside":     func(c *checkout, write func()) { c.whileStopped(c.remove); write() },
		"replaced":      func(c *checkout, write func()) { c.whileStopped(func() { c.remove(); write() }) },
		"fresh clone": func(c *checkout, write func()) {
			c.whileStopped(func() {
				c.remove()
				testutil.Must(c.t, os.RemoveAll(filepath.Join(c.resourcesDir(), ".kaas")))
				write()
			})
		},
	}
	for kind, text := range manifests {
		for way, checkOut := range ways {
			t.Run(kind+"/"+way, func(t *testing.T) {
				c := newCheckout(t)
				checkOut(c, func() { c.writeFile("back.yaml", text(c.id)) })
				c.mustBeBack()
				c.restart()
				c.mustBeBack()
			})
		}
	}
}

func TestReturningDocumentGetsItsRecords(t *testing.T) {
	c := newCheckout(t)
	last := topicText("last", "last", "")
	for range 2 {
		c.writeFile("orders.yaml", ordersText+"---\n"+last)
		c.mustBeBack()
		testutil.Await(t, "both have a status", func() bool {
			text, err := os.ReadFile(c.path())
			return err == nil && strings.Count(string(text), "reason: Reconciled") == 2
		})
		c.writeFile("orders.yaml", last)
		c.rescan()
		c.awaitTrash(c.id)
	}
}

func TestReturningManifestWithAnInvalidSpecKeepsTheOldOne(t *testing.T) {
	c := newCheckout(t)
	c.removeToTrash()
	c.writeFile("orders.yaml", strings.Replace(ordersText, "-1", "soon", 1))
	c.mustBeBack()
	if retentionMs := c.store.Get("orders", 0).Config().RetentionMs; retentionMs != -1 {
		t.Errorf("retention.ms is %d", retentionMs)
	}
}

func TestInstructionsMeanAnEmptyTopic(t *testing.T) {
	t.Parallel()
	deleteTopic := func(c *checkout) {
		_, err := kadm.NewClient(c.client).DeleteTopic(c.t.Context(), "orders")
		testutil.Must(c.t, err)
	}
	purge := func(c *checkout, id meta.UUID) { testutil.Must(c.t, c.askTrash(trash.Purge, id.String())) }
	for name, instruct := range map[string]func(*checkout){
		"DeleteTopics":    deleteTopic,
		"purge":           func(c *checkout) { c.removeToTrash(); purge(c, c.id) },
		"purge set aside": func(c *checkout) { c.whileStopped(c.remove); purge(c, c.id) },
		"DeleteTopics of a newer topic": func(c *checkout) {
			c.removeToTrash()
			c.fill("orders", 1, keptForEver)
			deleteTopic(c)
			c.restart()
		},
		"purge of a newer topic": func(c *checkout) {
			c.removeToTrash()
			newer := c.fill("orders", 1, keptForEver)
			c.moveToTrash("orders")
			purge(c, newer)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCheckout(t)
			instruct(c)
			c.writeFile("orders.yaml", ordersText)
			c.mustBeEmpty()
			if strings.Contains(name, "newer") {
				c.mustNotExpire()
			}
		})
	}
}

func TestReturningManifestGetsTheLastOfSeveralTopics(t *testing.T) {
	testutil.SkipIfShort(t)
	c := newCheckout(t)
	c.removeToTrash()
	newer := c.fill("orders", 1, keptForEver)
	c.moveToTrash("orders")
	c.writeFile("orders.yaml", ordersText)
	c.rescan()
	c.awaitTopic("orders", newer, 1)
	c.mustNotExpire()
}

func TestTopicThatAClientHasReplacedDoesNotExpire(t *testing.T) {
	t.Parallel()
	for name, back := range map[string]struct{ file, text string }{
		"same resource":    {"orders.yaml", ordersText},
		"another resource": {"orders.yaml", topicText("renamed", "orders", "")},
		"same file":        {"kafkatopic-orders.yaml", ordersText},
		"unreadable":       {"orders.yaml", ordersText + "\t]"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCheckout(t)
			c.removeToTrash()
			newer := c.fill("orders", 1, keptForEver)
			c.writeFile(back.file, back.text)
			c.rescan()
			c.awaitTopic("orders", newer, 1)
			c.mustNotExpire()
		})
	}
}

func TestSetAsideTopicKeepsItsOffsetsFromANewOne(t *testing.T) {
	testutil.SkipIfShort(t)
	c := newCheckout(t)
	c.whileStopped(c.remove)
	newer := c.fill("orders", 1, keptForEver)
	c.mustHaveCommitted("orders", -1)
	c.restart()
	c.awaitTopic("orders", newer, 1)
	c.mustNotExpire()
}

func TestReturningManifestGetsTheSchemas(t *testing.T) {
	dir, id := trashSchemaTopic(t)
	c := startIn(t, dir, plainSchemas)
	c.writeFile("schemas.yaml", strings.Replace(topicText("schemas", schemaTopic, ""), "retention.ms: -1", "cleanup.policy: compact", 1))
	c.rescan()
	c.awaitSchemas()
	c.registers("b", 2)
	if got := c.images.Load().Topic(schemaTopic).ID; got != id {
		t.Errorf("the topic has the id %s, want %s", got, id)
	}
}
