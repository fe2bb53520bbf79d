package bucket

import (
	"slices"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

func TestObjectsOutliveTheWindowByAnHour(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		w := newWorld(t)
		p := w.place()
		writer := w.claim(p)
		var cuts []*Cut
		for range 30 {
			if w.pass(20 * time.Minute); restarts {
				writer = w.claim(p)
			}
			cuts = append(cuts, w.roll(writer, 0))
			for i, c := range cuts[:len(cuts)-1] {
				replaced, err := w.now.Sub(cuts[i+1].Time), w.whole(c)
				if replaced <= w.window+bucketGrace && err != nil || replaced > w.window+bucketGrace+2*time.Hour && err == nil {
					t.Fatalf("restarts %v: a cut that was replaced %v ago: %v", restarts, replaced, err)
				}
				if replaced <= w.window {
					w.expect(c.Time.Add(time.Minute), c)
				} else {
					_, err := Load(ctx, w, c.Time)
					wantError(t, err, ErrTooOld, "2h0m0s")
				}
			}
		}
		if n := len(w.keys(manifestsPrefix)); n > 16 {
			t.Errorf("%d manifests are left", n)
		}
	}
}

func TestClockJumpsExpireNothing(t *testing.T) {
	t.Parallel()
	const year = 365 * 24 * time.Hour
	for _, jump := range []struct{ broker, store time.Duration }{{year, 0}, {-year, 0}, {0, year}, {0, -year}} {
		w := newWorld(t)
		p := w.place()
		writer := w.claim(p)
		cuts := []*Cut{w.roll(writer, time.Second)}
		for range 4 {
			w.skew, w.storeSkew = w.skew+jump.broker, w.storeSkew+jump.store
			cuts = append(cuts, w.roll(writer, time.Second))
			w.skew, w.storeSkew = w.skew+jump.broker, w.storeSkew+jump.store
			writer = w.claim(p)
			cuts = append(cuts, w.roll(writer, time.Second))
		}
		for _, c := range cuts {
			testutil.Must(t, w.whole(c))
		}
		if n := len(must(Cuts(ctx, w))); n != len(cuts) {
			t.Errorf("%v: %d of %d cuts are restorable", jump, n, len(cuts))
		}
		for range 6 {
			w.roll(writer, time.Hour)
		}
		wantError(t, w.whole(cuts[0]), ErrDamaged, "")
	}
}

func TestLastCutBeforeALongPauseStaysAndKeepsItsWindow(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.place()
	w.window = 100 * time.Hour
	last := w.roll(w.claim(p), time.Second)
	w.pass(1000 * time.Hour)
	w.expect(w.now, last)
	w.window = KeepWindow
	writer := w.claim(p)
	for range 4 {
		w.roll(writer, 30*time.Hour)
	}
	w.expect(last.Time, last)
}

func TestUploadsWaitForTheirCutAndOrphansGo(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.place()
	crashed := must(upload(w.claim(p), KindSegment, 0))
	writer := w.claim(p)
	waiting, orphan := must(upload(writer, KindSegment, 0)), must(upload(writer, KindChunk, 0))
	dropped := w.roll(writer, time.Second)
	for range 10 {
		w.roll(writer, time.Hour)
	}
	for _, s := range []*Segment{crashed, segmentsOf(dropped)[0]} {
		wantError(t, writer.Commit(ctx, w.cutOf(s)), ErrDropped, s.Extents[0].Object.Key())
		wantError(t, w.whole(w.cutOf(s)), ErrDamaged, "")
	}
	testutil.Must(t, writer.Commit(ctx, w.cutOf(waiting)))
	w.expect(newest, writer.Cut())
	for range 20 {
		w.roll(writer, time.Hour)
	}
	wantError(t, writer.Commit(ctx, w.cutOf(orphan)), ErrDropped, "")
	wantError(t, w.whole(w.cutOf(orphan)), ErrDamaged, "")
}

func TestForeignKeysStay(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	low := ObjectID{Term{}, 1, KindPack}
	foreign := []string{"notes.txt", "claims/", "claims/zzz", "manifests/README", "packs/0/1", low.Key() + ".bak", low.Key() + "/x", "packs/" + Term{}.String() + "/000000000000000A"}
	for _, nested := range []string{"other/", "claims/", "manifests/", "packs/", "chunks/", "segments/"} {
		for _, term := range []Term{{}, {Restore: 9}} {
			foreign = append(foreign, nested+term.claimKey(), nested+manifestName{CutID{term, 1}, 0, true}.key(), nested+low.Key())
		}
	}
	for _, key := range foreign {
		w.overwrite(key, []byte("foreign"))
	}
	writer := w.claim(w.place())
	for range 6 {
		w.expect(newest, w.roll(writer, time.Hour))
	}
	left := w.keys("")
	for _, key := range foreign {
		if !slices.Contains(left, key) {
			t.Errorf("%s was deleted", key)
		}
	}
}

func TestDamagedFloorDeletesNothing(t *testing.T) {
	t.Parallel()
	for _, lost := range []bool{false, true} {
		w := newWorld(t)
		writer := w.claim(w.place())
		for range 5 {
			w.roll(writer, time.Hour)
		}
		if floor := w.keys(manifestsPrefix)[1]; lost {
			w.remove(floor)
		} else {
			w.overwrite(floor, []byte("damaged"))
		}
		w.pass(time.Hour)
		testutil.Must(t, writer.Commit(ctx, w.cutOf(segmentsOf(writer.Cut())...)))
		before := w.keys("")
		wantError(t, writer.Collect(ctx), ErrDamaged, manifestsPrefix)
		if !slices.Equal(before, w.keys("")) {
			t.Fatal("something was deleted")
		}
		w.expect(newest, w.roll(writer, time.Hour)) // the floor moves on
	}
}
