package lifecycle

import (
	"testing"
	"time"

	"kaas/kube/cache"
	"kaas/meta"
)

func TestLostTopicsWaitUntilAnotherHasTheirName(t *testing.T) {
	c := newCluster(t)
	orders, missing, seer := c.create("orders"), c.create("missing"), c.brokers[1]
	c.remove(orders, c.brokers...)
	c.expect(orders, inBin)
	seer.departures[0].EmptyList = true // the namespace turns out to be deleted
	c.remove(missing, seer)
	seer.departures[1].Missing = true
	delete(c.brokers[0].cached, "missing")
	c.settle()
	c.now = c.now.Add(2 * time.Hour)
	c.expect(orders, inBin)
	c.expect(missing, inBin)
	if lost := c.brokers[2].LostTopics(); len(lost) != 1 || lost["orders"].Status.TopicID != orders.Status.TopicID {
		t.Errorf("the lost topics are %v", lost)
	}

	c.place("orders", meta.NewUUID())
	c.expect(orders, inBin)
	if lost := c.brokers[2].LostTopics(); len(lost) != 0 {
		t.Errorf("the lost topics are %v", lost)
	}
}

func TestLossThatIsNoticedAfterTheNameWasTakenKeepsTheRecords(t *testing.T) {
	c := newCluster(t)
	orders := c.create("orders")
	c.remove(orders, c.brokers...)
	c.expect(orders, inBin)
	c.place("orders", meta.NewUUID())
	c.brokers[1].departures[0].EmptyList = true
	c.settle()
	c.now = c.now.Add(2 * time.Hour)
	c.expect(orders, inBin)
	if lost := c.brokers[2].LostTopics(); len(lost) != 0 {
		t.Errorf("the lost topics are %v", lost)
	}
}

// lateList is a cache whose first list shows a loss, just after a pass has read the departures for the last time.
type lateList struct {
	*node
	reads int
}

func (l *lateList) Confirmed() bool { return l.reads >= 2 }

func (l *lateList) Departures() []cache.Departure {
	l.departures[0].EmptyList = l.Confirmed()
	l.reads++
	return l.departures
}

func TestFirstListDuringAPassExpiresNothing(t *testing.T) {
	c := newCluster(t)
	orders, controller := c.create("orders"), c.brokers[0]
	c.remove(orders, c.brokers...)
	c.expect(orders, inBin)
	c.now, controller.cache = c.now.Add(2*time.Hour), &lateList{node: controller}
	c.expect(orders, inBin)
}

// An earlier release let DeleteTopics through, and the topic then waited for its own shards.
func TestDeletedOffsetsTopicStartsAgain(t *testing.T) {
	c := newCluster(t)
	c.brokers[0].Deleted(t.Context(), []meta.UUID{offsetsID})
	resource := meta.NewKafkaTopic(meta.ConsumerOffsetsTopic)
	resource.Status = meta.KafkaTopicStatus{TopicID: offsetsID, TopicName: meta.ConsumerOffsetsTopic, PartitionCount: testBrokers}
	c.api[resource.Metadata.Name], c.brokers[0].cached[meta.ConsumerOffsetsTopic] = resource, resource
	c.expect(resource, "active, 0 open, 0 on disk, offsets []")
}
