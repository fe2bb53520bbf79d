package bucket

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"kaas/internal/limits"
	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
)

var newest time.Time

func (w *world) restore(at time.Time) (*Writer, Place) {
	w.t.Helper()
	w.pass(time.Second)
	writer, err := ClaimRestore(ctx, w, at, w.options())
	testutil.Must(w.t, err)
	testutil.Must(w.t, writer.Commit(ctx, w.cutOf(segmentsOf(writer.Cut())...)))
	p := w.place()
	testutil.Must(w.t, p.Record(w, writer.Term()))
	return writer, p
}

func TestOtherVolumesAreRefusedAndDeposeNobody(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.place()
	w.roll(w.claim(p), time.Second)
	snapshot := w.clone(p)
	writer := w.claim(p)
	w.roll(writer, time.Second)
	other := w.place()
	other.ClusterID = "other"

	_, err := Claim(ctx, w, other, w.options())
	wantError(t, err, ErrOtherCluster, `belongs to cluster "cluster"`)
	for _, volume := range []Place{other, snapshot, w.place()} {
		_, err = Claim(ctx, w, volume, w.options())
		wantError(t, err, ErrRefused, "kaas restore")
		_, err = NewFollower(w, volume).Poll(ctx)
		wantError(t, err, ErrRefused, "kaas restore")
	}
	older := errors.New("an older copy")
	_, err = Claim(ctx, w, w.clone(p), Options{Accept: func(*Cut) error { return older }})
	wantError(t, err, older, "")
	w.expect(newest, w.roll(writer, time.Second))
}

func TestSecondClusterIsRefusedBeforeTheFirstCut(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	if _, found, err := must(takeSurvey(ctx, w)).owner(ctx); found || err != nil {
		t.Fatal(found, err)
	}
	_, err := Load(ctx, w, newest)
	wantError(t, err, ErrEmpty, "s3://memory")
	writer, other := w.claim(w.place()), w.place()
	other.ClusterID = "other"
	_, err = Claim(ctx, w, other, w.options())
	wantError(t, err, ErrOtherCluster, "prefix of its own")
	w.roll(writer, time.Second)
	if id, found, err := must(takeSurvey(ctx, w)).owner(ctx); id != "cluster" || !found || err != nil {
		t.Fatal(id, found, err)
	}
}

func TestLateManifestOfADeposedTermDoesNotCount(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.place()
	old, follower := w.claim(p), NewFollower(w, p)
	first := w.roll(old, time.Second)
	seen := must(follower.Poll(ctx))
	successor := w.claim(p)
	w.pass(time.Second)
	late := w.cutOf(must(upload(old, KindPack, 7)))
	wantError(t, old.Commit(ctx, late), ErrDeposed, "has claimed")
	if got := must(follower.Poll(ctx)); got != seen || seen.ID != first.ID {
		t.Fatalf("the follower returned %s, which is not committed", got.ID)
	}
	second := w.roll(successor, time.Second)
	w.expect(late.Time, first)
	if cuts := must(Cuts(ctx, w)); !slices.Equal(cuts, []CutInfo{{first.ID, first.Time}, {second.ID, second.Time}}) {
		t.Fatal(cuts)
	}
	if got := must(follower.Poll(ctx)); got.ID != second.ID {
		t.Fatal(got.ID)
	}
}

func TestClaimLoadsWhatWasCommittedJustBeforeIt(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.place()
	old := w.claim(p)
	w.roll(old, time.Second)
	s := objstore.Intercept(w, func(_ context.Context, op objstore.Op, _ string, call func() error) error {
		if op == objstore.OpPut {
			w.roll(old, time.Second)
		}
		return call()
	})
	if got := must(Claim(ctx, s, p, w.options())).Cut(); got.ID != old.Cut().ID {
		t.Fatalf("loaded %s, and %s is committed", got.ID, old.Cut().ID)
	}
}

func TestManifestWithALostResponse(t *testing.T) {
	t.Parallel()
	for _, arrives := range []bool{false, true} {
		w, failing := newWorld(t), false
		s := objstore.Intercept(w, func(_ context.Context, op objstore.Op, key string, call func() error) error {
			if !failing || op != objstore.OpPut || !strings.HasPrefix(key, manifestsPrefix) {
				return call()
			} else if arrives {
				testutil.Must(t, call())
			}
			return errLost
		})
		writer := must(Claim(ctx, s, w.place(), w.options()))
		kept := segmentsOf(w.roll(writer, time.Second))
		failing = true
		for range 2 { // a complete manifest that drops the segment
			w.pass(time.Hour)
			wantError(t, writer.Commit(ctx, w.cutOf()), errLost, "")
		}
		failing = false
		for range 12 { // until that manifest has been the floor
			w.pass(time.Hour / 2)
			testutil.Must(t, writer.Commit(ctx, w.cutOf(kept...)))
			testutil.Must(t, writer.Collect(ctx))
			w.expect(newest, writer.Cut())
			must(Cuts(ctx, w))
		}
	}
}

func TestMemoryOfAFailedCutMayBeReused(t *testing.T) {
	t.Parallel()
	w, failure := newWorld(t), error(nil)
	s := objstore.Intercept(w, func(_ context.Context, _ objstore.Op, _ string, call func() error) error {
		return errors.Join(call(), failure)
	})
	writer := must(Claim(ctx, s, w.place(), w.options()))
	first, second := must(upload(writer, KindPack, 0)), must(upload(writer, KindPack, 0))
	failure = errLost
	wantError(t, writer.Commit(ctx, w.cutOf(first)), errLost, "")
	failure, first.Extents[0] = nil, second.Extents[0]
	testutil.Must(t, writer.Commit(ctx, w.cutOf(first)))
	w.expect(newest, writer.Cut())
}

