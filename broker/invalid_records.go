package broker

import (
	"log/slog"
	"maps"
	"sync"
	"time"

	"kaas/broker/served"
	"kaas/codec"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/schemacheck"
	"kaas/obs"
)

// A topic gets a log line every topicLineInterval, so that a noisy one does not hide the others. All
// topics together get one every anyLineInterval.
const (
	topicLineInterval = 10 * time.Second
	anyLineInterval   = 100 * time.Millisecond
)

// invalidRecords logs and counts the records that fail schema validation.
type invalidRecords struct {
	mu sync.Mutex
	// +checklocks:mu
	topics map[meta.UUID]*invalidInTopic
	// pruneAt is the number of topics at which the deleted ones are dropped.
	// +checklocks:mu
	pruneAt int
	// +checklocks:mu
	loggedAt time.Time
}

type invalidInTopic struct {
	counts [schemacheck.Reasons]int64
	// unlogged counts the records since loggedAt.
	unlogged int64
	loggedAt time.Time
}

// report takes a result with at least one fault.
func (r *invalidRecords) report(b *Broker, request *codec.Request, p *producePartition, result *schemacheck.Result) {
	records := r.count(b.catalog.View(), p.state.TopicID, result, b.Clock())
	if records == 0 {
		return
	}
	message := "records have failed schema validation, and their batch was refused"
	if p.schemaRules.AcceptsInvalidRecords() {
		message = "records have failed schema validation, which only reports them"
	}
	first := result.Faults[0]
	b.Logger.Warn(message, "topic", p.state.TopicName, "partition", p.index,
		"principal", request.Session.Principal, "host", request.Session.RemoteHost,
		slog.String("clientId", string(request.ClientID[:min(len(request.ClientID), limits.AuditStringBytes)])),
		"reason", first.Reason.String(), "error", first.Message, "records", records)
}

// count returns the topic's invalid records since its last log line, or 0 if no line is due.
func (r *invalidRecords) count(view *served.View, id meta.UUID, result *schemacheck.Result, now time.Time) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	topic := r.topics[id]
	if topic == nil {
		if len(r.topics) >= r.pruneAt {
			maps.DeleteFunc(r.topics, func(id meta.UUID, _ *invalidInTopic) bool { return view.TopicByID(id) == nil })
			r.pruneAt = 2 * (len(r.topics) + 1)
		}
		if r.topics == nil {
			r.topics = map[meta.UUID]*invalidInTopic{}
		}
		topic = &invalidInTopic{}
		r.topics[id] = topic
	}
	for reason, count := range result.Counts {
		topic.counts[reason] += count
		topic.unlogged += count
	}
	if now.Sub(topic.loggedAt) < topicLineInterval || now.Sub(r.loggedAt) < anyLineInterval {
		return 0
	}
	records := topic.unlogged
	topic.unlogged, topic.loggedAt, r.loggedAt = 0, now, now
	return records
}

func (r *invalidRecords) countsOf(id meta.UUID) (counts [schemacheck.Reasons]int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if topic := r.topics[id]; topic != nil {
		counts = topic.counts
	}
	return counts
}

// collectInvalidRecords also reports zeros, so that a rate shows the first invalid record.
func (b *Broker) collectInvalidRecords(add obs.Add) {
	reported := 0
	for _, topic := range b.catalog.View().SortedTopics() {
		if !topic.Config.ValidatesSchemas() || reported == limits.MetricsTopics {
			continue
		}
		reported++
		for reason, count := range b.data.invalidRecords.countsOf(topic.ID) {
			add("kaas_topic_invalid_records_total", float64(count), topic.Name, schemacheck.Reason(reason).String())
		}
	}
}
