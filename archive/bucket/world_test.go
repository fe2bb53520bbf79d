package bucket

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/internal/objstore"
	"kaas/internal/testkit/membucket"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

var (
	ctx     = context.Background()
	errLost = errors.New("the connection broke")
)

// world is a bucket with a clock. It fails the test if a key gets two contents.
type world struct {
	*membucket.Store
	t      testing.TB
	now    time.Time
	window time.Duration
	// skew is added to the times of cuts, and storeSkew to the times of objects.
	skew, storeSkew time.Duration

	mu       sync.Mutex
	sums     map[string]uint32
	requests map[objstore.Op]int
}

func newWorld(t testing.TB) *world {
	w := &world{t: t, now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC), window: 2 * time.Hour, sums: map[string]uint32{}, requests: map[objstore.Op]int{}}
	w.Store = &membucket.Store{Clock: func() time.Time { return w.now.Add(w.storeSkew) }}
	return w
}

func (w *world) Put(ctx context.Context, key string, body io.ReaderAt, sizeBytes int64) error {
	content, err := io.ReadAll(io.NewSectionReader(body, 0, sizeBytes))
	testutil.Must(w.t, err)
	w.mu.Lock()
	if sum, ok := w.sums[key]; ok && sum != crc32c.Sum(content) {
		w.t.Errorf("%s is written with two contents", key)
	}
	w.sums[key] = crc32c.Sum(content)
	w.mu.Unlock()
	return w.Store.Put(ctx, key, body, sizeBytes)
}

// store counts requests.
func (w *world) store() objstore.Store {
	return objstore.Intercept(w, func(_ context.Context, op objstore.Op, _ string, call func() error) error {
		w.mu.Lock()
		w.requests[op]++
		w.mu.Unlock()
		return call()
	})
}

func (w *world) pass(d time.Duration) { w.now = w.now.Add(d) }

func (w *world) options() Options {
	return Options{Window: w.window, Clock: func() time.Time { return w.now }}
}

func (w *world) place() Place {
	return Place{vfs.Volume{FS: vfs.OS, Local: true}, filepath.Join(testutil.MemoryDir(w.t), "kaas-bucket"), "cluster"}
}

// clone copies a volume's place.
func (w *world) clone(p Place) Place {
	c := w.place()
	for _, term := range must(p.Terms()) {
		testutil.Must(w.t, c.Record(w, term))
	}
	return c
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func (w *world) claim(p Place) *Writer {
	w.t.Helper()
	writer, err := Claim(ctx, w.store(), p, w.options())
	testutil.Must(w.t, err)
	return writer
}

func (w *world) keys(prefix string) (keys []string) {
	for _, o := range must(w.List(ctx, prefix, "")) {
		keys = append(keys, o.Key)
	}
	return keys
}

func (w *world) content(key string) []byte {
	return must(io.ReadAll(must(w.Get(ctx, key, 0, objstore.Whole))))
}

func (w *world) overwrite(key string, content []byte) {
	testutil.Must(w.t, w.Store.Put(ctx, key, bytes.NewReader(content), int64(len(content))))
}

func (w *world) remove(keys ...string) { testutil.Must(w.t, w.Delete(ctx, keys)) }

// upload returns a segment of one offset that holds a text.
func upload(writer *Writer, kind Kind, base int64) (*Segment, error) {
	text := fmt.Sprint("segment ", base)
	id, err := writer.Put(ctx, kind, strings.NewReader(text), int64(len(text)))
	s := &Segment{Base: base, End: base + 1, SizeBytes: int64(len(text)), Extents: []Extent{{id, 0, int64(len(text)), crc32c.Sum([]byte(text))}}}
	if kind == KindSegment {
		s.TableBytes = 1
	}
	return s, err
}

func segmentsOf(c *Cut) []*Segment {
	if c == nil {
		return nil
	}
	return slices.Clone(c.Partitions[0].Segments)
}

func (w *world) cutOf(segments ...*Segment) *Cut {
	return &Cut{Time: w.now.Add(w.skew), Partitions: []*Partition{{Name: "t-0", Segments: segments}}}
}

// roll commits a cut whose only segment is new, and collects.
func (w *world) roll(writer *Writer, after time.Duration) *Cut {
	w.t.Helper()
	w.pass(after)
	var base int64
	if c := writer.Cut(); c != nil {
		base = c.Partitions[0].End()
	}
	testutil.Must(w.t, writer.Commit(ctx, w.cutOf(must(upload(writer, KindPack+Kind(base%3), base)))))
	testutil.Must(w.t, writer.Collect(ctx))
	return writer.Cut()
}

func (w *world) whole(c *Cut) error {
	for _, p := range c.Partitions {
		for _, s := range p.Segments {
			for _, e := range s.Extents {
				if err := ReadExtent(ctx, w, e, io.Discard); err != nil {
					return fmt.Errorf("cut %s: %w", c.ID, err)
				}
			}
		}
	}
	return nil
}

// expect checks that a time gives a cut with all its objects.
func (w *world) expect(at time.Time, want *Cut) {
	w.t.Helper()
	got, err := Load(ctx, w, at)
	testutil.Must(w.t, err)
	if got.ID != want.ID || !equalCuts(got, want) {
		w.t.Fatalf("at %v: got the cut %s, want %s with its content", at, got.ID, want.ID)
	}
	testutil.Must(w.t, w.whole(got))
}

func equalCuts(a, b *Cut) bool {
	return a.NodeID == b.NodeID && a.FilesStaleSinceMs == b.FilesStaleSinceMs && a.NextProducerID == b.NextProducerID && slices.EqualFunc(a.Files, b.Files, equalFiles) &&
		slices.EqualFunc(a.Partitions, b.Partitions, equalPartitions)
}

func wantError(t testing.TB, err, class error, text string) {
	t.Helper()
	if !errors.Is(err, class) || !strings.Contains(err.Error(), text) {
		t.Fatalf("got %v, want an error of the class %q with %q", err, class, text)
	}
}

// logOf returns batches of two records, with these timestamps.
func logOf(base int64, valueBytes int, timestampsMs ...int64) (log []byte) {
	for i, timestampMs := range timestampsMs {
		var b batch.Builder
		b.Append(timestampMs, nil, make([]byte, valueBytes))
		b.Append(timestampMs, nil, nil)
		v := batch.View(must(b.Build(nil)))
		v.SetBaseOffset(base + 2*int64(i))
		log = append(log, v...)
	}
	return log
}
