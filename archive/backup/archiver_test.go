package backup

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/volume"
)

// archived is a volume with an archiver whose rounds the test makes.
type archived struct {
	t        *testing.T
	dirs     []string
	memory   *membucket.Store
	archiver *Archiver
	term     *term
	logged   lockedBuffer
	// intercept runs around each request, if it is set.
	intercept atomic.Pointer[objstore.Interceptor]
}

type lockedBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (b *lockedBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.Write(p)
}

func (b *lockedBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.b.String()
}

func archive(t *testing.T, memory *membucket.Store, dirs ...string) *archived {
	a := &archived{t: t, dirs: dirs, memory: cmp.Or(memory, new(membucket.Store))}
	store := objstore.Intercept(a.memory, func(ctx context.Context, op objstore.Op, key string, call func() error) error {
		if f := a.intercept.Load(); f != nil {
			return (*f)(ctx, op, key, call)
		}
		return call()
	})
	a.archiver = NewArchiver(ArchiverOptions{Store: store, LogDirs: dirs, Logger: slog.New(slog.NewTextHandler(&a.logged, nil)), patience: time.Nanosecond})
	t.Cleanup(a.stop)
	return a
}

func (a *archived) around(f objstore.Interceptor) { a.intercept.Store(&f) }

// stop is the end of the process.
func (a *archived) stop() {
	a.term.close()
	a.term = nil
}

func (a *archived) try() (err error) {
	a.term, err = a.archiver.round(a.t.Context(), a.term)
	return err
}

func (a *archived) round() {
	a.t.Helper()
	testutil.Must(a.t, a.try())
}

// settle makes rounds until the uploads beside them have nothing left to do.
func (a *archived) settle() {
	a.t.Helper()
	for range 20 {
		if err := a.try(); !errors.Is(err, errFirstUpload) {
			testutil.Must(a.t, err)
		}
		a.term.background.Wait()
		if !slices.ContainsFunc(slices.Collect(maps.Values(a.term.tracked)), func(p *tracked) bool { return p.job != nil }) {
			return
		}
	}
	a.t.Fatal("the uploads do not end")
}

func (a *archived) cut() *bucket.Cut {
	a.t.Helper()
	c, err := bucket.Load(a.t.Context(), a.memory, time.Time{})
	testutil.Must(a.t, err)
	return c
}

// stored returns the bucket's newest cut in the form of contents.
func (a *archived) stored() map[string]string {
	a.t.Helper()
	c, files := a.cut(), map[string]string{}
	for _, f := range c.Files {
		files["/"+f.Path] = string(f.Content)
	}
	for _, p := range c.Partitions {
		for _, s := range p.Segments {
			var content strings.Builder
			for _, e := range s.Extents {
				testutil.Must(a.t, bucket.ReadExtent(a.t.Context(), a.memory, e, &content))
			}
			files[layout.SegmentFile("/"+p.Name, s.Base, layout.LogSuffix)] = content.String()
		}
	}
	return files
}

func (a *archived) has(want map[string]string) {
	a.t.Helper()
	got := a.stored()
	for _, name := range slices.Concat(slices.Sorted(maps.Keys(want)), slices.Sorted(maps.Keys(got))) {
		if g, inBucket := got[name]; g != want[name] || !inBucket || len(got) != len(want) {
			a.t.Fatalf("the bucket has %v, want %v; %s has %d bytes, want %d\n%s", slices.Sorted(maps.Keys(got)), slices.Sorted(maps.Keys(want)), name, len(g), len(want[name]), &a.logged)
		}
	}
}

// follows makes a round, after which the bucket must be as the volume is.
func (a *archived) follows() {
	a.t.Helper()
	a.round()
	a.isStale("", "")
	a.has(contents(a.t, a.dirs...))
}

func (a *archived) isStale(name, reason string) {
	a.t.Helper()
	stale := a.archiver.Status().Stale
	if name == "" && len(stale) > 0 || name != "" && (len(stale) != 1 || stale[0].Name != name || !strings.Contains(stale[0].Reason, reason)) {
		a.t.Fatalf("stale are %+v, want %q with %q", stale, name, reason)
	}
}

// recordBytes counts what do uploads besides manifests and claims.
func (a *archived) recordBytes(do func()) (sum int64) {
	before := a.objects("")
	do()
	for key, size := range a.objects("") {
		if _, old := before[key]; !old && !strings.HasPrefix(key, "manifests/") && !strings.HasPrefix(key, "claims/") {
			sum += size
		}
	}
	return sum
}

