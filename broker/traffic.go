package broker

import (
	"slices"
	"sync"

	"kaas/broker/served"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/obs"
)

// PartitionTraffic describes a partition that this broker serves.
type PartitionTraffic struct {
	Topic     string
	TopicID   meta.UUID
	Partition int32
	// The counts begin when this broker starts to serve the partition. Records that are fetched are not
	// counted, because a fetch does not parse them.
	BytesIn, RecordsIn, BytesOut int64

	LogStartOffset, HighWatermark, SizeBytes int64
}

// Traffic returns the partitions that this broker serves, sorted by topic and number. It takes no lock.
func (b *Broker) Traffic() []PartitionTraffic {
	v := b.catalog.View()
	all := make([]PartitionTraffic, 0, v.PartitionCount())
	for _, t := range v.SortedTopics() {
		for _, p := range t.Partitions {
			if p != nil {
				all = append(all, PartitionTraffic{
					Topic: t.Name, TopicID: t.ID, Partition: p.Index,
					BytesIn: p.BytesIn.Load(), RecordsIn: p.RecordsIn.Load(), BytesOut: p.BytesOut.Load(),
					LogStartOffset: p.Log.LogStartOffset(), HighWatermark: p.Log.HighWatermark(), SizeBytes: p.Log.SizeBytes(),
				})
			}
		}
	}
	return all
}

// trafficTotals sums the partitions' counts by topic. A plain sum would fall when a partition moves to
// another broker, which Prometheus takes for a restart. So each scrape adds what is new since the last.
type trafficTotals struct {
	broker *Broker

	mu sync.Mutex
	// +checklocks:mu
	topics map[meta.UUID]*topicTraffic
}

type topicTraffic struct {
	total trafficCounts
	// seen has the counts at the last scrape, by partition.
	seen []trafficCounts
}

type trafficCounts struct {
	// turn is the served.Partition.Serial. A partition that leaves and comes back has another one.
	turn                         uint64
	bytesIn, recordsIn, bytesOut int64
}

func (t *trafficTotals) collect(add obs.Add) {
	t.mu.Lock()
	defer t.mu.Unlock()
	topics := map[meta.UUID]*topicTraffic{}
	for _, topic := range t.broker.catalog.View().SortedTopics() {
		if len(topics) == limits.MetricsTopics {
			break
		}
		traffic := t.topics[topic.ID]
		if traffic == nil {
			if !slices.ContainsFunc(topic.Partitions, func(p *served.Partition) bool { return p != nil }) {
				continue
			}
			traffic = &topicTraffic{}
		}
		topics[topic.ID] = traffic
		traffic.update(topic.Partitions)
		add("kaas_topic_received_records_total", float64(traffic.total.recordsIn), topic.Name)
		add("kaas_topic_received_bytes_total", float64(traffic.total.bytesIn), topic.Name)
		add("kaas_topic_sent_bytes_total", float64(traffic.total.bytesOut), topic.Name)
	}
	t.topics = topics
}

func (t *topicTraffic) update(partitions []*served.Partition) {
	if more := len(partitions) - len(t.seen); more > 0 {
		t.seen = append(t.seen, make([]trafficCounts, more)...)
	}
	for i, p := range partitions {
		if p == nil {
			continue
		}
		now, before := trafficCounts{p.Serial, p.BytesIn.Load(), p.RecordsIn.Load(), p.BytesOut.Load()}, t.seen[i]
		if before.turn != now.turn {
			before = trafficCounts{}
		}
		t.total.bytesIn += now.bytesIn - before.bytesIn
		t.total.recordsIn += now.recordsIn - before.recordsIn
		t.total.bytesOut += now.bytesOut - before.bytesOut
		t.seen[i] = now
	}
}
