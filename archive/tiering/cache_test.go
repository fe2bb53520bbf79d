package tiering

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/archive/bucket"
	"kaas/codec/batch"
	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/remotelog"
)

const patience = 30 * time.Second

// fixture is a bucket in memory, whose GETs a test can hold or fail.
type fixture struct {
	t      *testing.T
	memory *membucket.Store
	writer *bucket.Writer
	log    lockedBuffer
	onGet  atomic.Pointer[func(context.Context, string) error]
	gets   atomic.Int64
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

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{t: t, memory: &membucket.Store{}}
	f.claim()
	return f
}

func (f *fixture) claim() {
	t := f.t
	home := t.TempDir()
	var err error
	f.writer, err = bucket.Claim(t.Context(), f.memory, bucket.Place{Volume: vfs.VolumeAt(vfs.OS, home), Dir: filepath.Join(home, "place"), ClusterID: "c"}, bucket.Options{})
	testutil.Must(t, err)
}

func (f *fixture) hook(onGet func(context.Context, string) error) { f.onGet.Store(&onGet) }

// hold makes GETs wait until the result is called.
func (f *fixture) hold() (resume func()) {
	resumed := make(chan struct{})
	f.hook(func(ctx context.Context, _ string) error {
		select {
		case <-resumed:
		case <-ctx.Done():
		}
		return nil
	})
	return func() { close(resumed) }
}

func (f *fixture) cache(sizeBytes int64, changes ...func(*Cache)) *Cache {
	store := objstore.Intercept(f.memory, func(ctx context.Context, _ objstore.Op, key string, call func() error) error {
		f.gets.Add(1)
		if hook := f.onGet.Load(); hook != nil {
			if err := (*hook)(ctx, key); err != nil {
				return err
			}
		}
		return call()
	})
	c := newCache(CacheOptions{Store: store, Dir: f.t.TempDir(), SizeBytes: sizeBytes, MaxFiles: 1000, Logger: slog.New(slog.NewTextHandler(&f.log, nil))})
	c.timing.tick = time.Millisecond
	for _, change := range changes {
		change(c)
	}
	f.t.Cleanup(c.Close)
	return c.start()
}

// patient keeps reservations however slow the machine is.
func patient(c *Cache) {
	c.timing.finished, c.timing.idle, c.timing.turn, c.timing.abandoned, c.timing.unwanted = time.Hour, time.Hour, time.Hour, time.Hour, time.Hour
}

// testLog has batches of one record, whose timestamp is ten times its offset.
type testLog struct {
	remotelog.Log
	segments []remotelog.Segment
	batches  [][]byte // by offset
}

func (f *fixture) upload(partition int32, segments, batchesEach int, valueBytes func() int) *testLog {
	l := &testLog{Log: remotelog.Log{Topic: "t", TopicID: [16]byte{1}, Partition: partition}}
	for range segments {
		base := len(l.batches)
		for range batchesEach {
			offset := int64(len(l.batches))
			builder := batch.Builder{BaseOffset: offset}
			builder.Append(10*offset, nil, bytes.Repeat([]byte{byte(offset)}, valueBytes()))
			b, err := builder.Build(nil)
			testutil.Must(f.t, err)
			l.batches = append(l.batches, b)
		}
		content := bytes.Join(l.batches[base:], nil)
		s, err := f.writer.PutSegment(f.t.Context(), bucket.SegmentSource{
			TopicID: l.TopicID, Index: partition, Base: int64(base), SizeBytes: int64(len(content)), Log: bytes.NewReader(content),
		})
		testutil.Must(f.t, err)
		remote, _ := s.Remote()
		l.segments = append(l.segments, remote)
	}
	return l
}

func sized(n int) func() int { return func() int { return n } }

