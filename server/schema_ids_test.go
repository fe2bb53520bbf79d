package server

import (
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cluster/trash"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
	"kaas/registry/schemaids"
	"kaas/registry/state"
)

// newID registers a schema that only this subject has.
func (c *configured) newID(subject string) int32 {
	c.t.Helper()
	c.awaitSchemas()
	var answer struct{ ID int32 }
	body := callerOf(c.t, c.Server).register(200, subject, fmt.Sprintf(`{"type":"string","subject":%q}`, subject))
	testutil.Must(c.t, json.Unmarshal([]byte(body), &answer))
	return answer.ID
}

func (c *configured) givesID(subject string, want int32) {
	c.t.Helper()
	if id := c.newID(subject); id != want {
		c.t.Errorf("%s got the id %d, want %d", subject, id, want)
	}
}

func (c *configured) deleteSchemaTopic() {
	c.t.Helper()
	testutil.Await(c.t, "the topic is served", func() bool { return c.store.Get(schemaTopic, 0) != nil })
	_, err := kadm.NewClient(c.client).DeleteTopic(c.t.Context(), schemaTopic)
	testutil.Must(c.t, err)
	testutil.Await(c.t, "the topic is gone", func() bool { return c.store.Get(schemaTopic, 0) == nil })
}

// forgetMarks leaves a directory as v0.6.0 has written it.
func forgetMarks(t *testing.T, dir string) {
	testutil.Must(t, os.RemoveAll(filepath.Join(dir, layout.SchemaIDsName)))
}

func TestIDsOutliveTheSchemaTopic(t *testing.T) {
	t.Parallel()
	for _, mode := range []string{"standalone", "cluster"} {
		for _, earlierRelease := range []bool{false, true} {
			t.Run(fmt.Sprint(mode, " ", earlierRelease), func(t *testing.T) {
				f := newFakeCluster(t)
				start := f.startBroker
				if mode == "standalone" {
					start = func(settings ...string) *configured { return startIn(t, f.dir, settings...) }
				}
				c := start(plainSchemas)
				c.givesID("a", 1)
				c.givesID("b", 2)
				c.givesID(":.staging:a", 1)
				caller := callerOf(t, c.Server)
				caller.expect(200, "DELETE", "/subjects/b", "")
				caller.expect(200, "DELETE", "/subjects/b?permanent=true", "")
				caller.expect(200, "PUT", "/mode/:.full:?force=true", `{"mode":"IMPORT"}`)
				caller.expect(200, "POST", "/subjects/:.full:a/versions",
					fmt.Sprintf(`{"schema":"\"int\"","version":1,"id":%d}`, math.MaxInt32))
				c.end()
				if earlierRelease {
					forgetMarks(t, f.dir)
				}
				c = start()
				c.deleteSchemaTopic()
				c.end()

				c = start(plainSchemas)
				c.givesID("c", 3)
				c.givesID(":.staging:c", 2)
				c.givesID(":.new:c", 1)
				pageHas(t, callerOf(t, c.Server).register(state.CodeNotPermitted, ":.full:c", `"long"`), "highest id")
			})
		}
	}
}

func TestIDsOutliveTheTrashOfAnEarlierRelease(t *testing.T) {
	dir, id := trashSchemaTopic(t)
	forgetMarks(t, dir)
	c := startIn(t, dir, plainSchemas)
	testutil.Must(t, c.askTrash(trash.Purge, id.String()))
	c.givesID("b", 2)
}

func TestIDsOutliveTheTopicOfAnotherRegistry(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir)
	c.fill(schemaTopic, 1, nil)
	c.produce(c.client, &kgo.Record{Topic: schemaTopic,
		Key:   []byte(`{"keytype":"SCHEMA","subject":"a","version":1,"magic":1}`),
		Value: []byte(`{"subject":"a","version":1,"id":41,"schema":"\"int\""}`)})
	c.deleteSchemaTopic()
	c.end()
	startIn(t, dir, plainSchemas).givesID("b", 42)
}

