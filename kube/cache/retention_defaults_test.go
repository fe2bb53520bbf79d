package cache

import (
	"fmt"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func defaultRetention(generation int64, ms string) *meta.KafkaBrokerConfig {
	c := meta.NewKafkaBrokerConfig(nil)
	c.Metadata.UID, c.Metadata.ResourceVersion = "c", fmt.Sprint(generation)
	c.Metadata.Generation, c.Status.ObservedGeneration = generation, generation
	c.Spec.Config = map[string]any{"log.retention.ms": ms}
	c.Status.Config = map[string]string{"log.retention.ms": ms}
	return c
}

func (f *fixture) mustHaveDefaultRetention(want string) {
	f.t.Helper()
	objects, _, err := f.List(f.t.Context(), meta.KindBrokerConfig)
	testutil.Must(f.t, err)
	got := ""
	for _, object := range objects {
		got += object.(*meta.KafkaBrokerConfig).Status.Config["log.retention.ms"]
	}
	if got != want {
		f.t.Errorf("the default retention is %q, want %q", got, want)
	}
}

func TestSnapshotDoesNotShortenTheDefaultRetention(t *testing.T) {
	f, orders := startWithOrders(t, defaultRetention(5, "-1"))
	f.listed = []meta.Object{defaultRetention(1, "1000"), orders, witness("w")}
	for range 2 {
		f.start()
		f.awaitPatch(`all-brokers {"metadata":{"resourceVersion":"1"},"spec":{"config":{"log.retention.ms":"-1"}}}`)
		f.mustHaveDefaultRetention("-1")
	}

	patched := defaultRetention(2, "-1")
	patched.Status = defaultRetention(1, "1000").Status
	f.event(meta.Modified, patched)
	if f.MayClean(orders) {
		t.Error("the cleanup runs while the status has the snapshot's retention")
	}
	patched.Status, patched.Metadata.ResourceVersion = defaultRetention(2, "-1").Status, "observed"
	f.event(meta.Modified, patched)
	if !f.MayClean(orders) {
		t.Error("the cleanup has not resumed")
	}
	f.event(meta.Modified, defaultRetention(3, "2000"))
	f.mustHaveDefaultRetention("2000")
}

func TestSnapshotDoesNotReviveADeletedDefaultRetention(t *testing.T) {
	config := defaultRetention(1, "1000")
	f, _ := startWithOrders(t, config)
	f.event(meta.Deleted, config)
	f.start()
	f.awaitPatch(`all-brokers {"metadata":{"resourceVersion":"1"},"spec":{"config":{"log.retention.ms":null}}}`)
	f.mustHaveDefaultRetention("")
}