func (l *testLog) try(c *Cache, offset, limit int64, maxBytes int, minOneBatch bool) (remotelog.Range, error) {
	segments := l.segments
	for segments[0].EndOffset <= offset {
		segments = segments[1:]
	}
	return c.Read(l.Log, segments, offset, limit, maxBytes, minOneBatch)
}

func await(read func() (remotelog.Range, error)) (r remotelog.Range, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	err = remotelog.Await(ctx, func() (err error) { r, err = read(); return err })
	return r, err
}

func (l *testLog) read(c *Cache, offset int64, maxBytes int) (remotelog.Range, error) {
	return await(func() (remotelog.Range, error) { return l.try(c, offset, math.MaxInt64, maxBytes, true) })
}

// check compares a range with the batches from an offset on, by its descriptor and its map, and releases it.
func (l *testLog) check(r remotelog.Range, from int64) error {
	if r.Len == 0 {
		return fmt.Errorf("nothing at offset %d", from)
	}
	defer r.Pin.Release()
	got := make([]byte, r.Len)
	if _, err := unix.Pread(r.FD, got, r.Offset); err != nil {
		return err
	}
	if want := bytes.Join(l.batches[from:r.NextOffset], nil); !bytes.Equal(got, want) || !bytes.Equal(r.Mem, want) {
		return fmt.Errorf("the %d bytes are not those of offsets %d to %d", r.Len, from, r.NextOffset-1)
	}
	return nil
}

func (l *testLog) consume(c *Cache, from, to int64, maxBytes int) error {
	for from < to {
		r, err := l.read(c, from, maxBytes)
		if err == nil {
			err = l.check(r, from)
		}
		if err != nil {
			return err
		}
		from = r.NextOffset
	}
	return nil
}

func (l *testLog) end() int64 { return int64(len(l.batches)) }

func (l *testLog) key(t *testing.T, segment int) string {
	locator, err := bucket.ParseLocator([]byte(l.segments[segment].Locator))
	testutil.Must(t, err)
	return locator.Object.Key()
}

// countedDirectory knows how many of its files were open at once.
type countedDirectory struct {
	directory
	full   atomic.Bool
	usable atomic.Int64

	mu    sync.Mutex
	files []*os.File
	most  int
}

func counted(d *countedDirectory) func(*Cache) {
	return func(c *Cache) { d.directory, c.dir = c.dir, d }
}

func (d *countedDirectory) create() (*os.File, error) {
	if d.full.Load() {
		return os.OpenFile("/dev/full", os.O_RDWR, 0)
	}
	f, err := d.directory.create()
	open := d.open()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.files, d.most = append(d.files, f), max(d.most, open+1)
	return f, err
}

func (d *countedDirectory) usableBytes() (int64, error) {
	if usable := d.usable.Load(); usable != 0 {
		return usable, nil
	}
	return d.directory.usableBytes()
}

func (d *countedDirectory) open() (n int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, f := range d.files {
		if _, err := f.Stat(); err == nil {
			n++
		}
	}
	return n
}

