package backup

import (
	"testing"
	"time"

	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
)

type renamedStore struct{ objstore.Store }

func (renamedStore) String() string { return "s3://memo" }

func TestVolumeKnowsItsLastCommittedCut(t *testing.T) {
	f := newFixture(t)
	a := archive(t, nil, f.data)
	a.follows()
	committed, place := a.cut().Time.Truncate(time.Millisecond), a.term.place
	testutil.Await(t, "the next cut has another time", func() bool { return time.Since(committed) > 2*time.Millisecond })
	if a.refuse("manifests/"); a.try() == nil {
		t.Fatal("a cut was committed")
	}
	a.stop()

	restarted := archive(t, a.memory, f.data)
	restarted.refuse("claims/")
	if err, s := restarted.try(), restarted.archiver.Status(); err == nil || s.Claimed || !s.LastCut.IsZero() || !s.NotedCut.Equal(committed) {
		t.Errorf("got %v and %+v, want the cut of %v", err, s, committed)
	}
	last, err := place.LastCut()
	testutil.Must(t, err)
	if at := last.TimeIn(renamedStore{}); !at.IsZero() {
		t.Errorf("another prefix has a cut of %v", at)
	}
}
