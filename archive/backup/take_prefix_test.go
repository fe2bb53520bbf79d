package backup

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
)

// passWindows makes rounds until all earlier cuts have expired.
func (a *archived) passWindows() {
	a.t.Helper()
	a.stop()
	var ahead atomic.Int64
	a.archiver.options.clock = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	for range 4 {
		a.settle()
		ahead.Add(int64(26 * time.Hour))
	}
	a.stop()
}

// stoppedProduction has evicted the offsets 0 to 4.
func stoppedProduction(t *testing.T) (*fixture, *archived) {
	f, a := newTiered(t)
	a.archiver.options.Installation = "shop/kaas"
	a.stop()
	a.settle()
	a.evict(f, 5)
	a.settle()
	a.stop()
	return f, a
}

// blockClone returns a copy of a volume that knows only this much of where it was.
func blockClone(t *testing.T, dir, origin string) string {
	clone := copyOf(t, dir)
	testutil.Must(t, os.WriteFile(filepath.Join(clone, layout.BucketName, "origin"), []byte(origin), 0o644))
	return clone
}

// cloned starts an archiver on a clone whose directories look like the original's.
func (a *archived) cloned(installation string) *archived {
	clone := archive(a.t, a.memory, blockClone(a.t, a.dirs[0], `{"installation":"shop/kaas"}`))
	clone.archiver.options.Installation = installation
	return clone
}

func (a *archived) forced() *archived {
	a.t.Helper()
	_, err := Take(a.t.Context(), Options{Bucket: a.memory, LogDirs: a.dirs, TakePrefix: true})
	testutil.Must(a.t, err)
	return a
}

var copies = map[string]func(production *archived) *archived{
	"a copy of the files":          func(a *archived) *archived { return archive(a.t, a.memory, a.snapshot()) },
	"a clone in another namespace": func(a *archived) *archived { return a.cloned("staging/kaas") },
}

var takers = map[string]func(production *archived) *archived{
	"a forced restore": func(a *archived) *archived {
		o := Options{Bucket: a.memory, LogDirs: []string{testutil.MemoryDir(a.t)}}
		o.Force = true
		_, err := Restore(a.t.Context(), o)
		testutil.Must(a.t, err)
		return archive(a.t, a.memory, o.LogDirs...)
	},
	"a forced copy":  func(a *archived) *archived { return copies["a copy of the files"](a).forced() },
	"a forced clone": func(a *archived) *archived { return a.cloned("staging/kaas").forced() },
	"a clone that only production notices": func(a *archived) *archived {
		clone := a.cloned("shop/kaas")
		clone.settle()
		if err := a.try(); !errors.Is(err, bucket.ErrOtherCopy) {
			a.t.Fatalf("production got %v", err)
		}
		return clone
	},
}

func TestCopyLeavesThePrefixToProduction(t *testing.T) {
	for name, copyOf := range copies {
		t.Run(name, func(t *testing.T) {
			f, a := stoppedProduction(t)
			other, before := copyOf(a), a.objects("")
			for range 2 {
				err := other.try()
				if !errors.Is(err, bucket.ErrCopy) || !strings.Contains(err.Error(), "kaas backup --force s3://memory") {
					t.Fatalf("the copy got %v", err)
				}
			}
			if !maps.Equal(a.objects(""), before) {
				t.Errorf("the copy has changed the bucket to %v", a.objects(""))
			}
			f.append("orders-0", 5, batches(5, 7))
			if a.settle(); a.cut().Partition("orders-0").End() != 7 {
				t.Error("production has no backup")
			}
		})
	}
}

func TestCopyNeitherBacksUpNorReserves(t *testing.T) {
	_, a := stoppedProduction(t)
	other := archive(t, a.memory, a.snapshot())
	fails(t, "is a copy")(Take(t.Context(), Options{Bucket: a.memory, LogDirs: other.dirs, Full: true}))
	a.settle()
	if err := other.try(); !errors.Is(err, bucket.ErrOtherCopy) || len(a.objects("reservations/")) > 0 {
		t.Errorf("the copy got %v, and the bucket has %v", err, a.objects(""))
	}
}

func TestCopyOfARestoredVolumeIsACopy(t *testing.T) {
	_, a := stoppedProduction(t)
	restored := takers["a forced restore"](a)
	if err := archive(t, a.memory, restored.snapshot()).try(); !errors.Is(err, bucket.ErrCopy) {
		t.Errorf("the copy got %v", err)
	}
	restored.settle()
}

func TestPrefixOfItsOwnDoesNotMakeACopyProduction(t *testing.T) {
	a := archive(t, nil, newFixture(t).data)
	a.follows()
	a.stop()
	staging := archive(t, nil, a.snapshot())
	for range 2 {
		staging.follows()
		staging.stop()
	}
	if err := archive(t, a.memory, staging.dirs...).try(); !errors.Is(err, bucket.ErrRefused) {
		t.Errorf("with production's URL the copy got %v", err)
	}
	a.follows()
}

