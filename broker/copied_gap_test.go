package broker

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
)

func TestOffsetInACopiedGapIsNoTruncation(t *testing.T) {
	t.Parallel()
	b := newDataBroker(t, nil)
	following := map[string]string{"mirror.state": "following"}
	testutil.Must(t, b.TopicCreator.EnsureTopic(t.Context(), "t", 1, following))
	state, _ := b.catalog.Partition("t", 0)
	log := state.Log
	testutil.Must(t, log.Mirrored().Follow("source", [16]byte{1}, 3))
	for i, epoch := range []int32{1, 3} {
		v := batch.View(testBatch("copied"))
		v.SetBaseOffset(int64(i) * 10)
		v.SetPartitionLeaderEpoch(epoch)
		testutil.Must(t, log.Mirrored().Append(log.LogEndOffset(), v))
	}
	testutil.Await(t, "the copy is committed", func() bool { return log.HighWatermark() == 11 })
	log.NoteSourceEnd(11)

	check := func() {
		t.Helper()
		for epoch, end := range map[int32]int64{1: 10, 2: 10, 3: 11} {
			request := &kmsg.OffsetForLeaderEpochRequest{Version: 4, ReplicaID: -1}
			asked := []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: epoch}}
			request.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t", Partitions: asked}}
			response := receive[*kmsg.OffsetForLeaderEpochResponse](t, request, send(t, b, testConnection(), request))
			if got := response.Topics[0].Partitions[0]; got.ErrorCode != 0 || got.EndOffset != end {
				t.Errorf("epoch %d: got %+v, want the end %d", epoch, got, end)
			}
			for offset, diverging := range map[int64]int64{end - 1: -1, end: -1, end + 1: end} {
				got := fetchNow(t, b, fetchSpec{
					version: 12, epoch: -1, topic: "t", partitions: map[int32]int64{0: offset},
					change: func(p *kmsg.FetchRequestTopicPartition) { p.LastFetchedEpoch = epoch },
				}).Topics[0].Partitions[0]
				if got.ErrorCode != 0 || got.DivergingEpoch.EndOffset != diverging {
					t.Errorf("a fetch at %d in epoch %d: got %+v, want %d", offset, epoch, got, diverging)
				}
			}
		}
	}
	check()
	testutil.Must(t, log.Mirrored().Promote())
	put(t, b, "t", 0, "own", "records")
	check()
}
