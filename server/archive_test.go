package server

import (
	"context"
	"errors"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/archive/backup"
	"kaas/archive/bucket"
	"kaas/cluster/assignment"
	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/obs"
)

var withBucket = []string{"object.storage.url=s3://memory", "object.storage.interval.ms=100"}

// newArchiving returns a standalone broker whose bucket is store.
func newArchiving(t *testing.T, dir string, store objstore.Store, overrides ...string) *Server {
	t.Helper()
	base := []string{"listeners=PLAINTEXT://127.0.0.1:0", "http.address=127.0.0.1:0", "log.dirs=" + dir}
	cfg, _, err := config.LoadBroker(nil, nil, append(append(base, withBucket...), overrides...))
	testutil.Must(t, err)
	s := newServer(cfg)
	s.bucket = store
	return s
}

func startArchiving(t *testing.T, dir string, store objstore.Store, overrides ...string) *configured {
	t.Helper()
	return (&fakeCluster{t: t}).start(newArchiving(t, dir, store, overrides...))
}

func (c *configured) awaitBackup(reason string) {
	c.t.Helper()
	testutil.Await(c.t, "the backup is "+reason, func() bool { return c.backupReport().Reason == reason })
}

// usedBucket holds the backup of another cluster.
func usedBucket(t *testing.T) *membucket.Store {
	store := &membucket.Store{}
	c := startArchiving(t, t.TempDir(), store)
	c.awaitBackup("Current")
	c.end()
	return store
}

func backedUpEnd(t *testing.T, store objstore.Store, partition string) int64 {
	t.Helper()
	cut, err := bucket.Load(t.Context(), store, time.Time{})
	testutil.Must(t, err)
	for _, p := range cut.Partitions {
		if p.Name == partition && len(p.Segments) > 0 {
			return p.Segments[len(p.Segments)-1].End
		}
	}
	return -1
}

func TestBackupIsShownAndAStopUploadsTheRest(t *testing.T) {
	t.Parallel()
	store := &membucket.Store{}
	c := startArchiving(t, t.TempDir(), store, "object.storage.interval.ms=3600000")
	c.awaitBackup("Current")
	metrics := c.page(200, "/metrics")
	for _, f := range obs.Families {
		if strings.HasPrefix(f.Name, "kaas_backup_") {
			pageHas(t, metrics, "\n"+f.Name)
		}
	}
	pageHas(t, metrics, "\nkaas_backup_active 1\n", "\nkaas_backup_failing 0\n", "!\nkaas_backup_last_cut_timestamp_seconds 0\n", `!operation="put"} 0`)
	pageHas(t, c.page(200, "/console/"), `Age of the backup</dt><dd class="good">`, "!not current")
	c.fill("orders", 3, map[string]*string{"retention.ms": new("-1")})
	c.end()
	if end := backedUpEnd(t, store, "orders-0"); end != 3 {
		t.Errorf("after a clean stop the backup ends at %d, want 3", end)
	}
}

// The upgrade steps are a backup and then a restart.
func TestStopAfterABackupUploadsTheRest(t *testing.T) {
	t.Parallel()
	store, dir := &membucket.Store{}, t.TempDir()
	c := startArchiving(t, dir, store, "object.storage.interval.ms=3600000")
	c.awaitBackup("Current")
	_, err := backup.Take(t.Context(), backup.Options{Bucket: store, LogDirs: []string{dir}, Progress: t.Output()})
	testutil.Must(t, err)
	c.fill("orders", 3, map[string]*string{"retention.ms": new("-1")})
	c.end()
	if end := backedUpEnd(t, store, "orders-0"); end != 3 {
		t.Errorf("after a clean stop the backup ends at %d, want 3", end)
	}
}

func TestWithoutABucketNothingOfTheBackupShows(t *testing.T) {
	t.Parallel()
	c := startIn(t, t.TempDir(), "http.address=127.0.0.1:0")
	pageHas(t, c.page(200, "/metrics"), "!kaas_backup")
	pageHas(t, c.page(200, "/console/"), "!backup")
}