func TestRestoreToAnEarlierCut(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.place()
	old, follower := w.claim(p), NewFollower(w, p)
	first, second := w.roll(old, time.Second), w.roll(old, time.Hour)
	_, err := ClaimRestore(ctx, w, first.Time.Add(-time.Second), w.options())
	wantError(t, err, ErrTooOld, "from 2026-01-01T00:00:01.000Z to 2026-01-01T01:00:01.000Z")
	w.roll(old, time.Hour) // which has fenced nobody

	restorer, volume := w.restore(first.Time)
	w.expect(second.Time, second)
	wantError(t, old.Commit(ctx, w.cutOf()), ErrDeposed, "")
	_, err = Claim(ctx, w, p, w.options())
	wantError(t, err, ErrRefused, "kaas restore has claimed")
	_, err = follower.Poll(ctx)
	wantError(t, err, ErrRefused, "")
	w.expect(newest, restorer.Cut())

	writer := w.claim(volume)
	for range 12 { // the floor passes the cuts that had dropped the segment
		w.pass(time.Hour / 2)
		testutil.Must(t, writer.Commit(ctx, w.cutOf(segmentsOf(first)...)))
		testutil.Must(t, writer.Collect(ctx))
		w.expect(newest, writer.Cut())
	}
	wantError(t, w.whole(second), ErrDamaged, "no such object")
}

func TestRestoreThatCrashesAfterItsClaim(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.place()
	last := w.roll(w.claim(p), time.Second)
	crashed := must(ClaimRestore(ctx, w, newest, w.options()))
	_, err := Claim(ctx, w, p, w.options())
	wantError(t, err, ErrRefused, "run the restore again")
	restorer, volume := w.restore(newest)
	if !equalCuts(restorer.Cut(), last) {
		t.Fatal("the second restore has another cut")
	}
	wantError(t, crashed.Commit(ctx, w.cutOf()), ErrDeposed, "")
	w.expect(newest, w.roll(w.claim(volume), time.Second))
}

func TestEmptiedBucket(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.place()
	writer := w.claim(p)
	w.roll(writer, time.Second)
	follower := NewFollower(w, p)
	must(follower.Poll(ctx))

	w.remove(w.keys(manifestsPrefix)...)
	if c := must(follower.Poll(ctx)); c != nil {
		t.Fatalf("a leader may still evict by the cut %s", c.ID)
	}
	_, err := Claim(ctx, w, p, w.options())
	wantError(t, err, ErrDamaged, "are missing")
	w.remove(w.keys(claimsPrefix)...)
	_, err = Claim(ctx, w, p, w.options())
	wantError(t, err, ErrDamaged, "has records")
	wantError(t, writer.Commit(ctx, writer.Cut()), ErrDeposed, "has disappeared")

	w.remove(w.keys("")...)
	w.roll(w.claim(p), time.Second)
	w.expect(newest, must(follower.Poll(ctx)))
}

func TestFailedClaimsLeaveNothingOnTheVolume(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p, full := w.place(), objstore.Intercept(w, func(_ context.Context, op objstore.Op, _ string, call func() error) error {
		if op == objstore.OpPut {
			return errLost
		}
		return call()
	})
	_, err := Claim(ctx, full, p, w.options())
	if wantError(t, err, errLost, ""); must(p.Terms()) != nil {
		t.Fatal(must(p.Terms()))
	}
}

func TestPlaceForgetsOnlyOldTermsOfItsBucket(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p, elsewhere := w.place(), Term{Counter: 1}
	testutil.Must(t, p.put(elsewhere.String(), "s3://other\n"))
	for range bucketPlaceTerms + 5 {
		w.roll(w.claim(p), time.Second)
	}
	if terms := must(p.Terms()); len(terms) != bucketPlaceTerms+2 || terms[0] != elsewhere {
		t.Fatal(terms)
	}
	if claims := w.keys(claimsPrefix); len(claims) != 1 {
		t.Fatal(claims)
	}
}

func TestRequestsOfSixHours(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	w := newWorld(t)
	p := w.place()
	writer, follower := w.claim(p), NewFollower(w.store(), p)
	w.roll(writer, time.Second)
	first := must(follower.Poll(ctx))
	clear(w.requests)
	if must(follower.Poll(ctx)) != first || len(w.requests) != 1 || w.requests[objstore.OpList] != 1 {
		t.Fatalf("a poll without news made the requests %v", w.requests)
	}
	clear(w.requests)
	const rounds = 6 * 360
	for range rounds {
		w.pass(10 * time.Second)
		testutil.Must(t, writer.Commit(ctx, w.cutOf(segmentsOf(first)...)))
		testutil.Must(t, writer.Collect(ctx))
	}
	if r := w.requests; r[objstore.OpPut] != rounds || r[objstore.OpList] > rounds+rounds/limits.BucketCheckDeltas+6*5 || r[objstore.OpGet] > 6 || r[objstore.OpDelete] > 6 {
		t.Fatalf("idle rounds made the requests %v", r)
	}
	if got := must(follower.Poll(ctx)); got.ID != writer.Cut().ID {
		t.Fatalf("a follower that has missed them got %s", got.ID)
	}
}
