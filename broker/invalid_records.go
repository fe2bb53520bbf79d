package broker

import (
	"maps"
	"slices"
	"sync"
	"time"

	"kaas/broker/served"
	"kaas/codec"
	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/schemacheck"
	"kaas/obs"
)

// An offender gets a log line every offenderInterval, so that a noisy one does not hide the others.
// All together get linesPerSecond.
const (
	offenderInterval = 10 * time.Second
	linesPerSecond   = 20
)

// invalidRecords logs and counts the records that fail schema validation.
type invalidRecords struct {
	mu sync.Mutex
	// +checklocks:mu
	topics map[meta.UUID]*invalidCounts
	// pruneAt is the number of topics at which the deleted ones are dropped.
	// +checklocks:mu
	pruneAt int
	// logged has the lines of the last offenderInterval, oldest first.
	// +checklocks:mu
	logged []loggedOffender
}

type invalidCounts [schemacheck.Reasons]int64

type offender struct{ topic, principal, host, clientID string }

type loggedOffender struct {
	offender
	at time.Time
}

// report takes a result with at least one fault.
func (r *invalidRecords) report(b *Broker, request *codec.Request, p *producePartition, result *schemacheck.Result) {
	records := r.count(b.catalog.View(), p.state.TopicID, result)
	clientID := string(request.ClientID[:min(len(request.ClientID), limits.AuditStringBytes)])
	o := offender{p.state.TopicName, request.Session.Principal, request.Session.RemoteHost, clientID}
	if !r.mayLog(o, b.Clock()) {
		return
	}
	message := "records have failed schema validation, and their batch was refused"
	if p.schemaRules.AcceptsInvalidRecords() {
		message = "records have failed schema validation, which only reports them"
	}
	first := result.Faults[0]
	b.Logger.Warn(message, "topic", o.topic, "partition", p.index,
		"principal", o.principal, "host", o.host, "clientId", o.clientID,
		"reason", first.Reason.String(), "error", first.Message, "records", records)
}

func (r *invalidRecords) mayLog(o offender, now time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	for len(r.logged) > 0 && now.Sub(r.logged[0].at) >= offenderInterval {
		r.logged = r.logged[1:]
	}
	if n := len(r.logged); n >= linesPerSecond && now.Sub(r.logged[n-linesPerSecond].at) < time.Second {
		return false
	}
	if slices.ContainsFunc(r.logged, func(l loggedOffender) bool { return l.offender == o }) {
		return false
	}
	r.logged = append(r.logged, loggedOffender{o, now})
	return true
}

// count returns the number of invalid records in the result.
func (r *invalidRecords) count(view *served.View, id meta.UUID, result *schemacheck.Result) (records int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	counts := r.topics[id]
	if counts == nil {
		if len(r.topics) >= r.pruneAt {
			maps.DeleteFunc(r.topics, func(id meta.UUID, _ *invalidCounts) bool { return view.TopicByID(id) == nil })
			r.pruneAt = 2 * (len(r.topics) + 1)
		}
		if r.topics == nil {
			r.topics = map[meta.UUID]*invalidCounts{}
		}
		counts = new(invalidCounts)
		r.topics[id] = counts
	}
	for reason, count := range result.Counts {
		counts[reason] += count
		records += count
	}
	return records
}

func (r *invalidRecords) countsOf(id meta.UUID) invalidCounts {
	r.mu.Lock()
	defer r.mu.Unlock()
	if counts := r.topics[id]; counts != nil {
		return *counts
	}
	return invalidCounts{}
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