func (a *archived) objects(prefix string) map[string]int64 {
	listed, err := a.memory.List(a.t.Context(), prefix, "")
	testutil.Must(a.t, err)
	sizes := map[string]int64{}
	for _, o := range listed {
		sizes[o.Key] = o.SizeBytes
	}
	return sizes
}

func (f *fixture) path(partition string, base int64) string {
	return layout.SegmentFile(filepath.Join(f.data, partition), base, layout.LogSuffix)
}

// seal does what a broker does once a sealed segment is durable.
func (f *fixture) seal(partition string, bases ...int64) {
	for _, base := range bases {
		f.write(layout.SegmentFile(partition, base, layout.SumsSuffix), nil)
	}
}

// checkpoint writes one offset of orders-0 into a file of the log directory.
func (f *fixture) checkpoint(name string, offset int64) {
	var offsets checkpoint.Offsets
	offsets.Add("orders", 0, offset)
	testutil.Must(f.t, offsets.Write(vfs.OS, f.data, name))
}

func (f *fixture) notes() volume.Absences {
	return volume.AbsencesAt(vfs.OS, f.data)
}

func idOf(partition string) (id [16]byte) {
	copy(id[:], partition)
	return id
}

func otherBatches(from, to int64) (out []byte) {
	for offset := from; offset < to; offset++ {
		out = append(out, oneBatch(offset, []byte("other"), nil)...)
	}
	return out
}

func copyOf(t *testing.T, dir string) string {
	into := testutil.MemoryDir(t)
	testutil.Must(t, os.CopyFS(into, os.DirFS(dir)))
	return into
}

// snapshot copies the volume once the work beside the rounds no longer writes to it.
func (a *archived) snapshot() string {
	if a.term != nil {
		a.term.background.Wait()
	}
	return copyOf(a.t, a.dirs[0])
}

func TestRoundsUploadOnlyNewBytes(t *testing.T) {
	f := newFixture(t)
	for i := range 50 {
		f.append(fmt.Sprint("many-", i), 0, batches(0, 1))
	}
	a := archive(t, nil, f.data)
	uploads := func(want int) {
		t.Helper()
		packs := len(a.objects("packs/"))
		if got := a.recordBytes(a.follows); got != int64(want) || len(a.objects("packs/")) != packs+min(want, 1) {
			t.Fatalf("uploaded %d bytes, want %d in one pack", got, want)
		}
	}
	uploads(len(batches(0, 5)) + 50*len(batches(0, 1)))
	manifests := len(a.objects("manifests/"))
	if uploads(0); len(a.objects("manifests/")) <= manifests {
		t.Error("an idle round has written no manifest, so a restore would take the cluster for stopped")
	}
	large := oneBatch(5, nil, make([]byte, 3<<20))
	f.append("orders-0", 3, large)
	f.append("orders-0", 6, batches(6, 7))
	f.append("many-7", 0, batches(1, 2))
	uploads(len(large) + len(batches(6, 7)) + len(batches(1, 2)))

	a.stop()
	f.data = blockClone(t, f.data, "{}") // with other inodes
	a = archive(t, a.memory, f.data)
	f.append("orders-0", 6, batches(7, 8))
	uploads(len(batches(7, 8)))
	if n := a.term.descriptors.open.Load(); n != 0 || len(a.term.logs["orders-0"].segments) != 1 {
		t.Errorf("between rounds %d files are open, and %d segments are followed", n, len(a.term.logs["orders-0"].segments))
	}
}

func TestSegmentsAndChunksReplacePacks(t *testing.T) {
	f := newFixture(t)
	a := archive(t, nil, f.data)
	a.archiver.options.gatherRounds = 6
	a.settle()
	if isObject(a.cut().Partitions[0].Segments[0]) {
		t.Fatal("a segment that may not be durable has become an object")
	}
	f.seal("orders-0", 0)
	for offset := int64(5); offset < 14; offset++ {
		f.append("orders-0", 3, batches(offset, offset+1))
		a.follows()
		a.term.background.Wait()
	}
	segments := a.cut().Partitions[0].Segments
	if tail := segments[1].Extents; !isObject(segments[0]) || tail[0].Object.Kind != bucket.KindChunk || len(tail) > 7 {
		t.Errorf("the segments are in %+v and %+v", segments[0].Extents, tail)
	}
	a.stop()
	if n := a.recordBytes(a.round); n != 0 || len(a.objects("segments/")) != 1 {
		t.Errorf("a restart has uploaded %d bytes", n)
	}
}