func TestRenamedVolumeKeepsItsPrefix(t *testing.T) {
	f := newFixture(t)
	a := archive(t, nil, f.data)
	a.follows()
	a.stop()
	moved := filepath.Join(testutil.MemoryDir(t), "moved")
	testutil.Must(t, os.Rename(f.data, moved))
	archive(t, a.memory, moved).follows()
}

// dropOrders deletes the topic, and lets the bucket's clean-up run.
func (a *archived) dropOrders() {
	a.settle()
	testutil.Must(a.t, os.WriteFile(a.term.notes.PurgedPath(idOf("orders-0")), nil, 0o644))
	testutil.Must(a.t, os.RemoveAll(filepath.Join(a.dirs[0], "orders-0")))
	a.passWindows()
	if a.cut().Partition("orders-0") != nil {
		a.t.Fatal("the cut still has the topic")
	}
}

func TestProductionTakesItsPrefixBack(t *testing.T) {
	for name, take := range takers {
		t.Run(name, func(t *testing.T) {
			f, a := stoppedProduction(t)
			want := a.stored()
			other := take(a)
			other.dropOrders()
			if !strings.Contains(other.logged.String(), "kaas backup --release") {
				t.Errorf("nothing says why objects stay:\n%s", &other.logged)
			}

			f.append("orders-0", 5, batches(5, 7))
			want["/orders-0/00000000000000000005.log"] = string(batches(5, 7))
			o := Options{Bucket: a.memory, LogDirs: f.LogDirs}
			fails(t, "kaas backup --force")(Take(t.Context(), o))
			o.TakePrefix = true
			_, err := Take(t.Context(), o)
			testutil.Must(t, err)
			if err := other.try(); !errors.Is(err, bucket.ErrOtherCopy) {
				t.Errorf("the other volume got %v", err)
			}

			// The cuts alone must keep the objects from now on.
			_, err = Take(t.Context(), Options{Bucket: a.memory, LogDirs: f.LogDirs, Release: true})
			testutil.Must(t, err)
			a.passWindows()
			a.isStale("", "")
			a.has(want)
		})
	}
}

func TestReleaseLetsReservedSegmentsExpire(t *testing.T) {
	f, a := stoppedProduction(t)
	restored := takers["a forced restore"](a)
	restored.dropOrders()
	release := Options{Bucket: a.memory, LogDirs: f.LogDirs, Release: true}
	fails(t, "another volume")(Take(t.Context(), release))
	if left := a.objects("segments/"); len(left) != 2 {
		t.Fatalf("the bucket has %v, want both evicted segments", left)
	}
	release.LogDirs = restored.dirs
	_, err := Take(t.Context(), release)
	testutil.Must(t, err)
	if len(a.objects("segments/"))+len(a.objects("reservations/")) > 0 {
		t.Errorf("the bucket has %v", a.objects(""))
	}

	before := a.objects("")
	force := Options{Bucket: a.memory, LogDirs: f.LogDirs, TakePrefix: true}
	fails(t, "lacks 2 segments that have left this volume")(Take(t.Context(), force))
	if !maps.Equal(a.objects(""), before) {
		t.Errorf("a forced backup that cannot succeed has changed the bucket to %v", a.objects(""))
	}
}

func TestRestartsReserveNothing(t *testing.T) {
	_, a := stoppedProduction(t)
	a.dropOrders()
	if len(a.objects("segments/"))+len(a.objects("reservations/")) > 0 {
		t.Errorf("the bucket has %v", a.objects(""))
	}
}

func TestForceKeepsEarlierCuts(t *testing.T) {
	f, a := stoppedProduction(t)
	want := a.stored()
	for _, dir := range []string{f.data, a.snapshot()} { // the owner, and then a snapshot
		before, err := bucket.Cuts(t.Context(), a.memory)
		testutil.Must(t, err)
		_, err = Take(t.Context(), Options{Bucket: a.memory, LogDirs: []string{dir}, TakePrefix: true})
		testutil.Must(t, err)
		after, err := bucket.Cuts(t.Context(), a.memory)
		if err != nil || !slices.Equal(after[:len(after)-1], before) {
			t.Errorf("the cuts went from %v to %v (%v)", before, after, err)
		}
		a.has(want)
	}
}

func TestForceDoesNotTakeAnotherClustersPrefix(t *testing.T) {
	_, a := newTiered(t)
	place := a.term.place
	place.Dir, place.ClusterID = testutil.MemoryDir(t), "other"
	_, err := bucket.Claim(t.Context(), a.memory, place, bucket.Options{Force: true, Salvage: true})
	if !errors.Is(err, bucket.ErrOtherCluster) {
		t.Errorf("got %v", err)
	}
	a.round()
}
