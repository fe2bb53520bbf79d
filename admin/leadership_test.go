package admin

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/meta"
)

// The logs of all three partitions are open here, so only the image can refuse a request.
func TestAdminRequestsFollowLeadership(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{notServing: true})
	store, err := logstore.Open(t.Context(), logstore.Options{Dirs: []string{"/data"}, InMemory: true, Logger: testLogger(t), FS: vfs.NewMem()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := store.Close(context.Background()); err != nil {
			t.Error(err)
		}
	})
	h.admin.Logs = store
	image := h.images.Load()
	topic := &meta.Topic{Name: "t", ID: meta.UUID{1}, Partitions: []meta.PartitionInfo{{Leader: image.NodeID}, {Leader: image.NodeID + 1}, {Leader: -1}}}
	h.images.Store(image.WithTopics([]*meta.Topic{topic}, nil))
	for i := range int32(3) {
		if _, err := store.Ensure("t", topic.ID, i, logstore.DefaultConfig()); err != nil {
			t.Fatal(err)
		}
	}
	for i, want := range []struct{ deletion, election *kerr.Error }{
		{nil, kerr.ElectionNotNeeded},
		{kerr.NotLeaderForPartition, kerr.ElectionNotNeeded},
		{kerr.NotLeaderForPartition, kerr.EligibleLeadersNotAvailable},
		{kerr.UnknownTopicOrPartition, kerr.UnknownTopicOrPartition},
	} {
		request := kmsg.NewPtrDeleteRecordsRequest()
		request.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Partition: int32(i), Offset: -1}}}}
		code := h.call(request, 2).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode
		if got := kerr.TypedErrorForCode(code); got != want.deletion {
			t.Errorf("DeleteRecords of partition %d: %v, want %v", i, got, want.deletion)
		}
		if got := electionResult(h.images.Load(), "t", int32(i)).code; got != want.election {
			t.Errorf("ElectLeaders of partition %d: %v, want %v", i, got, want.election)
		}
	}
}