// hang makes the uploads of objects with a prefix wait until the result is called.
func (a *archived) hang(prefix string) (release func()) {
	released := make(chan struct{})
	a.around(func(ctx context.Context, op objstore.Op, key string, call func() error) error {
		if op == objstore.OpPut && strings.HasPrefix(key, prefix) {
			select {
			case <-released:
			case <-ctx.Done():
			}
		}
		return call()
	})
	return func() { close(released) }
}

func TestCompactedSegmentsAreUploadedBesideTheRounds(t *testing.T) {
	f := newFixture(t)
	f.append("orders-0", 5, batches(5, 7))
	f.append("orders-0", 7, batches(7, 8))
	f.seal("orders-0", 0, 3, 5)
	a := archive(t, nil, f.data)
	a.settle()

	release, want := a.hang("segments/"), contents(t, f.data)
	testutil.Must(t, errors.Join(os.Remove(f.path("orders-0", 3)), os.Remove(strings.TrimSuffix(f.path("orders-0", 3), ".log")+layout.SumsSuffix)))
	f.write("orders-0/00000000000000000000.log", batches(4, 5))
	f.write("orders-0/00000000000000000005.log", batches(6, 7))
	f.checkpoint(layout.CleanedToName, 7)
	f.append("orders-0", 7, batches(8, 9))
	want["/orders-0/00000000000000000007.log"] = string(batches(7, 9))
	a.round()
	a.round()
	a.has(want)
	release()
	a.settle()
	a.follows()

	// The cleaner takes a segment of which the bucket has only a part.
	f.append("orders-0", 7, batches(9, 10))
	f.append("orders-0", 10, batches(10, 11))
	f.write("orders-0/00000000000000000005.log", oneBatch(6, nil, nil))
	f.write("orders-0/00000000000000000007.log", batches(9, 10))
	a.follows()
}

func TestLargeFirstUploadRunsBesideTheRounds(t *testing.T) {
	f := newFixture(t)
	for base := range int64(4) {
		f.append("large-0", base, oneBatch(base, nil, make([]byte, 1<<20)))
	}
	f.seal("large-0", 0, 1, 2)
	a := archive(t, nil, f.data)
	a.hang("chunks/")
	testutil.Await(t, "a cut with the sealed segments", func() bool {
		if err := a.try(); !errors.Is(err, errFirstUpload) {
			t.Fatal(err)
		}
		c := a.term.writer.Cut()
		return c != nil && len(c.Partition("large-0").Segments) == 3
	})
	c, status := a.cut(), a.archiver.Status()
	if c.Partition("orders-0").End() != 5 || c.Partition("large-0").State() != bucket.Uploading || !status.LastCut.IsZero() || status.PendingBytes < 1<<20 || status.Err != nil {
		t.Errorf("the cut has %+v, and the status is %+v", c.Partition("large-0"), status)
	}
	a.stop()
	a = archive(t, a.memory, f.data)
	if a.settle(); len(a.objects("segments/")) != 3 || len(a.objects("chunks/")) != 1 || len(a.objects("packs/")) != 1 || a.archiver.Status().LastCut.IsZero() {
		t.Errorf("after a restart the bucket has %v", a.objects(""))
	}
	a.follows()
}

func TestUncommittedTailIsReplaced(t *testing.T) {
	for name, rewrite := range map[string]func(*fixture){
		"by more":          func(f *fixture) { f.append("orders-0", 3, otherBatches(6, 12)) },
		"by less":          func(f *fixture) { f.append("orders-0", 3, otherBatches(6, 7)) },
		"by a new segment": func(f *fixture) { f.append("orders-0", 6, otherBatches(6, 8)) },
		"up to the same roll": func(f *fixture) {
			f.append("orders-0", 3, otherBatches(6, 9))
			f.append("orders-0", 9, nil)
		},
	} {
		for _, restart := range []bool{false, true} {
			t.Run(name, func(t *testing.T) {
				f := newFixture(t)
				f.checkpoint(layout.RecoveryPointName, 5)
				a := archive(t, nil, f.data)
				a.follows()
				f.append("orders-0", 3, batches(5, 9))
				a.follows()
				before := a.stored()
				if restart {
					a.stop()
				}
				testutil.Must(t, os.Truncate(f.path("orders-0", 3), int64(len(batches(3, 6)))))
				a.round()
				a.isStale("orders-0", "it ends at offset 6, and the bucket has it up to 9")
				a.has(before)
				rewrite(f)
				if n := a.recordBytes(a.follows); n >= int64(len(batches(3, 9))) {
					t.Errorf("uploaded %d bytes, with those that have stayed", n)
				}
			})
		}
	}
}

