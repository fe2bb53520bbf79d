//go:build objectstorage

package objectstorage

import (
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/testkit/s3env"
	"kaas/internal/testkit/testutil"
)

// refusesToStart requires exit code 1 and a text in the log.
func (b *site) refusesToStart(want string) {
	b.t.Helper()
	b.launch()
	if b.AwaitExit() != 1 || !strings.Contains(b.LatestLog(), want) {
		b.t.Fatalf("want exit code 1 and %q in the log", want)
	}
}

// startReplaced starts a broker whose prefix another copy of its volume has taken.
func (b *site) startReplaced() *site {
	b.t.Helper()
	b.launch()
	b.awaitMetric("kaas_backup_refused", 1)
	if reason := b.Get("/readyz"); !strings.Contains(reason, "kaas backup --force") {
		b.t.Errorf("/readyz says %q", reason)
	}
	return b
}

// format makes the volume a cluster's, whose start does not wait for the bucket.
func (b *site) format() *site {
	plain := b.broker("object.storage.url=")
	plain.LogDir = b.LogDir
	plain.start().StopCleanly()
	return b
}

func TestEmptyVolumeWaitsForASlowBucket(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	b := k.broker().start()
	b.awaitCut()
	b.destroy()
	k.Set(s3env.Faults{Down: true})
	b.launch()
	eventually(t, "the broker says why it waits", func() bool {
		return strings.Contains(b.LatestLog(), "waiting for "+k.url)
	})
	k.Set(s3env.Faults{})
	if b.AwaitExit() != 1 || !strings.Contains(b.LatestLog(), "kaas restore") {
		t.Error("the broker must stop and name kaas restore")
	}
	k.run("restore", k.url, "--force", "--config", b.ConfigFile()) // the volume is still empty
}

func TestRunningClusterTakesItsPrefixBack(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	production := k.broker(tiering).start()
	production.tier("orders", 3)
	production.StopCleanly()
	drill := k.restore("--force").start()
	drill.create("refused")
	drill.write("orders", 1)
	drill.awaitCut()

	production.startReplaced().write("orders", 2)
	k.run("backup", "--force", k.url, "--config", production.ConfigFile())
	drill.awaitMetric("kaas_backup_refused", 1)
	production.awaitLocalStart("orders", 4)
	production.awaitCut()
	if reason := production.Get("/readyz"); reason != "ready\n" {
		t.Errorf("/readyz says %q", reason)
	}
	production.read("orders", 0, 5)
	k.wantOnly(5)
}

func TestCopiesLeaveThePrefixToProduction(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	production := k.broker(tiering).start()
	production.tier("orders", 3)
	production.StopCleanly()
	before := k.keys("")

	copied := production.clone().start()
	copied.awaitMetric("kaas_backup_refused", 1)
	copied.create("refused")
	copied.StopCleanly()
	if out := k.run("restore", k.url, "--override", "log.dirs="+t.TempDir()); !strings.Contains(out, "this is a copy") {
		t.Errorf("a restore without a bucket in its configuration said %q", out)
	}
	if now := k.keys(""); !slices.Equal(now, before) {
		t.Errorf("the bucket went from %q to %q", before, now)
	}
	production.start().write("orders", 1)
	production.awaitCut()
	k.wantOnly(4)
	production.StopCleanly()

	moved := production.clone()
	k.run("backup", "--force", k.url, "--config", moved.ConfigFile())
	moved.start().awaitCut()
	moved.read("orders", 0, 4)
}

// TestMoveToAnotherBucket follows the guide, after the mistakes that it guards against.
func TestMoveToAnotherBucket(t *testing.T) {
	testutil.Nightly(t, "restarts a broker several times")
	t.Parallel()
	from, to := newBucket(t), newBucket(t)
	syncAllBut := func(left string) {
		for _, key := range from.keys("") {
			if key != left {
				content, err := server.Get(key)
				must(t, err)
				must(t, server.Put(to.prefix+strings.TrimPrefix(key, from.prefix), content))
			}
		}
	}
	b := from.broker(tiering).start()
	b.tier("orders", 3)
	b.StopCleanly()
	moved := to.broker(tiering)
	moved.LogDir = b.LogDir
	moved.refusesToStart("has no backup")
	to.refused("lacks 2 segments", "backup", "--force", to.url, "--config", moved.ConfigFile())
	if keys := to.keys(""); len(keys) > 0 {
		t.Errorf("the wrong prefix has %q", keys)
	}
	syncAllBut(from.objectWith("orders", 0))
	var delayed atomic.Bool // longer than a start on the same prefix waits
	to.Set(s3env.Faults{
		Only:  func(s3env.Request) bool { return !delayed.Swap(true) },
		Delay: 3 * time.Second,
	})
	moved.refusesToStart("lacks 1 objects")
	syncAllBut("")
	b.start().write("orders", 1)
	b.awaitLocalStart("orders", 3)
	b.StopCleanly()
	moved.refusesToStart("lacks the last cut")

	syncAllBut("")
	moved.start().write("orders", 1)
	moved.awaitLocalStart("orders", 4)
	moved.StopCleanly()
	b.refusesToStart("lacks the last cut")
	for _, key := range from.keys("") {
		must(t, server.Delete(key))
	}
	moved.start().read("orders", 0, 5)
	to.wantOnly(5)
}
