package backup

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/limits"
	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/volume"
)

var errTooLarge = errors.New("413 too large")

// refuse fails the uploads of objects with these prefixes.
func (a *archived) refuse(prefixes ...string) {
	a.around(func(_ context.Context, op objstore.Op, key string, call func() error) error {
		for _, prefix := range prefixes {
			if op == objstore.OpPut && strings.HasPrefix(key, prefix) {
				return errTooLarge
			}
		}
		return call()
	})
}

// roundSoon is a round that must not use up the time for a cut.
func (a *archived) roundSoon() {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.t.Context(), 20*time.Second)
	defer cancel()
	_, err := a.archiver.round(ctx, a.term)
	testutil.Must(a.t, err)
}

func TestManyMissingPartitionsAreAwaitedTogether(t *testing.T) {
	const count = 100
	f := newFixture(t)
	for i := range count {
		f.append(fmt.Sprint("many-", i), 0, batches(0, 1))
	}
	a := archive(t, nil, f.data)
	a.archiver.options.patience = 10 * time.Millisecond
	a.follows()
	for i := range count {
		testutil.Must(t, os.RemoveAll(filepath.Join(f.data, fmt.Sprint("many-", i))))
	}
	if a.roundSoon(); len(a.archiver.Status().Stale) != count {
		t.Errorf("stale are %+v", a.archiver.Status().Stale)
	}
}

func TestDamageDuringAnOutageStopsOnlyItsPartition(t *testing.T) {
	f := newFixture(t)
	a := archive(t, nil, f.data)
	a.follows()
	want := a.stored()
	f.append("orders-0", 3, batches(5, 8))
	a.refuse("packs/")
	if err := a.try(); !errors.Is(err, errTooLarge) {
		t.Fatalf("got %v", err)
	}
	damaged := batches(3, 8)
	damaged[len(batches(3, 5))+100]++
	testutil.Must(t, os.WriteFile(f.path("orders-0", 3), damaged, 0o644))
	f.append("other-0", 0, batches(0, 1))
	want["/other-0/00000000000000000000.log"] = string(batches(0, 1))
	a.refuse()
	a.roundSoon()
	a.isStale("orders-0", "damaged batch")
	a.has(want)
}

func TestRefusedFirstUploadFailsTheRounds(t *testing.T) {
	f := newFixture(t)
	f.append("large-0", 0, oneBatch(0, nil, make([]byte, 2<<20)))
	testutil.Must(t, os.Truncate(f.path("large-0", 0), backupSmallPassBytes)) // less would go into packs
	a := archive(t, nil, f.data)
	a.refuse("chunks/")
	for i := range 6 {
		if err := a.try(); i > 0 && !errors.Is(err, errTooLarge) {
			t.Fatalf("round %d: %v", i, err)
		}
		a.term.background.Wait()
	}
	if n := strings.Count(a.logged.String(), errTooLarge.Error()); n != 1 || a.archiver.Status().Err == nil {
		t.Errorf("the status is %+v, and logged was %s", a.archiver.Status(), &a.logged)
	}
	a.refuse()
	testutil.Await(t, "a complete cut", func() bool { return a.try() == nil })
	if end := a.cut().Partition("large-0").End(); end != 1 {
		t.Errorf("the bucket has it up to %d", end)
	}
}

func TestRefusedSegmentsAreReportedOnce(t *testing.T) {
	f := newFixture(t)
	f.seal("orders-0", 0)
	a := archive(t, nil, f.data)
	a.refuse("segments/")
	for range 12 {
		a.follows()
		a.term.background.Wait()
	}
	if n := strings.Count(a.logged.String(), errTooLarge.Error()); n != 1 {
		t.Errorf("logged %s", &a.logged)
	}
}

