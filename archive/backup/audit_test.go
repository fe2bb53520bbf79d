package backup

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"kaas/archive/bucket"
	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
	"kaas/logstore/volume"
)

// expire deletes objects as a lifecycle rule does.
func (a *archived) expire(prefix string) {
	a.t.Helper()
	keys := slices.Collect(maps.Keys(a.objects(prefix)))
	if len(keys) == 0 {
		a.t.Fatalf("the bucket has no %s", prefix)
	}
	testutil.Must(a.t, a.memory.Delete(a.t.Context(), keys))
}

// audited makes enough rounds for an audit and its repairs, and reports whether one counted as failing.
func (a *archived) audited() (failed bool) {
	for range auditRounds + 4 {
		err := a.try()
		failed = failed || err != nil || a.archiver.Status().Damage != nil
		if a.term != nil {
			a.term.background.Wait()
		}
	}
	return failed
}

func (a *archived) isSound() {
	a.t.Helper()
	_, err := Verify(a.t.Context(), Options{Bucket: a.memory})
	if s := a.archiver.Status(); err != nil || s.Err != nil || s.Damage != nil {
		a.t.Fatalf("verified with %v; the status is %+v\n%s", err, s, &a.logged)
	}
}

// newWithAllKinds has a cut with segment objects, a chunk and packs.
func newWithAllKinds(t *testing.T) (*fixture, *archived) {
	f, a := newTiered(t)
	f.append("orders-0", 5, batches(5, 6))
	a.term.tracked["orders-0"].gatherAt = 1
	a.settle()
	f.append("orders-0", 5, batches(6, 7))
	f.append("other-0", 0, batches(0, 1))
	a.settle()
	return f, a
}

func TestMissingObjectsAreUploadedAgain(t *testing.T) {
	for _, prefix := range []string{"segments/", "chunks/", "packs/", "manifests/", "claims/", ""} {
		for _, when := range []string{"running", "stopped"} {
			t.Run(prefix+when, func(t *testing.T) {
				f, a := newWithAllKinds(t)
				if when == "stopped" {
					a.stop()
				}
				a.expire(prefix)
				f.append("orders-0", 5, batches(7, 8))
				failed := a.audited()
				a.isSound()
				a.follows()
				if !isObject(a.cut().Partition("orders-0").Segment(0)) {
					t.Error("a sealed segment cannot be tiered any more")
				}
				if prefix != "claims/" && !strings.Contains(a.logged.String(), "level=ERROR") {
					t.Errorf("logged %s", &a.logged)
				}
				if !failed && slices.Contains([]string{"segments/", "chunks/", "packs/"}, prefix) {
					t.Error("the backup has not counted as failing meanwhile")
				}
			})
		}
	}
}

func TestCommandUploadsMissingObjectsAgain(t *testing.T) {
	for _, prefix := range []string{"segments/", "chunks/", "packs/", ""} {
		f, a := newWithAllKinds(t)
		a.stop()
		a.expire(prefix)
		_, err := Take(t.Context(), Options{Bucket: a.memory, LogDirs: f.LogDirs})
		testutil.Must(t, err)
		a.isSound()
		a.has(contents(t, f.data))
	}
}

func TestOnlyTheShortObjectIsUploadedAgain(t *testing.T) {
	_, a := newWithAllKinds(t)
	key := a.cut().Partition("orders-0").Segment(3).Extents[0].Object.Key()
	want := a.objects("")[key]
	testutil.Must(t, a.memory.Put(t.Context(), key, strings.NewReader("short"), 5))
	if got := a.recordBytes(func() { a.audited() }); got != want {
		t.Errorf("uploaded %d bytes, want %d", got, want)
	}
	a.isSound()
}

func TestLostEvictedSegmentFailsTheBackup(t *testing.T) {
	f, a := newWithAllKinds(t)
	a.evict(f, 3)
	a.expire("segments/")
	a.audited()
	const want = "kafka-delete-records.sh below offset 3"
	before := a.archiver.Status().LastCut
	f.append("other-0", 0, batches(1, 2))
	a.audited()
	s := a.archiver.Status()
	fails(t, want)(Summary{}, s.Damage)
	if !s.LastCut.Equal(before) || a.cut().Partition("other-0").End() != 2 || len(a.objects("segments/")) != 1 {
		t.Errorf("the status is %+v, and the bucket has %v", s, a.objects(""))
	}
	if strings.Count(a.logged.String(), "level=ERROR") != 2 {
		t.Errorf("logged %s", &a.logged)
	}
	a.stop()
	for _, full := range []bool{false, true} {
		fails(t, want)(Take(t.Context(), Options{Bucket: a.memory, LogDirs: f.LogDirs, Full: full}))
	}
	a.round()
	fails(t, want)(Summary{}, a.archiver.Status().Damage)
	f.checkpoint(layout.LogStartName, 3)
	a.round()
	a.isSound()
}

func TestEmptiedPrefixWithEvictedSegmentsFailsTheBackup(t *testing.T) {
	for _, restart := range []bool{false, true} {
		f, a := newWithAllKinds(t)
		a.evict(f, 3)
		if restart {
			a.stop()
		}
		a.expire("")
		a.audited()
		a.audited()
		if s := a.archiver.Status(); s.Err == nil && s.Damage == nil || len(a.objects("claims/")) > 4 {
			t.Errorf("the status is %+v, and the bucket has %v", s, a.objects(""))
		}
		f.checkpoint(layout.LogStartName, 3) // as DeleteRecords does
		testutil.Must(t, remotelog.Write(vfs.OS, filepath.Join(f.data, "orders-0"), new(remotelog.File)))
		a.audited()
		a.audited()
		a.isSound()
	}
}

func TestArchiverStartsANewChain(t *testing.T) {
	b := newBrokenChain(t)
	b.remove(b.second[1])
	log, lost := volume.AbsentLog{TopicID: idOf("orders-0")}, volume.AbsentRange{From: 8, To: 9}
	testutil.Must(t, b.f.notes().NoteLost(log, lost))
	for range 3 {
		if err := b.try(); !errors.Is(err, bucket.ErrDamaged) {
			t.Fatalf("with lost records: %v", err)
		}
	}
	testutil.Must(t, b.f.notes().ForgetLost(log, lost))
	b.round()
	b.isWhole()
}

func TestAuditsCostFewRequests(t *testing.T) {
	_, a := newWithAllKinds(t)
	var listings atomic.Int64
	a.around(func(_ context.Context, op objstore.Op, key string, call func() error) error {
		if op == objstore.OpGet || op == objstore.OpList && key != "claims/" && key != "manifests/" {
			listings.Add(1)
		}
		return call()
	})
	const rounds = 42
	for range rounds {
		a.round()
		a.term.background.Wait()
	}
	if n := listings.Load(); n == 0 || n > rounds/auditRoundsPerRequest {
		t.Errorf("%d requests in %d rounds", n, rounds)
	}
}