func TestReadsAreWholeBatchesWithinTheirBounds(t *testing.T) {
	f := newFixture(t)
	random := rand.New(rand.NewPCG(1, 2))
	l := f.upload(0, 1, 3000, func() int { return random.IntN(1 << random.IntN(17)) })
	c := f.cache(64<<20, func(c *Cache) { c.timing.resident = 0 })
	first, err := await(func() (remotelog.Range, error) { return l.try(c, 0, l.end(), math.MaxInt32, true) })
	testutil.Must(t, errors.Join(err, l.check(first, 0)))
	blockEnd := first.NextOffset
	if blockEnd == l.end() || first.More {
		t.Fatalf("the first block ends at %d of %d, More %v", blockEnd, l.end(), first.More)
	}
	for range 2000 {
		offset, maxBytes, minOneBatch := random.Int64N(l.end()), random.IntN(1<<random.IntN(19)), random.IntN(2) == 0
		limit := offset + 1 + random.Int64N(60)
		end, size := min(limit, l.end()), 0
		if offset < blockEnd {
			end = min(end, blockEnd)
		}
		want := offset
		for ; want < end && (size+len(l.batches[want]) <= maxBytes || minOneBatch && want == offset); want++ {
			size += len(l.batches[want])
		}
		r, err := await(func() (remotelog.Range, error) { return l.try(c, offset, limit, maxBytes, minOneBatch) })
		testutil.Must(t, err)
		if r.Len != size || r.More != (want < end) || size > 0 && l.check(r, offset) != nil {
			t.Fatalf("offset %d, limit %d, %d bytes, %v: got %d bytes up to %d, More %v; want %d up to %d", offset, limit, maxBytes, minOneBatch, r.Len, r.NextOffset, r.More, size, want)
		}
	}
	if gets := f.gets.Load(); gets != 3 {
		t.Errorf("%d GETs for a table and two blocks", gets)
	}
	if entries, err := os.ReadDir(c.options.Dir); err != nil || len(entries) > 0 {
		t.Errorf("the directory has %v, %v", entries, err)
	}
}

func TestLookupByTimeReadsOneBlock(t *testing.T) {
	f := newFixture(t)
	l := f.upload(0, 1, 170, sized(100_000))
	c := f.cache(64 << 20)
	for _, q := range []struct{ timestampMs, from, want int64 }{{995, 0, 100}, {1000, 0, 100}, {1000, 120, 120}} {
		r, err := await(func() (remotelog.Range, error) { return c.ReadSince(l.Log, &l.segments[0], q.timestampMs, q.from) })
		testutil.Must(t, errors.Join(err, l.check(r, q.want)))
		if r.NextOffset != q.want+1 {
			t.Errorf("%+v: the range ends at %d", q, r.NextOffset)
		}
	}
	if r, err := c.ReadSince(l.Log, &l.segments[0], 1691, 0); r.Len != 0 || err != nil || f.gets.Load() != 2 {
		t.Errorf("behind the last timestamp: %d bytes, %v, after %d GETs", r.Len, err, f.gets.Load())
	}
}

func TestReadersShareADownloadThatOutlivesThem(t *testing.T) {
	f := newFixture(t)
	l := f.upload(0, 3, 10, sized(1000))
	c := f.cache(1 << 20)
	resume := f.hold()
	var pending remotelog.Pending
	for offset := range int64(10) {
		_, err := l.try(c, offset, l.end(), 1, true)
		if pending = remotelog.PendingOf(err); pending == nil {
			t.Fatalf("a miss returned %v", err)
		}
	}
	resume()
	<-pending.Done()
	if _, err := l.try(c, 0, l.end(), 1, true); remotelog.PendingOf(err) == nil {
		t.Fatalf("a miss of the block returned %v", err)
	}
	testutil.Await(t, "the download", func() bool { return c.Stats().DownloadedBytes == l.segments[0].SizeBytes })
	testutil.Must(t, l.consume(c, 0, 1, 1))
	if gets := f.gets.Load(); gets != 2 {
		t.Errorf("%d GETs for one table and one block; a single read must not prefetch", gets)
	}
}

func TestCachedReadDoesNotAllocate(t *testing.T) {
	f := &fixture{t: t, memory: &membucket.Store{}}
	f.claim()
	l := f.upload(0, 1, 10, sized(1000))
	c := f.cache(1<<20, patient, func(c *Cache) { c.timing.tick = time.Hour })
	testutil.Must(t, l.consume(c, 0, 1, 1))
	if n := testing.AllocsPerRun(1000, func() {
		r, _ := l.try(c, 0, l.end(), 3000, true)
		r.Pin.Release()
	}); n != 0 {
		t.Errorf("%v allocations a read", n)
	}
}

