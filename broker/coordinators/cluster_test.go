package coordinators

import (
	"errors"
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/cluster/assignment"
	"kaas/coord/txn"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/netio/peer"
)

func TestTransactionAcrossBrokers(t *testing.T) {
	for name, version := range map[string]int16{"version 1": txn.Version0, "version 2": txn.Version2} {
		t.Run(name, func(t *testing.T) {
			k := newTestCluster(t)
			here, there := k.addTopic("here", k.a), k.addTopic("there", k.c)
			k.initProducer(k.a)
			if err := k.c.enlist("there", 0, false); err != kerr.TransactionAbortable {
				t.Fatalf("verification of a partition that was not added: %v", err)
			}
			k.produce(k.a, here, 0)
			k.produce(k.c, there, 0)
			testutil.Must(t, k.c.enlist("there", 0, false))
			testutil.Eventually(t, func() error { return k.b.hasOffset(t, "there", -1) })

			request := kmsg.NewPtrTxnOffsetCommitRequest()
			request.Version, request.TransactionalID, request.Group, request.ProducerID, request.Generation = 5, "id", "group", testProducerID, -1
			request.Topics = []kmsg.TxnOffsetCommitRequestTopic{{Topic: "there", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 42}}}}
			testutil.Must(t, kerr.ErrorForCode(askKey(t, k.b.Coordinators, request).(*kmsg.TxnOffsetCommitResponse).Topics[0].Partitions[0].ErrorCode))
			testutil.Must(t, k.b.hasOffset(t, "there", -1))

			k.commit(k.a, 0, version)
			k.awaitComplete(k.a)
			k.wantOpen(here, false)
			k.wantOpen(there, false)
			testutil.Must(t, k.b.hasOffset(t, "there", 42))
		})
	}
}

// The coordinator's resources and its last assignment still show the predecessor of the topic.
func TestMarkerReachesATopicThatTheCoordinatorHasNotSeen(t *testing.T) {
	k := newTestCluster(t)
	old := k.addTopic("data", k.a)
	k.initProducer(k.a)
	k.a.stale.Store(k.log.Current())
	k.setPhase(old, assignment.Deleted)
	data := k.addTopic("data", k.b)
	k.a.known.Store("data", old)
	k.produce(k.b, data, 0)
	k.commit(k.a, 0, txn.Version2)
	k.awaitComplete(k.a)
	k.wantOpen(data, false)
}

func TestMarkerWaitsForAHolderThatLags(t *testing.T) {
	k := newTestCluster(t)
	data := k.addTopic("data", k.b)
	k.initProducer(k.a)
	k.produce(k.b, data, 0)
	k.c.stale.Store(k.log.Current())
	k.c.known.Delete("data")
	k.move(data, k.b, k.c)
	k.commit(k.a, 0, txn.Version2)
	k.wantRetries(k.a) // its assignment is behind
	k.c.stale.Store(nil)
	k.wantRetries(k.a) // it has no resource and has not opened the log
	k.c.unserved.Store(data, true)
	k.awaitComplete(k.a)
	k.wantOpen(data, false)
}

func TestMarkerFollowsATakeover(t *testing.T) {
	k := newTestCluster(t)
	data := k.addTopic("data", k.c)
	k.initProducer(k.a)
	k.produce(k.c, data, 0)
	received := make(chan struct{})
	k.c.peers.Handle(peer.WriteMarkers, func([]byte, func([]byte, error)) { close(received) }) // it hangs
	k.commit(k.a, 0, txn.Version2)
	<-received
	k.update(func(c *assignment.Change) { c.EditIncarnation(k.c.id).Phase = assignment.Dead })
	k.wantRetries(k.a)
	k.takeOver(data, k.b)
	k.awaitComplete(k.a)
	k.wantOpen(data, false)
}

