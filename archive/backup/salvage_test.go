package backup

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
)

// brokenChain is a tiered volume and a bucket with two terms. Only the second has the segments 5, 7 and 8.
type brokenChain struct {
	*archived
	f             *fixture
	want          map[string]string
	last          *bucket.Partition
	first, second []string // the terms' manifests
	snapshot      string   // of the volume, early in the second term
}

func newBrokenChain(t *testing.T) *brokenChain {
	f, a := newTiered(t)
	b := &brokenChain{archived: a, f: f, first: slices.Sorted(maps.Keys(a.objects("manifests/")))}
	a.stop()
	a.settle()
	b.snapshot = a.snapshot()
	testutil.Await(t, "the next millisecond", func() bool { return time.Now().UnixMilli() > a.cut().Time.UnixMilli() })
	f.append("orders-0", 5, slices.Concat(oneBatch(5, nil, make([]byte, 8<<20)), batches(6, 7))) // two blocks
	aborted := index.EncodeAbortedAll([]index.AbortedTxn{{ProducerID: 1, FirstOffset: 5, LastOffset: 6, LastStableOffset: 7}})
	f.write(layout.SegmentFile("orders-0", 5, layout.TxnIndexSuffix), aborted)
	for base := int64(7); base < 10; base++ {
		f.append("orders-0", base, batches(base, base+1))
	}
	f.seal("orders-0", 5, 7, 8)
	a.settle()
	a.round()
	b.want, b.last = contents(t, f.data), a.cut().Partitions[0]
	a.evict(f, 8)
	a.stop()
	b.second = slices.Sorted(maps.Keys(a.objects("manifests/")))[len(b.first):]
	return b
}

func (b *brokenChain) remove(keys ...string) {
	testutil.Must(b.t, b.memory.Delete(b.t.Context(), keys))
}

func (b *brokenChain) overwrite(key string) {
	testutil.Must(b.t, b.memory.Put(b.t.Context(), key, strings.NewReader("other"), 5))
}

func (b *brokenChain) full(store objstore.Store, dir string) (Summary, error) {
	return Take(b.t.Context(), Options{Bucket: store, LogDirs: []string{dir}, Full: true, retryTime: time.Nanosecond})
}

// isWhole restores everything, and compares what the cut says of each evicted segment with the lost cut.
func (b *brokenChain) isWhole() {
	b.t.Helper()
	o := Options{Bucket: b.memory, LogDirs: []string{testutil.MemoryDir(b.t)}, RestoreOptions: RestoreOptions{Copy: true}}
	_, err := Restore(b.t.Context(), o)
	if testutil.Must(b.t, err); !maps.Equal(contents(b.t, o.LogDirs...), b.want) {
		b.t.Fatalf("restored %v", slices.Sorted(maps.Keys(contents(b.t, o.LogDirs...))))
	}
	remote, err := remotelog.Read(vfs.OS, filepath.Join(b.f.data, "orders-0"))
	testutil.Must(b.t, err)
	p := b.cut().Partitions[0]
	for _, g := range remote.Segments {
		got, want := *p.Segment(g.BaseOffset), *b.last.Segment(g.BaseOffset)
		if got.Inode = want.Inode; !reflect.DeepEqual(got, want) {
			b.t.Errorf("the cut has %+v, want %+v", got, want)
		}
	}
	if !p.Tiered || !isObject(p.Segment(8)) || len(p.Segment(5).Aborted) != 1 { // a leader may evict 8 by the lost cut
		b.t.Errorf("the cut has %+v with %+v and %+v", p, p.Segment(5), p.Segment(8))
	}
}

