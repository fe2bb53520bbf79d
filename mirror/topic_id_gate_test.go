package mirror

import (
	"context"
	"log/slog"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"kaas/archive/bucket"
	"kaas/cluster/assignment"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/volume"
	"kaas/meta"
)

var sourceID = meta.UUID{7}

type fixedLog struct {
	assignment.Log
	state *assignment.State
}

func (l fixedLog) Current() *assignment.State { return l.state }

// newGate is that of a cluster which has had this topic, or none for nil.
func newGate(t *testing.T, earlier *assignment.Topic) *TopicIDGate {
	state := &assignment.State{Topics: map[meta.UUID]*assignment.Topic{sourceID: earlier}}
	notes := volume.AbsencesAt(vfs.OS, t.TempDir())
	testutil.Must(t, os.Mkdir(notes.Dir, 0o755))
	return &TopicIDGate{Volume: SharedVolume{fixedLog{state: state}}, Bucket: Bucket{Notes: notes}, Logger: slog.New(slog.DiscardHandler)}
}

func expect(t *testing.T, g *TopicIDGate, when, want string) {
	t.Helper()
	c := &TopicIDClaim{Topic: "t", Partitions: 1, ID: sourceID}
	g.Decide(t.Context(), []*TopicIDClaim{c})
	got := "keeps"
	if c.Wait != nil {
		got = "waits"
	} else if c.ID.IsZero() {
		got = "new"
	}
	if got != want {
		t.Errorf("%s: got %q (%v), want %q", when, got, c.Wait, want)
	}
}

func TestIDsThatAClusterHasHad(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		removed := &assignment.Topic{Name: "t", Phase: assignment.Trashed, Removal: &assignment.Removal{At: time.Now()}}
		expect(t, newGate(t, nil), "never used", "keeps")
		expect(t, newGate(t, &assignment.Topic{Name: "other", Phase: assignment.Active}), "another name", "new")

		g := newGate(t, removed)
		expect(t, g, "just removed", "waits")
		time.Sleep(2 * trashGrace)
		expect(t, g, "in the trash", "new")

		removed.Phase, removed.Partitions = assignment.Deleted, []assignment.Partition{{Holder: 1}}
		expect(t, g, "records remain", "waits")
		time.Sleep(topicIDTimeout)
		expect(t, g, "records remain for long", "new")

		removed.Partitions, removed.Removal.Undropped = nil, []int32{0}
		expect(t, g, "offsets remain", "waits")
		removed.Removal.Undropped = nil
		expect(t, g, "destroyed", "keeps")
	})
}

func TestIDsThatABucketMayHave(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		g := newGate(t, nil)
		notes := g.Bucket.Notes
		testutil.Must(t, notes.NotePurged(sourceID))
		testutil.Must(t, notes.NoteLost(volume.AbsentLog{TopicID: sourceID}, volume.AbsentRange{To: 5}))
		expect(t, g, "no archiver", "new")

		cut := &bucket.Cut{Time: time.Now().Add(-time.Second)}
		g.Bucket.Committed = func() *bucket.Cut { return cut }
		g.Bucket.Flush = func(context.Context) error { return nil }
		expect(t, g, "a cut from before", "waits")
		time.Sleep(time.Second)
		cut.Time, cut.Partitions = time.Now(), []*bucket.Partition{{TopicID: sourceID}}
		expect(t, g, "a cut with the id", "waits")
		cut.Partitions = nil
		expect(t, g, "a later cut without it", "keeps")
		if lost, err := notes.Lost(); err != nil || len(lost) > 0 {
			t.Errorf("the old copy's losses: %v, %v", lost, err)
		}
	})
}
