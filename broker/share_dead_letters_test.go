package broker

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/sharefetch"
	"kaas/cluster/assignment"
	"kaas/codec/batch"
	"kaas/coord/share"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/meta/config"
	"kaas/netio/peer"
)

// deadLetters waits for n records in a topic, and returns the value, offset and reason of each.
func deadLetters(t *testing.T, b *Broker, topic string, n int64) string {
	t.Helper()
	testutil.Await(t, "the dead letters are committed", func() bool { log := b.Store.Get(topic, 0); return log != nil && log.HighWatermark() >= n })
	slice, err := b.Store.Get(topic, 0).Reader().Read(logstore.ReadRequest{
		Offset:      0,
		MaxBytes:    1 << 20,
		MinOneBatch: true,
		Isolation:   logstore.ReadUncommitted,
	})
	testutil.Must(t, err)
	defer slice.Release()
	records := make([]byte, slice.Len)
	testutil.Must(t, slice.CopyTo(records))
	var all []string
	for len(records) > 0 {
		var view batch.View
		view, records, err = batch.Next(records)
		testutil.Must(t, err)
		it := view.Stream(batch.Bounds{})
		for it.Next() {
			r := it.Record()
			all = append(all, fmt.Sprintf("%s|%s|%s", r.Value, r.Headers[2].Value, r.Headers[5].Value))
		}
		it.Close()
	}
	return strings.Join(all, " ")
}

func TestDeadLetters(t *testing.T) {
	f := newShareFixture(t, 1, func(c *config.Broker) {
		c.ErrorsDeadLetterQueueAutoCreateTopicsEnable, c.GroupShareDeliveryCountLimit = true, 2
	})
	f.configure(map[string]string{"errors.deadletterqueue.topic.name": "dlq.g", "errors.deadletterqueue.copy.record.enable": "true"})
	f.produce(0, 3, 0)
	a := f.consumer("a")
	a.fetch(3).is("p0 0-2#1 [0-2]")
	a.fetch(3, accept(0, 0), ackOf(share.Reject, 1, 1), ackOf(share.Release, 2, 2)).is("p0 2-2#2 [0-2]")
	a.ack(ackOf(share.Release, 2, 2)).is("p0")
	if got := deadLetters(t, f.Broker, "dlq.g", 2); got != "1|1|Offset rejected by client. 2|2|Offset delivery count exceeded the threshold." {
		t.Fatal(got)
	}
	testutil.Await(t, "the records are archived", func() (archived bool) {
		f.store.Summary(share.Key{Group: "g", TopicID: f.topic}, func(s share.State, _ *kerr.Error) { archived = s.StartOffset+int64(s.CompleteCount) == 3 })
		return archived
	})
}

func TestDeadLettersNeedTheConsentOfTheTopic(t *testing.T) {
	for _, topic := range []string{"dlq.other", "dlq.missing"} {
		f := shareFixtureOn(t, newDataBroker(t, testTopics{"t": 1, "dlq.other": 1}, func(c *config.Broker) { c.GroupSharePartitionMaxRecordLocks = 1 }))
		f.configure(map[string]string{"errors.deadletterqueue.topic.name": topic})
		f.produce(0, 1, 0)
		f.produce(0, 1, 0)
		a := f.consumer("a")
		a.fetch(1).is("p0 0-0#1 [0-0]")
		a.ack(ackOf(share.Reject, 0, 0)).is("p0")
		f.awaitFailedDeadLetters()
		if f.Store.Get("dlq.other", 0).LogEndOffset() != 0 || f.Store.Get("dlq.missing", 0) != nil {
			t.Fatalf("%s was written to", topic)
		}
		f.configure(map[string]string{"errors.deadletterqueue.topic.name": ""})
		a.fetch(1).is("p0 1-1#1 [1-1]") // a group without a dead-letter topic goes on
	}
}

func (f *shareFixture) awaitFailedDeadLetters() {
	testutil.Await(f.t, "two attempts have failed", func() bool {
		return f.metric("kaas_share_dead_letters_total", "failed") >= 2
	})
}