func TestDevModeRefusesABucket(t *testing.T) {
	t.Parallel()
	s := newArchiving(t, t.TempDir(), nil)
	s.config.Dev, s.mode = true, devMode{config: s.config}
	if err := s.Start(t.Context()); err == nil || !strings.Contains(err.Error(), "object.storage.url: dev mode") {
		t.Error(err)
	}
}

func hangingBucket() objstore.Store {
	return objstore.Intercept(&membucket.Store{}, func(ctx context.Context, _ objstore.Op, _ string, _ func() error) error {
		<-ctx.Done()
		return ctx.Err()
	})
}

func TestRestartDoesNotHideTheAgeOfTheBackup(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	dir := t.TempDir()
	c := startArchiving(t, dir, &membucket.Store{})
	c.awaitBackup("Current")
	c.end()
	stopped := time.Now()
	c = startArchiving(t, dir, hangingBucket())
	testutil.Await(t, "the last cut is known", func() bool { return !c.backupReport().LastCut.IsZero() })
	if down, age := time.Since(stopped), c.backupAge(c.archiver.Load().Status()); age < down {
		t.Errorf("the backup is %v old, %v after the stop", age, down)
	}
	pageHas(t, c.page(200, "/console/"), "the bucket has not answered", "!nothing can be restored")
	c.end()
}

