package meter

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"kaas/broker/traffic"
	"kaas/internal/limits"
)

const (
	// endedBytes is the memory of an ended client, without its identity's text and its topics.
	endedBytes = 1_280
	// endedTopicBytes is that of an endedTopic in its map, without the name.
	endedTopicBytes = 168
)

// endedClient has the ended connections of one identity, so a storm of them takes one entry.
type endedClient struct {
	usage
	topics map[string]endedTopic
	bytes  int64
}

// endedTopic has its own window, so that a merge touches only the topics that it adds to.
type endedTopic struct {
	window  int64
	amounts topicAmounts
}

func (e *endedClient) expired(now time.Time) bool { return now.Sub(e.ended) > limits.EndedClientsKept }

func (e *endedClient) transferredBytes() int64 {
	return e.amounts[bytesIn].total + e.amounts[bytesOut].total
}

// retire takes over the counts of an ended connection, and empties those of its topics.
func (r *Registry) retire(u *usage, topics *topicTable, unreported userCounts) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.addToUserLocked(u.Principal, unreported, u.ended)
	e := r.ended[u.Identity]
	if e != nil && e.expired(u.ended) {
		r.forget(e)
		e = nil
	}
	var before int64
	if e == nil {
		r.lastID++
		e = &endedClient{usage: usage{description: u.description, id: r.lastID}}
		e.bytes = endedBytes + identityBytes(u.Identity)
		r.ended[u.Identity] = e
	} else {
		before = e.bytes
	}
	e.merge(u)
	topics.each(func(t *topic) {
		e.mergeTopic(t.name, u.window, topicAmounts{t.counters[written].take(), t.counters[read].take()})
	})
	if e.bytes > before {
		r.endedBytes.take(e.bytes - before)
	}
	if r.endedBytes.exceeded() {
		r.shrinkEnded(u.ended)
	}
}

func (e *endedClient) merge(u *usage) {
	window := max(e.window, u.window)
	for i := range e.amounts {
		e.amounts[i] = e.amounts[i].aged(window - e.window).plus(u.amounts[i].aged(window - u.window))
	}
	e.window, e.ended = window, u.ended
	e.connections += u.connections
	e.incomplete = e.incomplete || u.incomplete
	if u.openedMs < e.openedMs {
		e.openedMs, e.since = u.openedMs, u.since
	}
	e.listener = u.listener
	if u.software != "" {
		e.software, e.version = u.software, u.version
	}
}

func (e *endedClient) mergeTopic(name string, itsWindow int64, amounts topicAmounts) {
	t, known := e.topics[name]
	if !known {
		if len(e.topics) == limits.ClientTopics {
			e.incomplete = true
			return
		}
		if e.topics == nil {
			e.topics = map[string]endedTopic{}
		}
		e.bytes += endedTopicBytes + int64(len(name))
	}
	window := max(t.window, itsWindow)
	e.topics[name] = endedTopic{window, t.amounts.aged(window - t.window).plus(amounts.aged(window - itsWindow))}
}

// shrinkEnded frees a quarter of the table, so that it sorts rarely. The clients with the least
// traffic go first, because a flood of small ones must not hide a heavy one.
//
// +checklocks:r.mu
func (r *Registry) shrinkEnded(now time.Time) {
	r.expireEnded(now)
	lightestFirst := slices.SortedFunc(maps.Values(r.ended), func(a, b *endedClient) int {
		return cmp.Or(cmp.Compare(a.transferredBytes(), b.transferredBytes()), cmp.Compare(a.id, b.id))
	})
	for _, e := range lightestFirst {
		if r.endedBytes.used.Load() <= r.endedBytes.limit/4*3 {
			return
		}
		r.forget(e)
		r.droppedAt = now
	}
}

// +checklocks:r.mu
func (r *Registry) expireEnded(now time.Time) {
	for _, e := range r.ended {
		if e.expired(now) {
			r.forget(e)
		}
	}
}

// +checklocks:r.mu
func (r *Registry) forget(e *endedClient) {
	delete(r.ended, e.Identity)
	r.endedBytes.release(e.bytes)
}

// endedAfter returns the ended clients with a higher id, sorted by it.
func (r *Registry) endedAfter(id uint64, now time.Time) (found []*endedClient, dropped bool) {
	r.mu.Lock()
	r.expireEnded(now)
	for _, e := range r.ended {
		if e.id > id {
			found = append(found, e)
		}
	}
	dropped = !r.droppedAt.IsZero() && now.Sub(r.droppedAt) <= limits.EndedClientsKept
	r.mu.Unlock()
	slices.SortFunc(found, func(a, b *endedClient) int { return cmp.Compare(a.id, b.id) })
	return found, dropped
}

func (r *Registry) endedClient(e *endedClient, topicName string, viewer traffic.Viewer, now time.Time) (traffic.Client, bool) {
	r.mu.Lock()
	u, t := e.usage, e.topics[topicName]
	r.mu.Unlock()
	if !viewer.Sees(u.Principal) {
		return traffic.Client{}, false
	}
	return u.client(topicName, t.amounts.aged(u.window-t.window), now)
}

func identityBytes(i traffic.Identity) int64 {
	return int64(len(i.Principal) + len(i.ClientID) + len(i.Host))
}
