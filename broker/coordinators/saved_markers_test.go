package coordinators

import (
	"testing"

	"kaas/cluster/assignment"
	"kaas/coord/txn"
	"kaas/internal/testkit/testutil"
)

func TestMarkerIsSavedForTheTrashOfADeadBroker(t *testing.T) {
	k := newTestCluster(t)
	data := k.addTopic("data", k.c)
	k.initProducer(k.a)
	k.produce(k.c, data, 0)
	k.c.release(data)
	k.update(func(change *assignment.Change) {
		change.EditIncarnation(k.c.id).Phase = assignment.Dead
		topic := change.EditTopic(data.TopicID)
		topic.Phase, topic.Removal = assignment.Trashed, &assignment.Removal{}
	})
	k.commit(k.a, 0, txn.Version2)
	k.awaitComplete(k.a)
	k.wantOpen(data, true)

	markers := k.a.Current().Topics[data.TopicID].Removal.Markers
	if len(markers) != 1 || !markers[0].Commit {
		t.Fatalf("the saved markers are %+v", markers)
	}
	testutil.Must(t, k.b.AppendSavedMarker(t.Context(), data, markers[0]))
	k.wantOpen(data, false)
}