func TestNoIDWithoutItsMark(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := startIn(t, dir, plainSchemas)
	c.givesID("a", 1)
	obstacle := filepath.Join(dir, schemaids.Marks{schemaids.Scope(""): 2}.Paths()[0])
	testutil.Must(t, os.Mkdir(obstacle, 0o700))
	pageHas(t, callerOf(t, c.Server).register(state.CodeStorage, "b", `"int"`), "its highest id cannot be saved")
	testutil.Must(t, os.Remove(obstacle))
	c.givesID("b", 2)
}

func TestMirrorWithoutTheSchemasAvoidsTheSourcesIDs(t *testing.T) {
	t.Parallel()
	mirror := append(mirrorOf(t, "orders"), "mirror.topics=orders")
	const lowest = 1 << 30

	if id := startIn(t, t.TempDir(), append(mirror, plainSchemas)...).newID("a"); id < lowest {
		t.Errorf("beside the mirror, a schema got the id %d", id)
	}

	dir := t.TempDir()
	c := startIn(t, dir, mirror...)
	c.awaitCopy("orders")
	if code := c.alter(kmsg.ConfigResourceTypeTopic, "orders", "mirror.state", "promoted"); code != 0 {
		t.Fatalf("the promotion is refused with the code %d", code)
	}
	c.end()
	forgetMarks(t, dir)
	c = startIn(t, dir, plainSchemas)
	first := c.newID("a")
	if first < lowest {
		t.Errorf("after the promotion, a schema got the id %d", first)
	}
	c.end()
	startIn(t, dir, plainSchemas).givesID("b", first+1)
}

// mirrorOf returns the settings of a mirror of a new cluster, in which the topic's schema has id 1.
func mirrorOf(t *testing.T, topic string) []string {
	source := startIn(t, t.TempDir(), plainSchemas)
	source.givesID(topic+"-value", 1)
	source.fill(topic, 1, map[string]*string{"retention.ms": new("-1")})
	file := filepath.Join(t.TempDir(), "source.properties")
	testutil.Must(t, os.WriteFile(file, []byte("bootstrap.servers="+source.Addr("PLAINTEXT").String()), 0o600))
	return []string{"mirror.source.config=" + file, "mirror.sync.interval.ms=100"}
}

func (c *configured) awaitCopy(topic string) {
	c.t.Helper()
	testutil.Await(c.t, "the copy of "+topic, func() bool {
		log := c.store.Get(topic, 0)
		return log != nil && log.HighWatermark() > 0
	})
}

func TestNoMirrorBesideEarlierSchemas(t *testing.T) {
	t.Parallel()
	const allow = "mirror.allow.earlier.schemas=true"
	orders := mirrorOf(t, "orders")

	dir := t.TempDir()
	c := startIn(t, dir, plainSchemas)
	c.givesID(":.team:users-value", 1)
	c.end()
	for _, more := range []string{plainSchemas, "mirror.topics=orders"} {
		_, err := tryStart(t, loadConfig(t, append(orders, "log.dirs="+dir, more)...))
		if err == nil || !strings.Contains(err.Error(), allow) {
			t.Fatalf("a start with %s: %v", more, err)
		}
	}
	startIn(t, dir, append(orders, allow)...).awaitCopy("orders")

	// The schemas are those of an earlier source.
	dir = t.TempDir()
	c = startIn(t, dir, mirrorOf(t, "users")...)
	c.awaitCopy(schemaTopic)
	c.end()
	c = startIn(t, dir, orders...)
	testutil.Await(t, "the problem", func() bool {
		return strings.Contains(strings.Join(c.mirrorReport().Sync.Problems, " "), allow)
	})
	if c.images.Load().Topic("orders") != nil {
		t.Error("the topic is copied")
	}
}
