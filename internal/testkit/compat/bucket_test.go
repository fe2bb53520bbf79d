//go:build compat

package compat

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/archive/bucket"
	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/s3env"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

const (
	// The stored volumes name this URL, so all tests use it, one after the other.
	bucketPrefix = "compat"
	bucketURL    = "s3://" + s3env.Bucket + "/" + bucketPrefix

	originFile = "data/kaas-bucket/origin"

	tieredTopic = "tiered"
	// earlierCutFile has a time at which everything but tieredTopic was in the bucket.
	earlierCutFile = "earlier-cut"
)

var bucketFlags = harness.Overrides(
	"object.storage.url="+bucketURL, "object.storage.interval.ms=200",
	"object.storage.restore.window.ms=315360000000", "remote.log.storage.system.enable=true",
	"log.initial.task.delay.ms=0", "log.retention.check.interval.ms=100", "log.segment.delete.delay.ms=0",
)

// TestReleasedBucketRestores has nothing but the bucket.
func TestReleasedBucketRestores(t *testing.T) {
	t.Parallel()
	binary := program(t, "KAAS_BIN")
	server := startS3(t)
	for _, commit := range releasesWithBucket(t) {
		t.Run(commit+"/newest cut", func(t *testing.T) {
			loadBucket(t, server, unpack(t, commit, "tiered-killed"))
			dir := restoreBucket(t)
			if slices.Contains(releasesWithGaps(t), commit) {
				checkSettings(t, dir, "object.storage.url="+bucketURL)
			}
			b := startBroker(t, binary, dir, bucketFlags...)
			b.checkWhole(commit, storedContents(t, commit, "tiered-killed"))
			b.checkTiered()
		})
		t.Run(commit+"/earlier cut", func(t *testing.T) {
			source := unpack(t, commit, "tiered-stopped")
			loadBucket(t, server, source)
			at := string(value(os.ReadFile(filepath.Join(source, earlierCutFile)))(t))
			want := slices.DeleteFunc(storedContents(t, commit, "tiered-stopped"), func(line string) bool {
				return strings.Contains(line, " "+tieredTopic)
			})
			b := startBroker(t, binary, restoreBucket(t, "--at", at), bucketFlags...)
			b.checkWhole(commit, want)
		})
		t.Run(commit+"/cluster", func(t *testing.T) {
			source := unpack(t, commit, "cluster-stopped")
			loadBucket(t, server, source)
			b := startBroker(t, binary, restoreBucket(t), bucketFlags...)
			b.checkWhole(commit, storedContents(t, commit, "cluster-stopped"))
			testutil.Must(t, b.login(storedPassword(t, source)))
		})
	}
}

// TestReleasedTieredVolumeOpensWhole starts on a volume that lacks records which its bucket has.
func TestReleasedTieredVolumeOpensWhole(t *testing.T) {
	t.Parallel()
	binary := program(t, "KAAS_BIN")
	server := startS3(t)
	for _, commit := range releasesWithBucket(t) {
		for _, archive := range []string{"tiered-stopped", "tiered-killed"} {
			t.Run(commit+"/"+archive, func(t *testing.T) {
				dir := unpack(t, commit, archive)
				loadBucket(t, server, dir)
				// The unpacked files stand for the original volume, and must not count as a copy.
				testutil.Must(t, os.RemoveAll(filepath.Join(dir, originFile)))
				b := startBroker(t, binary, dir, bucketFlags...)
				b.checkWhole(commit, storedContents(t, commit, archive))
				b.checkTiered()

				// The backup goes on, and its new cuts still have the segments of the release.
				b.produce(b.client(), tieredTopic, 0, "new", nil)
				want := b.contents()
				b.awaitCut()
				b.stop(syscall.SIGKILL)
				startBroker(t, binary, restoreBucket(t, "--copy")).mustHold(want)
			})
		}
	}
}

// TestReleasedOriginShowsACopy leaves out the creation time, which would show the copy by itself.
func TestReleasedOriginShowsACopy(t *testing.T) {
	t.Parallel()
	for _, commit := range releasesWithGaps(t) {
		// On some file systems, kaas does not trust inodes.
		dir := unpackInto(t, testutil.MemoryDir(t), commit, "tiered-stopped")
		file := filepath.Join(dir, originFile)
		origin := regexp.MustCompile(`"directory":"[^"]*",`).ReplaceAll(value(os.ReadFile(file))(t), nil)
		testutil.Must(t, os.WriteFile(file, origin, 0o600))
		if !value(bucket.PlaceAt(vfs.OS, filepath.Join(dir, "data"), "").IsCopy(""))(t) {
			t.Errorf("%s: the unpacked volume passes for the original at %s", commit, origin)
		}
	}
}

func TestWriteReleasedBucket(t *testing.T) {
	binary := releaseToWrite(t)
	for name, signal := range map[string]syscall.Signal{"tiered-stopped": syscall.SIGTERM, "tiered-killed": syscall.SIGKILL} {
		t.Run(name, func(t *testing.T) {
			server := startS3(t)
			dir := dirWithManifests(t)
			b := startBroker(t, binary, dir, bucketFlags...)
			b.writeEverything(*release)
			earlier := b.awaitCompactedCut()
			testutil.Must(t, os.WriteFile(filepath.Join(dir, earlierCutFile), []byte(earlier), 0o644))
			b.writeTiered()
			b.checkTiered()
			contents := b.contents()
			b.awaitCut()
			b.stop(signal)
			saveBucket(t, server, dir)
			pack(t, dir, name, contents)
		})
	}
}

