//go:build objectstorage

package objectstorage

import (
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"kaas/e2e/pipeline"
	"kaas/internal/testkit/s3env"
	"kaas/internal/testkit/testutil"
)

func TestBackupAndRestoreByURL(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	b := k.broker("object.storage.url=").start()
	b.create("large")
	b.write("large", 10)
	load := pipeline.Start(t, b.client)
	load.Advance(20)
	if requests := k.Counts().Total(); requests > 0 {
		t.Errorf("a broker without a bucket made %d requests", requests)
	}
	k.refused("no backup into it has finished", "restore", k.url, "--config", k.broker().ConfigFile())
	k.Set(s3env.Faults{Delay: 5200 * time.Millisecond, Only: func(r s3env.Request) bool { return r.Op == s3env.Put && strings.Contains(r.Key, "/segments/") }})
	if out := k.run("backup", k.url, "--config", b.ConfigFile()); !strings.Contains(out, " done\n") {
		t.Errorf("a backup of several seconds shows no progress:\n%s", out)
	}
	k.Set(s3env.Faults{})
	first, progress := k.Counts().UpBytes, load.Advance(20)
	k.run("backup", k.url, "--config", b.ConfigFile())
	if second := k.Counts().UpBytes - first; second > first/2 {
		t.Errorf("the first backup uploaded %d bytes, and the second %d", first, second)
	}
	load.Stop()
	b.Kill()
	k.refused("not empty", "restore", k.url, "--config", b.ConfigFile())
	b.destroy()

	k.Set(cloud)
	k.run("restore", k.url, "--verify-only")
	restored := k.restore().start()
	pipeline.Check(t, restored.client, progress)
	restored.read("large", 0, 10)
}

func TestVolumeLostUnderLoad(t *testing.T) {
	t.Parallel()
	loseVolume(t, func(*site) {})
}

// loseVolume kills a broker again and again under an exactly-once load, while the bucket is slow, throttles and loses
// responses. It then destroys the volume at a random moment. prepare runs once the topics exist.
func loseVolume(t *testing.T, prepare func(*site), more ...string) {
	k := newBucket(t)
	k.Set(cloud)
	b := k.broker(more...).start()
	load := pipeline.Start(t, b.client)
	prepare(b)
	load.Advance(20)
	early := b.awaitCut()
	random := testutil.Rand(t)
	for range pipeline.MaxKills() {
		load.Advance(1 + random.Int64N(200))
		b.Kill()
		b.start()
	}
	progress := load.Advance(50)
	b.awaitCut()
	load.Advance(1 + random.Int64N(100))
	b.destroy()
	load.Stop()
	if k.Counts().Faults == 0 {
		t.Error("the proxy has injected no fault")
	}

	// The check can fail: an earlier cut lacks acknowledged records.
	older := k.restore("--copy", "--at", early.Format(time.RFC3339Nano)).start()
	if err := pipeline.Violation(t, older.client, progress); err == nil {
		t.Error("the check accepts an earlier cut")
	}
	older.destroy()

	// The restored broker is protected in turn.
	for range 2 {
		b = k.restore()
		b.Settings = append(b.Settings, more...)
		pipeline.Check(t, b.start().client, progress)
		b.awaitCut()
		b.destroy()
	}
}

// TestEveryCutIsConsistent restores cuts from all over a run, and not only the last one.
// The load leaves 15 segments a second, and each makes the server's listings and all later restores
// slower. So the cuts come from several runs: on a busy machine, one long run would not end in time.
func TestEveryCutIsConsistent(t *testing.T) {
	t.Parallel()
	for range testutil.Size(1, 5) {
		t.Run("run", restoreEveryCut)
	}
}

func restoreEveryCut(t *testing.T) {
	k := newBucket(t)
	b := k.broker().start()
	load := pipeline.Start(t, b.client)
	acknowledged := map[time.Time]pipeline.Progress{}
	for range testutil.Size(3, 20) {
		progress := load.Advance(10)
		acknowledged[b.awaitCut()] = progress
	}
	load.Stop()
	for at, progress := range acknowledged {
		restored := k.restore("--copy", "--at", at.Format(time.RFC3339Nano)).start()
		pipeline.Check(t, restored.client, progress)
		restored.destroy()
	}
}

func TestCleanStopUploadsEverything(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	b := k.broker("object.storage.interval.ms=3600000").start()
	b.awaitMetric("kaas_backup_last_cut_timestamp_seconds", 1)
	b.create("orders")
	b.write("orders", 3)
	b.StopCleanly()
	b.destroy()
	k.restore().start().read("orders", 0, 3)
}

func TestUndoADeletion(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	b := k.broker().start()
	for _, topic := range []string{"deleted", "truncated", "kept"} {
		b.create(topic)
		b.write(topic, 3)
	}
	var offsets kadm.Offsets
	offsets.AddOffset("deleted", 0, 2, -1)
	must(t, b.admin().CommitAllOffsets(t.Context(), "readers", offsets))
	before := b.awaitCut().Format(time.RFC3339Nano)
	_, err := b.admin().DeleteTopic(t.Context(), "deleted")
	must(t, err)
	_, err = b.admin().DeleteRecords(t.Context(), kadm.Offsets{"truncated": {0: {Topic: "truncated", At: 2}}})
	must(t, err)
	b.write("kept", 1)
	b.awaitCut()

	newest := k.restore("--copy").start()
	topics, err := newest.admin().ListTopics(t.Context())
	if must(t, err); topics.Has("deleted") || newest.offset("truncated", earliest) != 2 {
		t.Errorf("the newest cut has the topics %v, and truncated starts at %d", topics.Names(), newest.offset("truncated", earliest))
	}
	k.refused("window", "restore", k.url, "--config", k.broker().ConfigFile(), "--at", time.Now().Add(-25*time.Hour).Format(time.RFC3339))

	// One topic comes back while the broker runs.
	t.Log(k.run("restore", k.url, "--config", b.ConfigFile(), "--topic", "deleted", "--at", before))
	k.run("trash", "restore", "deleted", "--config", b.ConfigFile())
	b.read("deleted", 0, 3)
	b.read("kept", 0, 4)
	b.awaitCut()

	// All topics go back.
	b.destroy()
	b = k.restore("--at", before).start()
	for _, topic := range []string{"deleted", "truncated", "kept"} {
		b.read(topic, 0, 3)
	}
	committed, err := b.admin().FetchOffsets(t.Context(), "readers")
	if must(t, err); committed["deleted"][0].At != 2 {
		t.Errorf("the group has %v", committed)
	}
	b.write("kept", 2)
	b.awaitCut()
	k.restore("--copy").start().read("kept", 0, 5)
}

func TestInterruptedRestoreRunsAgain(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	b := k.broker().start()
	b.create("orders")
	b.write("orders", 4)
	last := k.objectWith("orders", 2)
	b.awaitCut()
	b.StopCleanly()
	k.Set(s3env.Faults{Down: true, Only: func(r s3env.Request) bool { return r.Key == last }})
	next := k.broker()
	k.refused("tried for", "restore", k.url, "--config", next.ConfigFile(), "--retry-for", "1s")
	if next.launch(); next.AwaitExit() != 1 || !strings.Contains(next.LatestLog(), "restore") {
		t.Fatal("a broker has started on an unfinished restore, or does not say why not")
	}
	k.Set(s3env.Faults{})
	if out := k.run("restore", k.url, "--config", next.ConfigFile()); !strings.Contains(out, "an earlier attempt") {
		t.Errorf("the restore does not resume:\n%s", out)
	}
	next.start().read("orders", 0, 4)
	next.awaitCut()
}