func TestPrefetchDeepensAcrossSegments(t *testing.T) {
	f := newFixture(t)
	l := f.upload(0, 40, 4, sized(1000))
	c := f.cache(1<<20, patient)
	// The second GET of a segment is for its block, and waits for the segment's gate.
	gates, gets := map[string]chan struct{}{}, map[string]*atomic.Int64{}
	for i := range l.segments {
		gates[l.key(t, i)], gets[l.key(t, i)] = make(chan struct{}), new(atomic.Int64)
	}
	var held atomic.Int64
	f.hook(func(ctx context.Context, key string) error {
		if gets[key].Add(1) == 2 {
			held.Add(1)
			defer held.Add(-1)
			select {
			case <-gates[key]:
			case <-ctx.Done():
			}
		}
		return nil
	})
	close(gates[l.key(t, 0)])
	testutil.Must(t, l.consume(c, 0, 4, 1))
	testutil.Await(t, "two blocks are being prefetched", func() bool { return held.Load() == 2 })
	for i, want := range []int64{1 + 8, cachePrefetches} {
		offset := int64(4 + 4*i)
		if _, err := l.try(c, offset, l.end(), 1, true); remotelog.PendingOf(err) == nil {
			t.Fatalf("got %v", err)
		}
		testutil.Await(t, fmt.Sprint(want, " downloads run"), func() bool { return held.Load() == want })
		close(gates[l.key(t, 1+i)])
		testutil.Must(t, l.consume(c, offset, offset+4, 1))
	}
	for i := 3; i < len(l.segments); i++ {
		close(gates[l.key(t, i)])
	}
	testutil.Must(t, l.consume(c, 12, l.end(), 1))
	if s := c.Stats(); s.Requests != 80 {
		t.Errorf("%+v", s)
	}
}

func TestSlowReaderPrefetchesTwoBlocks(t *testing.T) {
	f := newFixture(t)
	l := f.upload(0, 10, 4, sized(1000))
	c := f.cache(1<<20, patient)
	for i := range int64(4) {
		testutil.Must(t, l.consume(c, 4*i, 4*i+4, 1))
		testutil.Await(t, "the prefetch", func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.usage.storedBytes == (i+3)*l.segments[0].SizeBytes
		})
	}
	if gets := f.gets.Load(); gets != 12 {
		t.Errorf("%d GETs for six segments", gets)
	}
}

func TestManyReadersShareASmallCache(t *testing.T) {
	for name, bound := range map[string]func(*Cache){
		"bytes": func(c *Cache) { c.options.SizeBytes = 3 * 9000 },
		"files": func(c *Cache) { c.options.MaxFiles = 3 },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			var dir countedDirectory
			c := f.cache(1<<20, counted(&dir), patient, bound, func(c *Cache) { c.timing.finished = time.Millisecond })
			var readers sync.WaitGroup
			const partitions, segments = 30, 3
			for partition := range int32(partitions) {
				l := f.upload(partition, segments, 8, sized(1000))
				readers.Go(func() {
					if err := l.consume(c, 0, l.end(), 1); err != nil {
						t.Error(err)
					}
				})
			}
			readers.Wait()
			// A prefetched block may have to make room, but none that is being read.
			if s := c.Stats(); dir.most > 3 || s.Misses > partitions*segments {
				t.Errorf("%d files at once, and %+v", dir.most, s)
			}
		})
	}
}

func TestWaitingReaderGetsItsTurn(t *testing.T) {
	for name, change := range map[string]func(*Cache){
		"the other reader has gone": func(c *Cache) { c.timing.idle = 10 * time.Millisecond },
		"the other reader is stuck": func(c *Cache) { c.timing.turn = 10 * time.Millisecond },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			a, b := f.upload(0, 1, 8, sized(1000)), f.upload(1, 1, 8, sized(1000))
			c := f.cache(1, patient, change) // less than one block
			testutil.Must(t, a.consume(c, 0, 1, 1))
			reads := func(l *testLog) bool {
				r, _ := l.try(c, 0, 1, 1, true)
				return l.check(r, 0) == nil
			}
			testutil.Await(t, "the second reader has its block", func() bool {
				if strings.Contains(name, "stuck") {
					reads(a)
				}
				return reads(b)
			})
		})
	}
}

