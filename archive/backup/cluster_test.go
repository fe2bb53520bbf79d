package backup

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/cluster/assignment"
	"kaas/cluster/sharedvolume"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// withoutResources stands in for the caches of brokers, which these tests do not start.
type withoutResources struct{ *cluster }

func (withoutResources) readResources(_ context.Context, m *manifest) error {
	m.NodeID = -1
	return nil
}

// awaitSealed waits for the checksums of segments, which the store writes some time after a roll.
func (v *victim) awaitSealed(bases ...int64) {
	for _, base := range bases {
		testutil.Await(v.t, "the segment is sealed", func() bool {
			return slices.ContainsFunc(v.dirs, func(dir string) bool {
				_, err := os.Stat(layout.SegmentFile(filepath.Join(dir, "t-0"), base, layout.SumsSuffix))
				return err == nil
			})
		})
	}
}

// Until a roll is durable, the records are only in a pack. The next term uploads the segment, once.
func TestRollThatEndsAfterATermIsUploadedByTheNext(t *testing.T) {
	v := startVictim(t)
	slowDisk, resume := context.WithCancel(t.Context())
	defer resume()
	v.delay.Store(new(func(op vfs.Op) {
		if strings.Contains(op.Name, layout.SegmentFile("t-0", 2, layout.SumsSuffix)) {
			<-slowDisk.Done()
		}
	}))
	v.create("abcde")
	v.awaitSealed(0)
	a := archive(t, nil, v.dirs...)
	a.settle()
	if isObject(a.cut().Partitions[0].Segment(2)) || len(a.restoredKeys()) != 5 {
		t.Fatalf("during the roll, the bucket has %v with %v", a.objects(""), a.restoredKeys())
	}
	a.stop()
	resume()
	testutil.Must(t, v.store.Close(t.Context()))
	for _, uploads := range []bool{true, false} {
		n := a.recordBytes(a.settle)
		if (n > 0) != uploads || !isObject(a.cut().Partitions[0].Segment(2)) {
			t.Errorf("a term has uploaded %d bytes, and left %v", n, a.objects(""))
		}
		a.stop()
	}
}

// A standalone volume becomes a cluster's, whose broker then fails.
func TestArchiverFollowsATakeover(t *testing.T) {
	v := startVictim(t)
	v.create("abcde")
	v.awaitSealed(0, 2)
	a := archive(t, nil, v.dirs...)
	a.settle()
	a.stop()
	testutil.Must(t, v.store.Close(t.Context()))
	logger := slog.New(slog.DiscardHandler)
	pool, err := sharedvolume.Open(t.Context(), sharedvolume.Options{Dirs: v.dirs, Logger: logger})
	testutil.Must(t, err)
	defer func() { testutil.Must(t, pool.Close()) }()
	a.term, err = beginTerm(t.Context(), a.archiver.options, withoutResources{&cluster{scanner: newScanner(logger), pool: pool}})
	testutil.Must(t, err)
	if n := a.recordBytes(a.settle); n != 0 {
		t.Errorf("the migration has cost %d bytes", n)
	}

	// The holder appends a record that it never commits.
	holder := &fixture{t: t, data: filepath.Dir(a.term.logs["t-0"].path)}
	info, err := os.Stat(holder.path("t-0", 4))
	testutil.Must(t, err)
	holder.append("t-0", 4, oneBatch(5, []byte("dropped"), nil))
	if a.round(); a.cut().Partitions[0].End() != 6 {
		t.Fatalf("the cut has %+v", a.cut().Partitions[0])
	}
	update := func(change func(*assignment.Change, *assignment.Topic)) {
		_, err := pool.Log().Update(t.Context(), func(c *assignment.Change) error { change(c, c.EditTopic([16]byte{1})); return nil })
		testutil.Must(t, err)
	}
	successor := &fixture{t: t, data: pool.Home().IncarnationDir(2)}
	testutil.Must(t, os.CopyFS(filepath.Join(successor.data, "t-0"), os.DirFS(filepath.Join(holder.data, "t-0"))))
	successor.write(layout.SegmentFile("t-0", 4, layout.LengthSuffix), recovery.Length{SizeBytes: info.Size(), EndOffset: 5}.Encode())
	successor.append("t-0", 5, nil)
	update(func(c *assignment.Change, topic *assignment.Topic) {
		topic.Partitions[0].Holder = c.AddIncarnation(assignment.Incarnation{NodeID: 5, Phase: assignment.Running}).ID
		topic.Partitions[0].Epoch++
	})
	packs := len(a.objects("packs/"))
	a.settle()
	if a.isStale("", ""); len(a.objects("packs/")) != packs || a.cut().Partitions[0].End() != 5 || len(a.restoredKeys()) != 5 {
		t.Errorf("the takeover has left %v with %v", a.objects(""), a.restoredKeys())
	}

	testutil.Must(t, os.RemoveAll(filepath.Join(successor.data, "t-0")))
	a.round()
	if a.isStale("t-0", "is not in incarnation 2"); a.cut().Partitions[0].End() != 5 {
		t.Errorf("without its directory, the cut has %+v", a.cut().Partitions[0])
	}
	update(func(c *assignment.Change, topic *assignment.Topic) { c.RemoveTopic(topic.ID) })
	a.round()
	a.isStale("t-0", "no deletion is recorded")
	testutil.Must(t, a.term.notes.NotePurged([16]byte{1}))
	if a.round(); len(a.cut().Partitions) != 0 {
		t.Errorf("a deleted topic leaves %+v", a.cut().Partitions[0])
	}
}

// A takeover splits the segment that has the recovery point, which can lag behind a roll. Eviction
// needs the same boundaries in the bucket, although that has later segments already.
func TestSegmentThatATakeoverSplitsIsReplaced(t *testing.T) {
	f := newFixture(t)
	f.append("orders-0", 5, batches(5, 7))
	f.seal("orders-0", 0, 3)
	a := archive(t, nil, f.data)
	a.follows()
	want := a.stored()

	length := recovery.Length{SizeBytes: int64(len(batches(3, 4))), EndOffset: 4}
	f.write(layout.SegmentFile("orders-0", 3, layout.LengthSuffix), length.Encode())
	sums := layout.SegmentFile(filepath.Join(f.data, "orders-0"), 3, layout.SumsSuffix)
	testutil.Must(t, os.Remove(sums))
	f.append("orders-0", 4, batches(4, 5))
	f.seal("orders-0", 4)
	want["/orders-0/00000000000000000003.log"] = string(batches(3, 4))
	want["/orders-0/00000000000000000004.log"] = string(batches(4, 5))
	a.settle()
	a.isStale("", "")
	a.has(want)
	for _, s := range a.cut().Partitions[0].Segments[:3] {
		if _, whole := s.Locator(); !whole {
			t.Errorf("segment %d is not one object, so it cannot be evicted", s.Base)
		}
	}
	if n := a.recordBytes(a.settle); n != 0 {
		t.Errorf("%d bytes are uploaded again", n)
	}
}