func TestOlderCopyIsRefused(t *testing.T) {
	f := newFixture(t)
	unused := copyOf(t, f.data)
	a := archive(t, nil, f.data)
	a.follows()
	snapshot := a.snapshot()
	testutil.Await(t, "the next millisecond", func() bool { return time.Now().UnixMilli() > a.cut().Time.UnixMilli() })
	f.append("orders-0", 3, batches(5, 6))
	a.follows()
	for dir, want := range map[string]string{snapshot: "an older copy", unused: "another volume"} {
		other := archive(t, a.memory, dir)
		for range 3 {
			if err := other.try(); !errors.Is(err, bucket.ErrRefused) || !other.archiver.Status().Refused || other.archiver.Committed() != nil {
				t.Fatalf("got %v", err)
			}
		}
		if text := other.logged.String(); strings.Count(text, want) != 1 {
			t.Errorf("want %q once in %s", want, text)
		}
	}
	a.follows() // they have deposed nobody
}

func TestOlderCopyOfOnePartitionStaysOut(t *testing.T) {
	f := newFixture(t)
	f.checkpoint(layout.RecoveryPointName, 5)
	a := archive(t, nil, f.data)
	a.follows()
	want := a.stored()
	f.checkpoint(layout.RecoveryPointName, 4)
	f.write("orders-0/00000000000000000003.log", batches(3, 4))
	for _, more := range [][]byte{nil, otherBatches(4, 7), nil} {
		f.append("orders-0", 3, more)
		a.round()
		a.isStale("orders-0", "an older copy")
		a.has(want)
		a.stop()
	}
	_, err := Take(t.Context(), Options{Bucket: a.memory, LogDirs: f.LogDirs, Full: true}) // the remedy
	testutil.Must(t, err)
	a.follows()
}

func TestMissingFilesStayInTheBucket(t *testing.T) {
	remove := func(names ...string) func(*fixture) {
		return func(f *fixture) {
			for _, name := range names {
				testutil.Must(t, os.RemoveAll(filepath.Join(f.data, name)))
			}
		}
	}
	for name, c := range map[string]struct {
		damage        func(*fixture)
		stale, reason string
	}{
		"first segment": {remove("orders-0/00000000000000000000.log"), "", ""},
		"last segment":  {remove("orders-0/00000000000000000003.log"), "orders-0", "the bucket has it up to 5"},
		"all segments":  {remove("orders-0/00000000000000000000.log", "orders-0/00000000000000000003.log"), "orders-0", "has no segment"},
		"partition":     {remove("orders-0"), "orders-0", "no deletion is recorded"},
		"resources":     {remove("resources"), "resources", "no such file"},
		"their content": {remove("resources/user.yaml"), "resources", "is empty"},
		"a flipped bit in new records": {func(f *fixture) {
			damaged := batches(5, 7)
			damaged[100]++
			f.append("orders-0", 3, damaged)
		}, "orders-0", "damaged batch"},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.append("other-0", 0, batches(0, 1))
			a := archive(t, nil, f.data)
			a.follows()
			want := a.stored()
			c.damage(f)
			for end := int64(2); end < 5; end++ {
				f.append("other-0", 0, batches(end-1, end))
				want["/other-0/00000000000000000000.log"] = string(batches(0, end))
				a.round()
				a.isStale(c.stale, c.reason)
				if a.has(want); end == 3 && c.stale != "resources" {
					a.stop()
				}
			}
			if n := strings.Count(a.logged.String(), "level=ERROR"); n != min(len(c.stale), 1) {
				t.Errorf("logged %s", &a.logged)
			}
		})
	}
}

func TestRecordsLeaveByLogStartAndPurge(t *testing.T) {
	f := newFixture(t)
	a := archive(t, nil, f.data)
	a.follows()
	testutil.Must(t, os.Remove(f.path("orders-0", 0)))
	f.checkpoint(layout.LogStartName, 4)
	if a.follows(); a.cut().Partitions[0].LogStart != 4 {
		t.Errorf("the log starts at %d", a.cut().Partitions[0].LogStart)
	}

	// The trash renames it, and a new topic takes its name.
	stray := layout.AsideDir("orders", 0, checkpoint.RandomUUID(), layout.StrayDirSuffix)
	testutil.Must(t, os.Rename(filepath.Join(f.data, "orders-0"), filepath.Join(f.data, stray)))
	f.checkpoint(layout.LogStartName, 0)
	f.append("orders-0", 0, nil)
	testutil.Must(t, checkpoint.WritePartitionMetadata(vfs.OS, filepath.Join(f.data, "orders-0"), [16]byte{9}))
	if n := a.recordBytes(a.follows); n != 0 {
		t.Errorf("the trash has cost %d bytes", n)
	}
	testutil.Must(t, f.notes().NotePurged(idOf("orders-0")))
	testutil.Must(t, os.RemoveAll(filepath.Join(f.data, stray)))
	a.follows()
}