func TestFullBackupStartsANewChain(t *testing.T) {
	testutil.SkipIfShort(t)
	for name, damage := range map[string]func(*brokenChain){
		"a delta is missing":             func(b *brokenChain) { b.remove(b.second[1]) },
		"a delta is damaged":             func(b *brokenChain) { b.overwrite(b.second[1]) },
		"the complete one is damaged":    func(b *brokenChain) { b.overwrite(b.second[0]) },
		"the term is missing":            func(b *brokenChain) { b.remove(b.second...) },
		"no complete manifest is left":   func(b *brokenChain) { b.remove(b.first[0], b.second[0]) },
		"no manifest of any term exists": func(b *brokenChain) { b.remove(slices.Concat(b.first, b.second)...) },
	} {
		t.Run(name, func(t *testing.T) {
			b := newBrokenChain(t)
			damage(b)
			if err := b.try(); !errors.Is(err, bucket.ErrDamaged) || !strings.Contains(err.Error(), "kaas backup --full") {
				t.Fatalf("the archiver got %v", err)
			}
			fails(t, "kaas backup --full")(Take(t.Context(), Options{Bucket: b.memory, LogDirs: b.f.LogDirs}))
			before := b.objects("packs/")
			left := func() (n int) {
				for key := range b.objects("") {
					if before[key] > 0 || slices.Contains(b.first, key) || slices.Contains(b.second, key) {
						n++
					}
				}
				return n
			}
			old := left()
			_, err := b.full(b.memory, b.f.data)
			testutil.Must(t, err)
			if b.isWhole(); left() != old {
				t.Errorf("objects were deleted within the window: %v", b.objects(""))
			}

			var ahead atomic.Int64
			b.archiver.options.clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			for range 3 {
				b.settle()
				b.isStale("", "")
				ahead.Add(int64(26 * time.Hour))
			}
			if b.isWhole(); left() > 0 {
				t.Errorf("after the window the bucket has %v\n%s", b.objects(""), &b.logged)
			}
		})
	}
}

func TestEvictionDuringASalvage(t *testing.T) {
	b := newBrokenChain(t)
	b.remove(b.second[1])
	var evict sync.Once
	_, err := b.full(objstore.Intercept(b.memory, func(_ context.Context, op objstore.Op, key string, call func() error) error {
		if op == objstore.OpPut && strings.HasPrefix(key, "chunks/") { // the sealed segments are uploaded by now
			evict.Do(func() { b.evict(b.f, 9) })
		}
		return call()
	}), b.f.data)
	testutil.Must(t, err)
	if b.isWhole(); exists(b.f.path("orders-0", 8)) {
		t.Error("nothing was evicted")
	}
}

func TestSalvageIsRefused(t *testing.T) {
	testutil.SkipIfShort(t)
	for want, volume := range map[string]func(*brokenChain) string{
		"an older copy":  func(b *brokenChain) string { return b.snapshot },
		"another volume": func(b *brokenChain) string { return newFixture(b.t).data },
		"segments/": func(b *brokenChain) string {
			b.remove(b.last.Segment(7).Extents[0].Object.Key())
			return b.f.data
		},
		"the list of remote segments is lost": func(b *brokenChain) string {
			testutil.Must(b.t, os.Remove(remotelog.Path(filepath.Join(b.f.data, "orders-0"))))
			return b.f.data
		},
	} {
		t.Run(want, func(t *testing.T) {
			b := newBrokenChain(t)
			b.remove(b.second[1])
			dir := volume(b)
			before := b.objects("")
			fails(t, want)(b.full(b.memory, dir))
			after := b.objects("")
			maps.DeleteFunc(after, func(key string, _ int64) bool { // only the owner gets as far as a claim
				return dir == b.f.data && before[key] == 0 && strings.HasPrefix(key, "claims/")
			})
			if !maps.Equal(after, before) {
				t.Errorf("the bucket has %v, want %v", after, before)
			}
			fails(t, "kaas backup --full")(Restore(t.Context(), Options{Bucket: b.memory, LogDirs: []string{testutil.MemoryDir(t)}}))
		})
	}
}

// A chain without its last manifests looks whole, and the objects that only they name look like orphans.
func TestEvictedSegmentsOutliveTheLastManifests(t *testing.T) {
	for reason, damage := range map[string]func(dir string) error{
		errLacksRemote.Error(): func(string) error { return nil },
		"not on the volume":    os.RemoveAll,
	} {
		t.Run(reason, func(t *testing.T) {
			b := newBrokenChain(t)
			b.remove(b.second[1:]...)
			b.f.write("resources/orders.yaml", []byte(tieredManifest()))
			testutil.Must(t, damage(filepath.Join(b.f.data, "orders-0")))
			evicted := b.last.Segment(5).Extents[0].Object.Key()
			var ahead atomic.Int64
			b.archiver.options.clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
			for range 4 {
				b.settle()
				b.isStale("orders-0", reason)
				ahead.Add(int64(26 * time.Hour))
			}
			if b.objects("")[evicted] == 0 {
				t.Errorf("%s was deleted, although the volume has evicted its segment", evicted)
			}
		})
	}
}
