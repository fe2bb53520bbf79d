package backup

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
	"kaas/meta"
)

// evict does what a leader does with the committed segments below an offset.
func (a *archived) evict(f *fixture, end int64) {
	remote := a.archiver.Committed().Partition("orders-0").Remote(end)
	remote.TopicID = idOf("orders-0")
	testutil.Must(a.t, remotelog.Write(vfs.OS, filepath.Join(f.data, "orders-0"), remote))
	for _, g := range remote.Segments {
		for _, suffix := range layout.SegmentSuffixes {
			testutil.Must(a.t, ignoreAbsent(os.Remove(strings.TrimSuffix(f.path("orders-0", g.BaseOffset), layout.LogSuffix)+suffix)))
		}
	}
}

func newTiered(t *testing.T) (*fixture, *archived) {
	f := newFixture(t)
	f.append("orders-0", 5, nil)
	f.seal("orders-0", 0, 3)
	a := archive(t, nil, f.data)
	a.settle()
	return f, a
}

func TestEvictedSegmentsStayInTheCut(t *testing.T) {
	f, a := newTiered(t)
	want, objects := a.stored(), a.cut().Partitions[0].Segments
	unchanged := func(start int64) {
		t.Helper()
		a.settle()
		a.isStale("", "")
		a.has(want)
		if p := a.cut().Partitions[0]; p.LogStart != start || !p.Tiered || p.Segment(3).Extents[0] != objects[1].Extents[0] {
			t.Fatalf("the cut has %+v", p)
		}
	}
	a.evict(f, 5)
	unchanged(0)
	a.stop()
	f.append("orders-0", 5, batches(5, 6))
	want["/orders-0/00000000000000000005.log"] = string(batches(5, 6))
	unchanged(0)
	_, err := Take(t.Context(), Options{Bucket: a.memory, LogDirs: f.LogDirs, Full: true})
	testutil.Must(t, err)
	a.stop()
	unchanged(0)
	testutil.Must(t, os.Remove(remotelog.Path(filepath.Join(f.data, "orders-0"))))
	unchanged(0)
	f.checkpoint(layout.LogStartName, 4)
	delete(want, "/orders-0/00000000000000000000.log")
	unchanged(4)
}

func TestEvictionDuringACut(t *testing.T) {
	for n := 0; ; n++ {
		f, a := newTiered(t)
		f.append("orders-0", 5, batches(5, 6))
		want, operations := contents(t, f.data), 0
		evicting := &vfs.Faulty{FS: vfs.OS, Before: func(vfs.Op) error {
			if operations++; operations == n+1 {
				a.evict(f, 5)
			}
			return nil
		}}
		a.term.source, a.term.patience = hooked{source: a.term.source, change: func(p *place) { p.volume.FS = evicting }}, time.Minute
		a.term.logs["orders-0"].pinned, a.term.tracked["orders-0"].restUntil = false, 1<<30 // a job would count operations too
		a.round()
		a.isStale("", "")
		if a.has(want); operations <= n {
			break
		}
	}
}

func TestBackupWithoutTheRemoteSegmentsIsRefused(t *testing.T) {
	f, a := newTiered(t)
	a.evict(f, 3)
	const want = "has the offsets 0 to 2 only in object storage"
	fails(t, want)(Take(t.Context(), f.Options))
	f.append("orders-0", 5, oneBatch(5, nil, make([]byte, 2<<20)))
	f.append("other-0", 0, batches(0, 1))
	other := archive(t, nil, f.data)
	for range 2 {
		fails(t, want)(Take(t.Context(), Options{Bucket: other.memory, LogDirs: f.LogDirs}))
		if c := other.cut(); len(c.Partition("orders-0").Segments) != 0 || c.Partition("other-0").End() != 1 {
			t.Errorf("the other bucket has %v", other.objects(""))
		}
	}
}

func tieredManifest() string {
	return "apiVersion: " + meta.APIVersion + "\nkind: KafkaTopic\nmetadata:\n  name: orders\nstatus:\n  topicId: " + meta.UUID(idOf("orders-0")).String() +
		"\n  config:\n    remote.storage.enable: \"true\"\n"
}

func TestTieredTopicsAreMarked(t *testing.T) {
	id := meta.UUID(idOf("orders-0")).String()
	for name, content := range map[string]string{
		"resources/orders.yaml":   tieredManifest(),
		"resources/.kaas/journal": `{"kind":"KafkaTopic","name":"orders","readOnly":true,"status":{"topicId":"` + id + `","config":{"remote.storage.enable":"true"}}}` + "\n",
	} {
		f, a := newTiered(t)
		for _, value := range []string{"true", "false"} {
			f.write(name, []byte(strings.Replace(content, `"true"`, `"`+value+`"`, 1)))
			if a.round(); a.cut().Partitions[0].Tiered != (value == "true") {
				t.Errorf("%s with %s: %+v", name, value, a.cut().Partitions[0])
			}
		}
	}
}

func TestFailedRoundOffersNoCut(t *testing.T) {
	_, a := newTiered(t)
	a.around(func(context.Context, objstore.Op, string, func() error) error { return errInjected })
	if err := a.try(); !errors.Is(err, errInjected) || a.archiver.Committed() != nil {
		t.Errorf("got %v and %v", err, a.archiver.Committed())
	}
}
