package server

import (
	"context"
	"os"
	"strings"
	"testing"
	"time"

	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/meta/lineage"
)

// moment is the three histories of a cluster after its broker has stopped.
type moment struct {
	dir    string
	bucket *membucket.Store
	leases lineage.Cluster
}

func copyOfVolume(t *testing.T, dir string) (copied string) {
	t.Helper()
	testutil.Eventually(t, func() error { // a running broker may rename a file during the copy
		copied = testutil.MemoryDir(t)
		return os.CopyFS(copied, os.DirFS(dir))
	})
	return copied
}

// brokerAt returns a broker with tiering on copies of the volume and the bucket. Only its history
// tells that volume from the original.
func (f *fakeCluster) brokerAt(t *testing.T, m moment) *Server {
	dir := copyOfVolume(t, m.dir)
	testutil.Must(t, os.RemoveAll(dir+"/kaas-bucket/origin"))
	s := f.newBroker(append([]string{
		"log.dirs=" + dir, "remote.log.storage.system.enable=true",
	}, withBucket...)...)
	s.bucket = m.bucket.Clone()
	s.mode.(*clusterMode).testExpected = m.leases
	return s
}

// runFrom returns the moment after one more run.
func (f *fakeCluster) runFrom(m moment) moment {
	c := f.start(f.brokerAt(f.t, m))
	c.awaitBackup("Current")
	c.end()
	leases := lineage.Cluster{ID: c.store.ClusterID(), Marks: map[string][]lineage.Mark{}}
	for volume, mark := range c.incarnation.run.Marks() {
		leases.Marks[volume] = []lineage.Mark{mark}
	}
	return moment{c.config.LogDirs[0], c.bucket.(*membucket.Store), leases}
}

// outcomeOfStart returns one of the words in TestVolumeBucketAndKubernetes, and the broker's reason.
func outcomeOfStart(t *testing.T, s *Server) (outcome, reason string) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	started := make(chan error, 1)
	go func() { started <- s.Start(ctx) }()
	for {
		select {
		case err := <-started:
			if err != nil {
				return "stops", err.Error()
			}
			defer func() { testutil.Must(t, s.Shutdown(t.Context())) }()
			testutil.Await(t, "the archiver's verdict", func() bool {
				report := s.backupReport()
				outcome = map[string]string{"Current": "serves", "Refused": "refused"}[report.Reason]
				reason = report.Message
				return outcome != ""
			})
			return outcome, reason
		case <-time.After(time.Millisecond):
			if _, reason := s.health.State(); strings.Contains(reason, "volumes: ") {
				cancel()
				<-started
				return "waits", reason
			}
		}
	}
}

// The states newer and clone both continue older. A broker serves and backs up, serves while its
// backup is refused, waits for another volume, or stops.
func TestVolumeBucketAndKubernetes(t *testing.T) {
	testutil.SkipIfShort(t)
	const table = `
		volume  kubernetes                empty   foreign older   newer   clone
		empty   empty                     serves  stops   stops   stops   stops
		empty   foreign,older,newer,clone waits   stops   stops   stops   stops
		foreign empty,foreign             refused serves  refused refused refused
		foreign older,newer,clone         waits   waits   waits   waits   waits
		older   empty                     refused refused serves  stops   stops
		older   older                     refused refused serves  refused refused
		older   foreign,newer,clone       waits   waits   waits   waits   waits
		newer   empty                     refused refused refused serves  stops
		newer   older,newer               refused refused refused serves  refused
		newer   foreign,clone             waits   waits   waits   waits   waits
		clone   empty                     refused refused refused stops   serves
		clone   older,clone               refused refused refused refused serves
		clone   foreign,newer             waits   waits   waits   waits   waits`
	f := newFakeCluster(t)
	states := map[string]moment{"empty": {dir: t.TempDir(), bucket: &membucket.Store{}}}
	states["foreign"] = f.runFrom(states["empty"])
	states["older"] = f.runFrom(states["empty"])
	states["newer"] = f.runFrom(states["older"])
	states["clone"] = f.runFrom(states["older"])

	rows := strings.Split(strings.TrimSpace(table), "\n")
	buckets := strings.Fields(rows[0])[2:]
	for _, row := range rows[1:] {
		fields := strings.Fields(row)
		for kubernetes := range strings.SplitSeq(fields[1], ",") {
			for i, want := range fields[2:] {
				m := moment{states[fields[0]].dir, states[buckets[i]].bucket, states[kubernetes].leases}
				t.Run(fields[0]+" volume, "+kubernetes+" Leases, "+buckets[i]+" bucket", func(t *testing.T) {
					wantOutcome(t, f.brokerAt(t, m), m.bucket, want)
				})
			}
		}
	}
}

func wantOutcome(t *testing.T, s *Server, bucketBefore objstore.Store, want string) {
	got, reason := outcomeOfStart(t, s)
	if got != want {
		t.Fatalf("the broker %s, want %s: %s", got, want, reason)
	}
	if got == "serves" {
		return
	}
	hasWayOut := false
	for _, text := range []string{"; mount ", "kaas restore", "Correct the endpoint"} {
		hasWayOut = hasWayOut || strings.Contains(reason, text)
	}
	if !hasWayOut {
		t.Errorf("the refusal names no way out: %s", reason)
	}
	before, err := bucketBefore.List(t.Context(), "", "")
	testutil.Must(t, err)
	after, err := s.bucket.List(t.Context(), "", "")
	testutil.Must(t, err)
	if len(after) != len(before) {
		t.Errorf("the bucket went from %v to %v", before, after)
	}
}

func TestSnapshotOfARunningBrokerDoesNotStart(t *testing.T) {
	t.Parallel()
	dir, store := testutil.MemoryDir(t), &membucket.Store{}
	c := startArchiving(t, dir, store)
	c.awaitBackup("Current")
	snapshot := copyOfVolume(t, dir)
	copied := time.Now().Add(time.Millisecond)
	testutil.Await(t, "a later cut", func() bool { return c.backupReport().LastCut.After(copied) })
	for range 2 { // also when the newest cut is of a later term
		c.end()
		outcome, reason := outcomeOfStart(t, newArchiving(t, snapshot, store))
		if outcome != "stops" || !strings.Contains(reason, "an older copy") {
			t.Errorf("the broker %s: %s", outcome, reason)
		}
		c = startArchiving(t, dir, store)
		c.awaitBackup("Current")
	}
}

func TestCopyOfAStoppedBrokerServesWithoutThePrefix(t *testing.T) {
	t.Parallel()
	dir, store := testutil.MemoryDir(t), &membucket.Store{}
	c := startArchiving(t, dir, store)
	c.awaitBackup("Current")
	c.end()
	c = startArchiving(t, copyOfVolume(t, dir), store)
	c.awaitBackup("Refused")
	c.page(200, "/readyz")
	pageHas(t, c.backupReport().Message, "is a copy", "kaas backup --force s3://memory")
	c.end()
	startArchiving(t, dir, store).awaitBackup("Current")
}