func TestCutFromAClockThatRanAheadAges(t *testing.T) {
	f := newFixture(t)
	a := archive(t, nil, f.data)
	w, err := bucket.Claim(t.Context(), a.memory, bucket.PlaceAt(vfs.OS, f.data, "one"), bucket.Options{})
	testutil.Must(t, err)
	testutil.Must(t, w.Commit(t.Context(), &bucket.Cut{Time: time.Now().Add(time.Hour)}))
	a.refuse("packs/")
	if err := a.try(); !errors.Is(err, errTooLarge) || a.archiver.Status().LastCut.After(time.Now()) {
		t.Errorf("got %v and %+v", err, a.archiver.Status())
	}
}

func TestEmptiedBucketHasNoLastCut(t *testing.T) {
	f := newFixture(t)
	a := archive(t, nil, f.data)
	a.follows()
	a.stop()
	for key := range a.objects("") {
		testutil.Must(t, a.memory.Delete(t.Context(), []string{key}))
	}
	a.refuse("packs/")
	if err := a.try(); !errors.Is(err, errTooLarge) || !a.archiver.Status().LastCut.IsZero() {
		t.Errorf("got %v and %+v", err, a.archiver.Status())
	}
}

func TestMissingManifestBeginsANewChain(t *testing.T) {
	for missing := range 3 {
		f := newFixture(t)
		a := archive(t, nil, f.data)
		for range 3 {
			a.round()
		}
		key := slices.Sorted(maps.Keys(a.objects("manifests/")))[missing]
		testutil.Must(t, a.memory.Delete(t.Context(), []string{key}))
		for range limits.BucketCheckDeltas {
			a.round()
		}
		a.stop()
		a.follows() // its deletion may warn of the same manifest
		if errs := regexp.MustCompile(`level=ERROR.*`).FindAllString(a.logged.String(), -1); len(errs) != 1 || !strings.Contains(errs[0], "is missing") {
			t.Errorf("without %s, logged was %s", key, &a.logged)
		}
	}
}

func TestRestoreWarnsOfStaleResources(t *testing.T) {
	f := newFixture(t)
	a := archive(t, nil, f.data)
	warns := func(want bool) {
		t.Helper()
		a.round()
		var said lockedText
		_, err := Restore(t.Context(), Options{Bucket: a.memory, LogDirs: []string{testutil.MemoryDir(t)}, RestoreOptions: RestoreOptions{Copy: true}, Progress: &said})
		if err != nil || strings.Contains(said.String(), "resources are as of") != want {
			t.Errorf("the restore said %q, %v", &said, err)
		}
	}
	warns(false)
	testutil.Must(t, os.Remove(filepath.Join(f.data, "resources/user.yaml")))
	warns(true)
	f.write("resources/user.yaml", []byte("kind: KafkaUser"))
	warns(false)
}

func TestFirstPurgeIsNotedOnAFullVolume(t *testing.T) {
	f := newFixture(t)
	archive(t, nil, f.data).round()
	notes := f.notes()
	notes.Volume.FS = &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpMkdir {
			return syscall.ENOSPC
		}
		return nil
	}}
	testutil.Must(t, notes.NotePurged(idOf("orders-0")))
}

func TestCompactionWaitsForALostNote(t *testing.T) {
	f := newFixture(t)
	f.append("orders-0", 5, batches(5, 7))
	f.seal("orders-0", 0, 3)
	a := archive(t, nil, f.data)
	a.settle()
	want, log, lost := a.stored(), volume.AbsentLog{TopicID: idOf("orders-0")}, volume.AbsentRange{From: 1, To: 2}
	testutil.Must(t, errors.Join(f.notes().NoteLost(log, lost), f.notes().NoteLost(log, volume.AbsentRange{From: 20, To: 30})))
	f.write("orders-0/00000000000000000000.log", batches(2, 3))
	f.checkpoint(layout.CleanedToName, 3)
	a.settle()
	a.has(want)
	if notes, err := f.notes().Lost(); len(notes[log]) != 1 || strings.Count(a.logged.String(), f.notes().LostPath(log, lost)) != 1 {
		t.Errorf("the notes are %v, %v; logged was %s", notes, err, &a.logged)
	}
	testutil.Must(t, f.notes().ForgetLost(log, lost))
	f.checkpoint(layout.CleanedToName, 5)
	a.settle()
	a.follows()
}