func TestMarkersOfRemovedTopics(t *testing.T) {
	for _, c := range []struct {
		name            string
		topic           assignment.TopicPhase // "": gone
		holder          assignment.Phase
		open, staysOpen bool
	}{
		{"deleted", assignment.Deleted, assignment.Running, false, true},
		{"gone", "", assignment.Running, false, true},
		{"in the trash and open", assignment.Trashed, assignment.Running, true, false},
		{"set aside", assignment.Trashed, assignment.Running, false, true},
		{"in the trash of a dead broker", assignment.Trashed, assignment.Dead, true, true},
		{"in the trash of a stopped broker", assignment.Trashed, assignment.Stopped, true, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			k := newTestCluster(t)
			data := k.addTopic("data", k.c)
			k.initProducer(k.a)
			k.produce(k.c, data, 0)
			k.c.release(data)
			if c.open {
				k.c.unserved.Store(data, true)
			}
			k.update(func(change *assignment.Change) {
				change.EditIncarnation(k.c.id).Phase = c.holder
				if change.EditTopic(data.TopicID).Phase = c.topic; c.topic == "" {
					change.RemoveTopic(data.TopicID)
				}
			})
			k.commit(k.a, 0, txn.Version2)
			k.awaitComplete(k.a)
			k.wantOpen(data, c.staysOpen)
		})
	}
}

// With transaction version 1 the producer's epoch cannot tell a late marker from a current one.
func TestLateMarkersDoNotEndTheNextTransaction(t *testing.T) {
	k := newTestCluster(t)
	data := k.addTopic("data", k.c)
	k.initProducer(k.a)
	k.produce(k.c, data, 0)
	k.c.release(data)
	k.commit(k.a, 0, txn.Version0)
	k.move(k.txnLogs, k.a, k.b)
	k.takeOver(data, k.c)
	k.awaitComplete(k.b)
	k.wantOpen(data, false)
	k.produce(k.c, data, 0)
	for _, c := range []struct {
		coordinatorEpoch, leaderEpoch int32
		want                          *kerr.Error
	}{{0, 1, kerr.TransactionCoordinatorFenced}, {1, 0, kerr.NotLeaderForPartition}} {
		codes := make(chan []int16, 1)
		late := marker{producerID: testProducerID, coordinatorEpoch: c.coordinatorEpoch, commit: true}
		k.c.mode.(*cluster).writeHeldMarkers(late, []markerTarget{{data.TopicID, 0, c.leaderEpoch}}, func(c []int16) { codes <- c })
		if got := kerr.ErrorForCode((<-codes)[0]); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
		k.wantOpen(data, true)
	}
}

func TestDeposedCoordinatorsAnswerNothingFromMemory(t *testing.T) {
	k := newTestCluster(t)
	data := k.addTopic("data", k.c)
	k.initProducer(k.a)
	k.produce(k.c, data, 0)
	testutil.Eventually(t, func() error { return k.b.commitOffset(t, "data", 1) })
	k.a.sealed.Store(true)
	k.b.sealed.Store(true)
	if err := k.b.hasOffset(t, "data", 1); err != kerr.NotCoordinator {
		t.Errorf("OffsetFetch: %v", err)
	}
	testutil.Await(t, "the shard has ended", func() bool { return k.b.hasOffset(t, "data", 1) == kerr.NotCoordinator })
	// Neither the success nor PRODUCER_FENCED may be believed.
	for epoch := range int16(2) {
		if err := k.c.enlist("data", epoch, false); !kerr.IsRetriable(err) {
			t.Errorf("verification with epoch %d: %v", epoch, err)
		}
	}
}

func TestShardsMoveAgainAndAgain(t *testing.T) {
	k := newTestCluster(t)
	k.addTopic("data", k.c)
	from, to := k.b, k.c
	for offset := range int64(50) {
		testutil.Eventually(t, func() error { return from.commitOffset(t, "data", offset) })
		k.move(k.offsets, from, k.a) // often before the load has ended
		k.move(k.offsets, k.a, to)
		if err := from.commitOffset(t, "data", 0); err != kerr.NotCoordinator {
			t.Fatalf("a commit after the unload: %v", err)
		}
		var err error
		testutil.Await(t, "the load", func() bool {
			err = to.hasOffset(t, "data", offset)
			return err != kerr.CoordinatorLoadInProgress
		})
		testutil.Must(t, err)
		from, to = to, from
	}
	if n := len(k.a.groups.Shards()) + len(to.groups.Shards()); n != 0 {
		t.Errorf("%d shards are left on former coordinators", n)
	}
}