func TestPinnedBlockStaysAndAbandonedDownloadsLeaveTheQueue(t *testing.T) {
	f := newFixture(t)
	a, b := f.upload(0, 1, 8, sized(1000)), f.upload(1, 1, 8, sized(1000))
	var dir countedDirectory
	c := f.cache(10_000, counted(&dir), func(c *Cache) {
		c.timing.idle, c.timing.sweep, c.timing.unwanted = 0, time.Millisecond, 200*time.Millisecond
	})
	r, err := a.read(c, 0, 1<<20)
	testutil.Must(t, err)
	testutil.Await(t, "a queued block", func() bool {
		_, err := b.try(c, 0, 1, 1, true)
		return remotelog.PendingOf(err) != nil && c.Stats().Misses >= 2
	})
	testutil.Await(t, "an empty queue", func() bool { return c.Stats().Waiting == 0 })
	c.Close()
	if _, err := b.try(c, 0, 1, 1, true); !errors.Is(err, remotelog.ErrUnreadable) {
		t.Errorf("a read after Close: %v", err)
	}
	testutil.Must(t, a.check(r, 0))
	if dir.most != 1 || dir.open() != 0 {
		t.Errorf("%d files at once, %d still open", dir.most, dir.open())
	}
}

func TestUnusedEntriesAreDropped(t *testing.T) {
	f := newFixture(t)
	l := f.upload(0, 3, 8, sized(1000))
	var dir countedDirectory
	c := f.cache(1<<20, counted(&dir), func(c *Cache) {
		c.timing.abandoned, c.timing.unused, c.timing.sweep = 100*time.Millisecond, 100*time.Millisecond, time.Millisecond
	})
	testutil.Must(t, l.consume(c, 0, 10, 1))
	testutil.Await(t, "an empty cache", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.entries)+len(c.byEnd)+c.readers.Len()+dir.open() == 0 && c.usage == usage{}
	})
}

func TestCacheLeavesFreeSpaceToOthers(t *testing.T) {
	f := newFixture(t)
	l := f.upload(0, 5, 8, sized(1000))
	var dir countedDirectory
	dir.usable.Store(1 << 20)
	c := f.cache(1<<20, counted(&dir), func(c *Cache) { c.options.KeepFreeBytes = 2 << 20 })
	testutil.Must(t, l.consume(c, 0, l.end(), 1))
	if dir.most != 1 {
		t.Errorf("%d files at once", dir.most)
	}
}

func TestDamagedObjectIsAnErrorUntilItIsBack(t *testing.T) {
	for name, damage := range map[string]func([]byte) []byte{
		"missing":       func([]byte) []byte { return nil },
		"short":         func(b []byte) []byte { return b[:100] },
		"flipped":       func(b []byte) []byte { b[5000] ^= 1; return b },
		"flipped table": func(b []byte) []byte { b[len(b)-1] ^= 1; return b },
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			l := f.upload(0, 3, 8, sized(1000))
			key := l.key(t, 1)
			body, err := f.memory.Get(t.Context(), key, 0, objstore.Whole)
			testutil.Must(t, err)
			content, err := io.ReadAll(body)
			testutil.Must(t, errors.Join(err, f.memory.Delete(t.Context(), []string{key})))
			if damaged := damage(bytes.Clone(content)); damaged != nil {
				testutil.Must(t, f.memory.Put(t.Context(), key, bytes.NewReader(damaged), int64(len(damaged))))
			}
			c := f.cache(1 << 20)
			testutil.Must(t, l.consume(c, 0, 8, 1))
			testutil.Await(t, "three failures", func() bool {
				if _, err := l.read(c, 8, 1); !errors.Is(err, remotelog.ErrUnreadable) || !strings.Contains(err.Error(), key) {
					t.Fatalf("got %v", err)
				}
				return c.Stats().Failures >= 3
			})
			testutil.Must(t, l.consume(c, 16, 24, 1))
			if log := f.log.String(); strings.Count(log, "\n") != 1 || !strings.Contains(log, key) || !strings.Contains(log, "topic=t partition=0") {
				t.Errorf("the log is %q", log)
			}
			testutil.Must(t, f.memory.Put(t.Context(), key, bytes.NewReader(content), int64(len(content))))
			testutil.Eventually(t, func() error { return l.consume(c, 8, 16, 1) })
		})
	}
}