func TestDeniedAccessStopsOnlyAnEmptyVolume(t *testing.T) {
	t.Parallel()
	failing := func(err error) objstore.Store {
		return objstore.Intercept(&membucket.Store{}, func(context.Context, objstore.Op, string, func() error) error { return err })
	}
	dir := t.TempDir()
	if err := newArchiving(t, dir, failing(objstore.ErrDenied)).Start(t.Context()); !errors.Is(err, objstore.ErrDenied) {
		t.Errorf("got %v, want the denial", err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Errorf("a restore needs an empty directory: %v, %v", entries, err)
	}
	startIn(t, dir).end()
	for _, err := range []error{objstore.ErrSetup, objstore.ErrDenied} {
		c := startArchiving(t, dir, failing(err))
		c.awaitBackup("Failing")
		c.end()
	}
}

func TestBucketThatHangsStopsNothing(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	dir := t.TempDir()
	startIn(t, dir).end()
	c := startArchiving(t, dir, hangingBucket())
	produceAndFetch(t, c.Server, 0)
	c.awaitBackup("NoAnswer")
	c.page(200, "/readyz")
	pageHas(t, c.page(200, "/metrics"), "\nkaas_backup_last_cut_timestamp_seconds 0\n", "\nkaas_backup_age_seconds ")
	c.end()
}

func TestEmptyVolumeBesideAUsedBucketDoesNotStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := newArchiving(t, dir, usedBucket(t)).Start(t.Context()); err == nil || !strings.Contains(err.Error(), "kaas restore s3://memory") {
		t.Errorf("got %v, want an error that names the restore", err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		t.Errorf("a restore needs an empty directory: %v, %v", entries, err)
	}
}

// awayUntil fails all requests until back is set.
func awayUntil(back *atomic.Bool, failure error, store objstore.Store) objstore.Store {
	return objstore.Intercept(store, func(_ context.Context, _ objstore.Op, _ string, call func() error) error {
		if !back.Load() {
			return failure
		}
		return call()
	})
}

func TestEmptyVolumeWaitsForItsBucket(t *testing.T) {
	t.Parallel()
	used := usedBucket(t)
	for _, failure := range []error{errors.New("connection refused"), objstore.ErrSetup} {
		for store, want := range map[*membucket.Store]error{used: bucket.ErrRefused, {}: nil} {
			var back atomic.Bool
			dir := t.TempDir()
			s := newArchiving(t, dir, awayUntil(&back, failure, store))
			started := make(chan error, 1)
			go func() { started <- s.Start(t.Context()) }()
			testutil.Await(t, "/readyz has the cause", func() bool {
				ready, reason := s.health.State()
				return !ready && strings.Contains(reason, failure.Error())
			})
			if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 || len(started) > 0 {
				t.Errorf("the start has not waited: %v, %v", entries, err)
			}
			back.Store(true)
			if err := <-started; !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
			testutil.Must(t, s.Shutdown(t.Context()))
		}
	}
}

func TestUncheckedVolumeOfAnEarlierReleaseAsksItsBucket(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	startIn(t, dir).end()
	testutil.Must(t, os.Mkdir(dir+"/kaas-bucket", 0o755))
	testutil.Must(t, os.WriteFile(dir+"/kaas-bucket/unchecked", []byte("s3://memory"), 0o644))
	if err := newArchiving(t, dir, usedBucket(t)).Start(t.Context()); !errors.Is(err, bucket.ErrOtherCluster) {
		t.Errorf("got %v", err)
	}
	startArchiving(t, dir, &membucket.Store{}).end()

	// The answer counts for good.
	c := startArchiving(t, dir, awayUntil(new(atomic.Bool), errors.New("<away>"), &membucket.Store{}))
	c.awaitBackup("Failing")
	c.page(200, "/readyz")
	pageHas(t, c.page(200, "/console/"), "The backup is not current", "&lt;away&gt;")
}

func TestClusterWithDataStaysReadyWhenItsBucketRefusesIt(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	startIn(t, dir).end()
	c := startArchiving(t, dir, usedBucket(t))
	c.awaitBackup("Refused")
	c.page(200, "/readyz")
	pageHas(t, c.page(200, "/metrics"), "\nkaas_backup_refused 1\n")
}

func TestOnlyTheControllerArchives(t *testing.T) {
	f, store := newFakeCluster(t), &membucket.Store{}
	s := f.newBroker(withBucket...)
	s.bucket = store
	c := f.start(s)
	c.awaitBackup("Current")
	setController := func(node int32) {
		_, err := c.incarnation.log.Update(t.Context(), func(change *assignment.Change) error { change.Controller = node; return nil })
		testutil.Must(t, err)
	}
	setController(7)
	testutil.Await(t, "the archiver has stopped", func() bool { return !c.backupReport().Active })
	c.fill("orders", 2, map[string]*string{"retention.ms": new("-1")})
	if end := backedUpEnd(t, store, "orders-0"); end != -1 {
		t.Errorf("a broker that is not the controller has uploaded up to %d", end)
	}
	setController(c.config.NodeID)
	testutil.Await(t, "the archiver runs again", func() bool { return c.backupReport().Active })
	c.end()
	if end := backedUpEnd(t, store, "orders-0"); end != 2 {
		t.Errorf("after the last broker has stopped, the backup ends at %d, want 2", end)
	}
}

func TestVerdictOnTheBackup(t *testing.T) {
	t.Parallel()
	cut, failure := time.Now(), errors.New("slow down")
	for _, c := range []struct {
		status backup.Status
		age    time.Duration
		want   string
	}{
		{backup.Status{LastCut: cut, Err: failure}, 90 * time.Second, "Current"},
		{backup.Status{LastCut: cut, Err: failure}, 91 * time.Second, "Failing"},
		{backup.Status{NotedCut: cut}, 0, "NoAnswer"},
		{backup.Status{Claimed: true}, 0, "NoCutYet"},
		{backup.Status{LastCut: cut}, 91 * time.Second, "Behind"},
		{backup.Status{LastCut: cut, Stale: []backup.StalePartition{{Name: "orders-0"}}}, 0, "StalePartitions"},
	} {
		if reason, message := judgeBackup(c.status, c.age, 10*time.Second); reason != c.want || (message == "") != (reason == "Current") {
			t.Errorf("%+v after %v: %s %q, want %s", c.status, c.age, reason, message, c.want)
		}
	}
}