func TestWaitingRequestGetsNotCoordinatorAtAnUnload(t *testing.T) {
	k := newTestCluster(t)
	data := k.addTopic("data", k.c)
	k.initProducer(k.a)
	k.produce(k.c, data, 0)
	k.c.release(data)
	k.commit(k.a, 0, txn.Version2)
	testutil.Eventually(t, func() error { // again if its patience has ended before the unload
		codes := make(chan []int16, 1)
		stateOf(t, k.a.Coordinators)
		k.a.Enlist("id", testProducerID, 1, []txn.TopicPartition{{Topic: "data"}}, true, func(c []int16) { codes <- c })
		stateOf(t, k.a.Coordinators)
		k.move(k.txnLogs, k.a, k.a)
		if err := kerr.ErrorForCode((<-codes)[0]); err != kerr.NotCoordinator {
			return errors.Join(errors.New("want NOT_COORDINATOR"), err)
		}
		return nil
	})
}

func TestOffsetsAtACoordinatorWhoseResourcesLag(t *testing.T) {
	k := newTestCluster(t)
	old := k.addTopic("data", k.a)
	testutil.Eventually(t, func() error { return k.b.commitOffset(t, "data", 1) })
	k.setPhase(old, assignment.Deleted)
	if err := k.b.commitOffset(t, "data", 2); err != kerr.UnknownTopicOrPartition {
		t.Fatalf("a commit for a deleted topic: %v", err)
	}
	k.addTopic("data", k.a)
	k.addTopic("new", k.a)
	k.b.known.Store("data", old)
	k.b.known.Delete("new")
	testutil.Must(t, k.b.hasOffset(t, "data", -1))
	testutil.Must(t, k.b.commitOffset(t, "data", 3))
	testutil.Must(t, k.b.commitOffset(t, "new", 4))
	k.b.TopicsLoaded()
	testutil.Must(t, k.b.hasOffset(t, "data", 3))
	k.move(k.offsets, k.b, k.c)
	testutil.Eventually(t, func() error { return errors.Join(k.c.hasOffset(t, "data", 3), k.c.hasOffset(t, "new", 4)) })
}

func TestPeerMessages(t *testing.T) {
	t.Parallel()
	m, targets := marker{1 << 40, 2, 3, true, false, false}, []markerTarget{{meta.UUID{4}, 5, 6}, {meta.UUID{7}, 8, 9}}
	request := txn.AddRequest{TransactionalID: "not UTF-8: \xff", ProducerID: 1, ProducerEpoch: 2, ClientVersion: txn.Version2, Partitions: []txn.TopicPartition{{Topic: "t", Partition: 3}}}
	for _, c := range []struct {
		body   []byte
		decode func([]byte) ([]any, error)
		want   []any
	}{
		{encodeMarkers(m, targets), func(b []byte) ([]any, error) { x, y, err := decodeMarkers(b); return []any{x, y}, err }, []any{m, targets}},
		{encodeEnlist(request, true), func(b []byte) ([]any, error) { x, y, err := decodeEnlist(b); return []any{x, y}, err }, []any{request, true}},
		{encodeCodes([]int16{0, -1}), func(b []byte) ([]any, error) { x, err := decodeCodes(b, 2); return []any{x}, err }, []any{[]int16{0, -1}}},
	} {
		if got, err := c.decode(append(c.body, "a later field"...)); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("decoded %v, %v; want %v", got, err, c.want)
		}
		for n := range c.body {
			if _, err := c.decode(c.body[:n]); err == nil {
				t.Errorf("the first %d bytes of %v were accepted", n, c.want)
			}
		}
	}
}