func TestOutageIsWaitedOutWithBackoff(t *testing.T) {
	f := newFixture(t)
	l := f.upload(0, 1, 8, sized(1000))
	c := f.cache(1 << 20)
	f.hook(func(context.Context, string) error {
		if f.gets.Load() <= 3 {
			return errors.New("503 SlowDown")
		}
		return nil
	})
	began := time.Now()
	testutil.Must(t, l.consume(c, 0, 8, 1))
	if took, log := time.Since(began), f.log.String(); took < 7*cacheRetryFirst || strings.Count(log, "\n") != 1 || !strings.Contains(log, "SlowDown") {
		t.Errorf("after %v the log is %q", took, log)
	}
}

func TestCloseEndsDownloadsAndWakesReaders(t *testing.T) {
	f := newFixture(t)
	l := f.upload(0, 1, 8, sized(1000))
	c := f.cache(1 << 20)
	f.hold()
	_, err := l.try(c, 0, 1, 1, true)
	testutil.Await(t, "the GET", func() bool { return f.gets.Load() == 1 })
	c.Close()
	<-remotelog.PendingOf(err).Done()
	if log := f.log.String(); log != "" {
		t.Errorf("the log is %q", log)
	}
}

func TestFullDirectoryIsAClearError(t *testing.T) {
	f := newFixture(t)
	l := f.upload(0, 1, 8, sized(1000))
	var dir countedDirectory
	dir.full.Store(true)
	c := f.cache(1<<20, counted(&dir))
	_, err := l.read(c, 0, 1)
	if !errors.Is(err, remotelog.ErrUnreadable) || !strings.Contains(f.log.String(), "no space left on device; free space there, or set object.storage.cache.dir") {
		t.Errorf("got %v, and the log is %q", err, f.log.String())
	}
	dir.full.Store(false)
	testutil.Eventually(t, func() error { return l.consume(c, 0, 8, 1) })
}

func TestPrepareDirectory(t *testing.T) {
	dir := t.TempDir()
	testutil.Must(t, PrepareDirectory(filepath.Join(dir, "new")))
	file := filepath.Join(dir, "file")
	testutil.Must(t, os.WriteFile(file, nil, 0o600))
	if err := PrepareDirectory(file); err == nil || !strings.Contains(err.Error(), file) || !strings.Contains(err.Error(), "object.storage.cache.dir") {
		t.Errorf("got %v", err)
	}
}

// A truncated file has no resident pages, as after reclaim, and cannot be read back.
func TestBlockThatCannotBeReadBackIsDownloadedAgain(t *testing.T) {
	f := newFixture(t)
	l := f.upload(0, 1, 8, sized(1000))
	var dir countedDirectory
	c := f.cache(1<<20, counted(&dir), func(c *Cache) { c.timing.resident = 0 })
	testutil.Must(t, l.consume(c, 0, 1, 1))
	dir.mu.Lock()
	err := dir.files[0].Truncate(0)
	dir.mu.Unlock()
	testutil.Must(t, err)
	testutil.Must(t, l.consume(c, 0, 8, 1))
	if gets := f.gets.Load(); gets != 3 {
		t.Errorf("%d GETs", gets)
	}
	testutil.Await(t, "the first file's close", func() bool { return dir.open() == 1 })
}