func TestBackupIntoABucket(t *testing.T) {
	f := newFixture(t)
	large := oneBatch(5, nil, make([]byte, 2<<20))
	f.append("orders-0", 3, large)
	f.seal("orders-0", 0)
	a := archive(t, nil, f.data)
	o := Options{Bucket: a.memory, LogDirs: f.LogDirs, retryTime: time.Nanosecond}
	take := func(wantCopied int) {
		t.Helper()
		s, err := Take(t.Context(), o)
		if testutil.Must(t, err); s.CopiedBytes < int64(wantCopied) || s.CopiedBytes > int64(wantCopied)+200 { // a trailer
			t.Fatalf("copied %d bytes, want %d", s.CopiedBytes, wantCopied)
		}
		a.has(contents(t, f.data))
	}
	take(len(batches(0, 5)) + len(large))
	take(0)
	a.follows()
	f.append("orders-0", 3, batches(6, 7))
	take(len(batches(6, 7)))
	if err := a.try(); !errors.Is(err, bucket.ErrDeposed) {
		t.Fatalf("got %v", err)
	}
	a.follows() // the running archiver goes on
	a.stop()

	for _, prefix := range []string{"packs/", "chunks/", "segments/"} {
		testutil.Must(t, a.memory.Delete(t.Context(), slices.Collect(maps.Keys(a.objects(prefix)))))
	}
	o.Full, o.BytesPerSecond = true, 20<<20
	began := time.Now()
	if take(len(batches(0, 5)) + len(large) + len(batches(6, 7))); time.Since(began) < 100*time.Millisecond {
		t.Errorf("2 MiB at 20 MiB/s took %v", time.Since(began))
	}

	want := a.stored()
	testutil.Must(t, os.RemoveAll(filepath.Join(f.data, "orders-0")))
	fails(t, "The backup is unchanged")(Take(t.Context(), o))
	o.Full = false
	fails(t, "1 of 1 partitions were not backed up, such as orders-0")(Take(t.Context(), o))
	a.has(want)
}

func TestArchiverWaitsForTheCommand(t *testing.T) {
	f := newFixture(t)
	a := archive(t, nil, f.data)
	a.follows()
	command := objstore.Intercept(a.memory, func(_ context.Context, op objstore.Op, key string, call func() error) error {
		if op == objstore.OpPut && strings.HasPrefix(key, "packs/") {
			for range 3 {
				if err := a.try(); !errors.Is(err, bucket.ErrDeposed) {
					t.Errorf("got %v", err)
				}
			}
		}
		return call()
	})
	_, err := Take(t.Context(), Options{Bucket: command, LogDirs: f.LogDirs, Full: true})
	testutil.Must(t, err)
	a.follows()

	a.stop()
	f.write(filepath.Join(layout.BucketName, busyName), []byte("s3://memory\nof a command that was killed"))
	a.archiver.options.busyTimeout = time.Millisecond
	testutil.Await(t, "a round", func() bool { return a.try() == nil })
}

func TestRunOutlivesTheBucket(t *testing.T) {
	f := newFixture(t)
	a := archive(t, nil, f.data)
	a.archiver.options.Interval = time.Millisecond
	var away atomic.Bool
	away.Store(true)
	a.around(func(_ context.Context, _ objstore.Op, key string, call func() error) error {
		if away.Load() {
			return errors.New("cannot reach " + key)
		}
		return call()
	})
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() { a.archiver.Run(ctx) })
	defer running.Wait()
	defer cancel()
	for end := int64(6); end < 8; end++ {
		failed := a.archiver.Status().FailedRounds
		f.append("orders-0", 3, batches(end-1, end))
		testutil.Await(t, "failed rounds", func() bool { return a.archiver.Status().FailedRounds > failed+3 })
		away.Store(false)
		began := time.Now()
		testutil.Must(t, a.archiver.Flush(ctx))
		if s := a.archiver.Status(); s.Err != nil || s.LastCut.Before(began) || s.SizeBytes != int64(len(batches(0, end))) {
			t.Errorf("the status is %+v", s)
		}
		a.has(contents(t, f.data))
		if n := strings.Count(a.logged.String(), "level=ERROR"); n != int(end-5) {
			t.Errorf("logged %s", &a.logged)
		}
		away.Store(true)
	}
}