func TestRecordIsUnfinishedUntilItsDeadLetterIsWritten(t *testing.T) {
	f := newShareFixture(t, 1)
	f.configure(map[string]string{
		"errors.deadletterqueue.topic.name":         "dlq.late",
		"errors.deadletterqueue.copy.record.enable": "true",
	})
	finished := func() (n int64) {
		f.store.Summary(share.Key{Group: "g", TopicID: f.topic}, func(s share.State, _ *kerr.Error) {
			n = s.StartOffset + int64(s.CompleteCount)
		})
		return n
	}
	f.produce(0, 1, 0)
	a := f.consumer("a")
	a.fetch(1).is("p0 0-0#1 [0-0]")
	a.ack(ackOf(share.Reject, 0, 0)).is("p0")
	f.awaitFailedDeadLetters()
	if n := finished(); n != 0 {
		t.Fatalf("%d records are finished without a dead letter", n)
	}
	testutil.Must(t, f.TopicCreator.EnsureTopic(t.Context(), "dlq.late", 1, share.DeadLetterTopicConfig()))
	if got := deadLetters(t, f.Broker, "dlq.late", 1); got != "0|0|Offset rejected by client." {
		t.Fatal(got)
	}
	testutil.Await(t, "the record is finished", func() bool { return finished() == 1 })
}

func TestDeadLettersResumeOnAnotherBroker(t *testing.T) {
	listen := func(node int32) *peer.Node {
		peers, err := peer.Listen(peer.Options{Key: make([]byte, 32), NodeID: node, ListenerHost: "127.0.0.1", Logger: slog.New(slog.DiscardHandler)})
		testutil.Must(t, err)
		t.Cleanup(peers.Close)
		return peers
	}
	here, there := newDataBroker(t, testTopics{"t": 1}), newDataBroker(t, nil)
	testutil.Must(t, here.TopicCreator.EnsureTopic(t.Context(), "dlq.g", 1, share.DeadLetterTopicConfig()))
	testutil.Must(t, there.TopicCreator.EnsureTopic(t.Context(), "dlq.g", 1, share.DeadLetterTopicConfig()))
	holder, log := listen(2), assignment.NewMemory("cluster")
	holder.Handle(peer.DeadLetters, func(request []byte, respond func([]byte, error)) {
		copy(request, there.catalog.Topic("dlq.g").ID[:]) // the brokers of a real cluster agree on the id
		there.shares.ServeDeadLetters(request, respond)
	})
	_, err := log.Update(t.Context(), func(c *assignment.Change) error {
		c.AddIncarnation(assignment.Incarnation{NodeID: 1, Phase: assignment.Running})
		c.AddIncarnation(assignment.Incarnation{NodeID: 2, Phase: assignment.Running, PeerAddress: holder.Address()})
		c.PutTopic(&assignment.Topic{ID: here.catalog.Topic("dlq.g").ID, Name: "dlq.g", Phase: assignment.Active, Partitions: []assignment.Partition{{Holder: 2, Created: true}}})
		return nil
	})
	testutil.Must(t, err)
	here.shares.Cluster = &sharefetch.Cluster{Log: log, Self: 1, Peers: listen(1)}

	f := shareFixtureOn(t, here)
	f.configure(map[string]string{"errors.deadletterqueue.topic.name": "dlq.g"})
	f.produce(0, 1, 0)
	key := share.Key{Group: "g", TopicID: f.topic}
	f.store.Read(key, 0, func(state share.State, _ *kerr.Error) { // as an earlier leader has left it
		state.Batches = []share.StateBatch{{State: share.Archiving, DeliveryCount: 1}}
		f.store.Write(key, state, func(*kerr.Error) {})
	})
	f.consumer("a").poll(1).is("p0")
	if got := deadLetters(t, there, "dlq.g", 1); got != "|0|Offset rejected by client." || here.Store.Get("dlq.g", 0).LogEndOffset() != 0 {
		t.Fatal(got)
	}
	testutil.Await(t, "the holder has answered", func() bool { return f.metric("kaas_share_dead_letters_total", "written") == 1 })
}
