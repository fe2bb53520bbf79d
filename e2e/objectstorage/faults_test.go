//go:build objectstorage

package objectstorage

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kaas/internal/testkit/s3env"
	"kaas/internal/testkit/testutil"
)

// outages last until the test ends them.
var outages = map[string]s3env.Faults{
	"slow": {Delay: time.Hour}, "throttling": {SlowDown: 1}, "full": {Full: true}, "absent": {Down: true}, "silent": {BlackHole: true},
	"lost responses": {LoseResponse: 1},
}

func TestOutageBlocksNothing(t *testing.T) {
	t.Parallel()
	sampled := testutil.Sample(t, 2)
	for name, outage := range testutil.Sorted(outages) {
		if !sampled() {
			continue
		}
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			k := newBucket(t)
			k.Set(outage)
			b := k.broker().format()
			// The first start has no topics, and the second has records.
			for round := range int64(2) {
				faults := k.Counts()
				if b.start(); round == 0 {
					b.create("orders")
				}
				b.write("orders", 2)
				b.read("orders", 0, 2*round+2)
				eventually(t, "the broker tries the bucket", func() bool { return k.Counts().Total() > faults.Total() })
				if cut := b.Metric("kaas_backup_last_cut_timestamp_seconds"); cut != 0 {
					t.Errorf("the broker reports a cut at %f", cut)
				}
				if round == 0 {
					b.Kill()
				}
			}
			k.Set(s3env.Faults{})
			b.awaitCut()
			b.destroy()
			k.restore("--force").start().read("orders", 0, 4)
		})
	}
}

func TestSilentBucketDoesNotHoldAStop(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	b := k.broker().start()
	b.create("orders")
	b.awaitCut()
	k.Set(s3env.Faults{BlackHole: true})
	b.write("orders", 1)
	began := time.Now()
	if b.StopCleanly(); time.Since(began) > 30*time.Second || len(b.complaints("last cut")) != 1 { // Kubernetes kills after 30 s
		t.Errorf("the stop took %v, with the warnings %q", time.Since(began), b.complaints(""))
	}
}

func TestDamagedObjectFailsTheRestore(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	b := k.broker().start()
	for _, topic := range []string{"damaged", "intact"} {
		b.create(topic)
		b.write(topic, 3)
	}
	key := k.objectWith("damaged", 1)
	b.awaitCut()
	b.StopCleanly()
	for name, damage := range damages {
		t.Log(name)
		repair := damage(t, key)
		k.refused("damaged-0", "restore", k.url, "--verify-only")
		next := k.broker()
		k.refused("damaged-0", "restore", k.url, "--copy", "--config", next.ConfigFile())
		if name == "missing" {
			if out := k.run("restore", k.url, "--copy", "--skip-damaged", "--config", next.ConfigFile()); !strings.Contains(out, "damaged-0") {
				t.Errorf("the restore does not name what it skips:\n%s", out)
			}
			next.start().read("intact", 0, 3)
			next.read("damaged", 2, 3)
		}
		repair()
	}
	k.run("restore", k.url, "--verify-only")
}

func TestWrongSetupGivesOneMessage(t *testing.T) {
	t.Parallel()
	type mistake struct{ url, variable string }
	mistakes := map[string]mistake{
		"the bucket missing does not exist": {url: "s3://missing/prefix"},
		"InvalidAccessKeyId":                {variable: "AWS_ACCESS_KEY_ID=nobody"},
		"SignatureDoesNotMatch":             {variable: "AWS_SECRET_ACCESS_KEY=hunter2"},
		"no usable AWS credentials":         {variable: "AWS_ACCESS_KEY_ID="},
	}
	if server.Kind == s3env.Azurite {
		mistakes = map[string]mistake{
			"the container missing does not exist": {url: "azblob://missing/prefix"},
			"AZURE_STORAGE_ACCOUNT":                {variable: "AZURE_STORAGE_ACCOUNT=nobody"},
			"AZURE_STORAGE_KEY":                    {variable: "AZURE_STORAGE_KEY=hunter22"},
			"no Azure credentials":                 {variable: "AZURE_STORAGE_KEY="},
		}
	}
	for want, c := range mistakes {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			k := newBucket(t)
			if c.url != "" {
				k.url = c.url
			} else {
				k.environment = append(k.environment, c.variable)
			}
			b := k.broker().format()
			b.start().create("orders")
			b.write("orders", 1)
			b.awaitMetric("kaas_backup_failed_rounds_total", 3)
			if found := b.complaints(k.url); len(found) != 1 || !strings.Contains(found[0], want) || strings.Contains(b.LatestLog(), "hunter2") {
				t.Errorf("want one message with %q, got %q", want, found)
			}
			for _, arguments := range [][]string{{"backup", k.url, "--config", b.ConfigFile()}, {"restore", k.url, "--config", k.broker().ConfigFile()}} {
				if out := k.refused(want, arguments...); strings.Count(out, "\n") != 1 || strings.Contains(out, "hunter2") {
					t.Errorf("want one line, got\n%s", out)
				}
			}
		})
	}
}