// writeTiered leaves deleted, aborted and committed records in the bucket, and one on the volume.
func (b *instance) writeTiered() {
	b.createTopic(tieredTopic, map[string]*string{
		"remote.storage.enable":  new("true"),
		"local.retention.bytes":  new("1"),
		"internal.segment.bytes": new("1024"),
	})
	plain := b.client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	b.produce(plain, tieredTopic, 0, "deleted", nil)
	b.produceSegment(plain, "first")
	producer := b.client(kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.TransactionalID("archivist"))
	for _, outcome := range []string{"aborted", "committed"} {
		testutil.Must(b.t, producer.BeginTransaction())
		b.produceSegment(producer, outcome)
		testutil.Must(b.t, producer.EndTransaction(b.ctx, outcome == "committed"))
	}
	b.produceSegment(plain, "local")
	testutil.Await(b.t, "the closed segments leave the volume", func() bool { return len(b.tieredSegments()) == 1 })

	var start kadm.Offsets
	start.AddOffset(tieredTopic, 0, 1, -1)
	testutil.Must(b.t, value(b.admin.DeleteRecords(b.ctx, start))(b.t).Error())
}

// produceSegment writes a record that takes more than half a segment of tieredTopic.
func (b *instance) produceSegment(producer *kgo.Client, key string) {
	b.t.Helper()
	b.produce(producer, tieredTopic, 0, key, make([]byte, 600))
}

func (b *instance) tieredSegments() []string {
	return value(filepath.Glob(filepath.Join(b.Dir, "data", tieredTopic+"-0", "*.log")))(b.t)
}

// checkTiered uses what is stored about the remote segments: aborted transactions and timestamps.
func (b *instance) checkTiered() {
	b.t.Helper()
	if local := b.tieredSegments(); len(local) != 1 {
		b.t.Errorf("the volume has the segments %q, want only the last", local)
	}
	records := b.records(tieredTopic, kgo.ReadCommitted())
	var got []string
	for _, record := range records {
		got = append(got, string(record.Key))
	}
	if want := []string{"first", "committed", "local"}; !slices.Equal(got, want) {
		b.t.Fatalf("read_committed gives %q, want %q", got, want)
	}

	// The aborted record follows the first one, in a segment of its own.
	afterFirst := records[0].Timestamp.UnixMilli() + 1
	found := value(b.admin.ListOffsetsAfterMilli(b.ctx, afterFirst, tieredTopic))(b.t)[tieredTopic][0]
	if want := records[0].Offset + 1; found.Err != nil || found.Offset != want {
		b.t.Errorf("a lookup by time gives %+v, want offset %d", found, want)
	}
}

// awaitCut waits until the bucket has all that was acknowledged, and returns the time of that cut.
func (b *instance) awaitCut() (newest string) {
	b.t.Helper()
	now := time.Now()
	testutil.Eventually(b.t, func() error {
		list := run(b.t, b.Dir, b.Binary, "restore", bucketURL, "--list")
		words := strings.Fields(list)
		newest = words[len(words)-3] // the columns are FROM, TO, CUTS and RESTORE
		if !value(time.Parse(time.RFC3339, newest))(b.t).After(now) {
			return fmt.Errorf("there is no cut after %v:\n%s", now, list)
		}
		return nil
	})
	return newest
}

// awaitCompactedCut is awaitCut for a cut that also has the compacted segments of the topic "state".
// Those enter the bucket later than new records do.
func (b *instance) awaitCompactedCut() (newest string) {
	logOf := func(dir string) (content []byte) {
		for _, segment := range value(filepath.Glob(filepath.Join(dir, "data/state-0/*.log")))(b.t) {
			content = append(content, value(os.ReadFile(segment))(b.t)...)
		}
		return content
	}
	testutil.Await(b.t, "a cut has the compacted segments", func() bool {
		newest = b.awaitCut()
		dir := b.t.TempDir()
		run(b.t, dir, b.Binary, "restore", bucketURL, "--copy", "--at", newest,
			"--override", "log.dirs=data")
		return slices.Equal(logOf(dir), logOf(b.Dir))
	})
	return newest
}

// s3InUse is held by the test whose server the environment names.
var s3InUse sync.Mutex

// startS3 starts a server, and directs all programs that start from now on to it.
func startS3(t *testing.T) *s3env.Server {
	s3InUse.Lock()
	t.Cleanup(s3InUse.Unlock)
	server := value(s3env.Start(s3env.MinIO, t.TempDir()))(t)
	t.Cleanup(server.Stop)
	testutil.Must(t, s3env.Setenv(server.Endpoint))
	return server
}

// saveBucket writes each object to a file in the directory "bucket" below dir.
func saveBucket(t *testing.T, server *s3env.Server, dir string) {
	for key := range value(server.List(bucketPrefix))(t) {
		path := filepath.Join(dir, "bucket", key)
		testutil.Must(t, os.MkdirAll(filepath.Dir(path), 0o755))
		testutil.Must(t, os.WriteFile(path, value(server.Get(key))(t), 0o644))
	}
}

// loadBucket replaces the server's objects by those that saveBucket has written.
func loadBucket(t *testing.T, server *s3env.Server, dir string) {
	for key := range value(server.List(bucketPrefix))(t) {
		testutil.Must(t, server.Delete(key))
	}
	objects := os.DirFS(filepath.Join(dir, "bucket"))
	testutil.Must(t, fs.WalkDir(objects, ".", func(key string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		return server.Put(key, value(fs.ReadFile(objects, key))(t))
	}))
}

func restoreBucket(t *testing.T, flags ...string) (dir string) {
	t.Helper()
	dir = t.TempDir()
	overrides := harness.Overrides("log.dirs=data", "object.storage.url="+bucketURL)
	arguments := slices.Concat([]string{"restore", bucketURL}, overrides, flags)
	run(t, dir, program(t, "KAAS_BIN"), arguments...)
	return dir
}