func TestMalformedURLIsRefusedAtOnce(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	for _, url := range []string{"s3:/kaas", k.Endpoint + "/kaas", "s3://key:hunter2@kaas/prefix"} {
		b := k.broker("object.storage.url=" + url)
		for _, arguments := range [][]string{{"broker", b.ConfigFile()}, {"backup", url}, {"restore", url, "--config", k.broker().ConfigFile()}} {
			if out := k.refused("s3://bucket/prefix", arguments...); strings.Contains(out, "hunter2") {
				t.Errorf("the password is in %q", out)
			}
		}
	}
	if requests := k.Counts().Total(); requests > 0 {
		t.Errorf("%d requests", requests)
	}
}

// awaitRefusal requires that a broker says once why it does not archive, and still serves.
func (b *site) awaitRefusal() {
	b.t.Helper()
	b.awaitMetric("kaas_backup_refused", 1)
	b.create("refused")
	b.write("refused", 2)
	b.read("refused", 0, 2)
	if found := b.complaints(b.url); len(found) != 1 {
		b.t.Errorf("want one message, got %q", found)
	}
}

// clone returns a broker on a copy of a stopped broker's volume.
func (b *site) clone() *site {
	other := b.broker()
	must(b.t, exec.Command("cp", "-a", b.LogDir, other.LogDir).Run())
	return other
}

// wantOnly requires that the bucket has these records of the topic orders, and nothing of a refused broker.
func (k *bucket) wantOnly(records int64) {
	k.t.Helper()
	restored := k.restore("--copy").start()
	restored.read("orders", 0, records)
	topics, err := restored.admin().ListTopics(k.t.Context())
	if must(k.t, err); topics.Has("refused") {
		k.t.Error("the bucket has a topic of the refused broker")
	}
	restored.destroy()
}

func TestOtherWritersAreRefused(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	b := k.broker().start()
	b.create("orders")
	b.write("orders", 2)
	b.awaitCut() // a stop does not wait long for one, and a copy without a cut counts as a drill
	b.StopCleanly()
	snapshot := b.clone()
	b.start().write("orders", 1)
	b.awaitCut()
	claims := k.keys("claims/")

	k.broker().refusesToStart("kaas restore")
	for _, other := range []*site{k.broker().format().start(), snapshot.startReplaced()} {
		other.awaitRefusal()
		k.refused(k.url, "backup", k.url, "--config", other.ConfigFile())
	}
	drill := k.restore("--copy").start()
	drill.create("refused")
	drill.StopCleanly()
	k.refused("--force", "restore", k.url, "--config", k.broker().ConfigFile()) // the cluster is alive
	if now := k.keys("claims/"); now[len(now)-1] != claims[len(claims)-1] {
		t.Errorf("the claims went from %q to %q", claims, now)
	}

	// A single backup of the right volume leaves the archiver running.
	k.run("backup", k.url, "--config", b.ConfigFile())
	b.write("orders", 1)
	b.awaitCut()
	k.wantOnly(4)
}

func TestOldClusterAfterARestoreIsRefused(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	old := k.broker().start()
	old.create("orders")
	old.write("orders", 2)
	old.awaitCut()
	restored := k.restore("--force").start()
	old.awaitRefusal()
	old.write("orders", 3)
	old.StopCleanly()
	old.startReplaced()
	restored.write("orders", 1)
	restored.awaitCut()
	k.wantOnly(3)
}

// TestLossOnTheVolumeStaysInTheBucket also shows that the other partitions' backup goes on.
func TestLossOnTheVolumeStaysInTheBucket(t *testing.T) {
	t.Parallel()
	remove := func(paths func(*site) []string) func(*site) {
		return func(b *site) {
			for _, path := range paths(b) {
				_, err := os.Stat(path)
				must(b.t, err)
				must(b.t, os.RemoveAll(path))
			}
		}
	}
	segment := func(base int64) func(*site) {
		return remove(func(b *site) []string { return []string{b.segmentFile("orders", base)} })
	}
	sampled := testutil.Sample(t, 3)
	for name, lose := range testutil.Sorted(map[string]func(*site){
		"first segment": segment(0), "middle segment": segment(1), "last segment": segment(3),
		"partition":      remove(func(b *site) []string { return []string{filepath.Dir(b.segmentFile("orders", 0))} }),
		"half a segment": func(b *site) { must(b.t, os.Truncate(b.segmentFile("orders", 1), 1000)) },
	}) {
		for _, when := range []string{"running", "stopped"} {
			if !sampled() {
				continue
			}
			t.Run(name+" while "+when, func(t *testing.T) {
				t.Parallel()
				k := newBucket(t)
				b := k.broker().start()
				b.create("orders")
				b.create("other")
				b.write("orders", 4)
				k.objectWith("orders", 2)
				b.awaitCut()
				if when == "stopped" {
					b.StopCleanly()
				}
				if lose(b); when == "stopped" {
					b.start()
				}
				b.write("other", 1)
				b.awaitCut()
				b.destroy()
				restored := k.restore("--copy").start()
				restored.read("orders", 0, 4)
				restored.read("other", 0, 1)
			})
		}
	}
}
