// Package meter counts the traffic of each connection, and keeps that of ended clients, recent
// producer ids and totals by user.
//
// A request only adds to atomic counters in its own connection. They are atomic because a response
// may complete on another goroutine than the event loop. So a listing reads them without asking the
// loops, and neither delays them nor waits for one that is stuck.
//
// Lock order: Connection.mu, Registry.mu.
package meter

import (
	"cmp"
	"container/list"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/broker/traffic"
	"kaas/internal/budget"
	"kaas/internal/clock"
)

// Registry has the clients of one broker.
type Registry struct {
	broker        int32
	topicBytes    allowance
	endedBytes    allowance
	producerBytes allowance

	mu sync.Mutex
	// lastID numbers connections and ended clients alike.
	// +checklocks:mu
	lastID uint64
	// +checklocks:mu
	open []*Connection
	// +checklocks:mu
	ended map[traffic.Identity]*endedClient
	// droppedAt is when an ended client was last forgotten early.
	// +checklocks:mu
	droppedAt time.Time
	// +checklocks:mu
	producers map[producerKey]*list.Element
	// producerOrder has each *producer, the longest silent first.
	// +checklocks:mu
	producerOrder list.List
	// +checklocks:mu
	users map[string]*user
}

// NewRegistry returns a registry whose tables count in the Connections share, which may be nil.
func NewRegistry(broker int32, share *budget.Share) *Registry {
	// Event loops wait while a table is searched or sorted, so it does not grow with a large memory.
	const largestTableBytes, largestTopicBytes = 8 << 20, 64 << 20
	planned := share.PlannedBytes()
	return &Registry{
		broker:        broker,
		topicBytes:    allowance{share: share, limit: min(planned/8, largestTopicBytes)},
		endedBytes:    allowance{share: share, limit: min(planned/16, largestTableBytes)},
		producerBytes: allowance{share: share, limit: min(planned/16, largestTableBytes)},
		ended:         map[traffic.Identity]*endedClient{},
		producers:     map[producerKey]*list.Element{},
		users:         map[string]*user{otherUsers: {}},
	}
}

// Open adds a new connection.
func (r *Registry) Open(c *Connection, listener, host string, now time.Time) {
	nowMs := clock.MonotonicMillis(now)
	c.registry = r
	c.window.Store(nowMs / windowMs)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.about = description{Identity: traffic.Identity{Host: host}, listener: listener, since: now, openedMs: nowMs}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lastID++
	c.id, c.place = r.lastID, len(r.open)
	r.open = append(r.open, c)
}

func (r *Registry) remove(c *Connection) {
	r.mu.Lock()
	defer r.mu.Unlock()
	last := len(r.open) - 1
	r.open[last].place = c.place
	r.open[c.place] = r.open[last]
	r.open[last] = nil
	r.open = r.open[:last]
}

func (r *Registry) openConnections() []*Connection {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.open)
}

// List answers a query with at most so many clients. It holds a lock for one of them at a time.
func (r *Registry) List(query traffic.Query, viewer traffic.Viewer, most int, now time.Time) traffic.Result {
	result := traffic.Result{Now: now, OwnOnly: !viewer.All}
	if len(query.ProducerIDs) > 0 {
		result.Producers = r.findProducers(query, viewer)
		return result
	}
	open := slices.DeleteFunc(r.openConnections(), func(c *Connection) bool { return c.id <= query.After })
	slices.SortFunc(open, func(a, b *Connection) int { return cmp.Compare(a.id, b.id) })
	ended, dropped := r.endedAfter(query.After, now)
	result.EndedDropped = dropped
	for len(open)+len(ended) > 0 {
		if len(result.Clients) == most {
			result.Next = result.Clients[most-1].ID
			break
		}
		var client traffic.Client
		var listed bool
		if len(ended) == 0 || len(open) > 0 && open[0].id < ended[0].id {
			client, listed = open[0].client(query.Topic, viewer, now)
			open = open[1:]
		} else {
			client, listed = r.endedClient(ended[0], query.Topic, viewer, now)
			ended = ended[1:]
		}
		if listed {
			client.Broker = r.broker
			result.Clients = append(result.Clients, client)
		}
	}
	return result
}

// allowance is a bounded part of a share.
type allowance struct {
	share *budget.Share
	limit int64
	used  atomic.Int64
}

func (a *allowance) take(bytes int64) {
	a.used.Add(bytes)
	a.share.Take(bytes)
}

func (a *allowance) tryTake(bytes int64) bool {
	a.take(bytes)
	if a.exceeded() {
		a.release(bytes)
		return false
	}
	return true
}

func (a *allowance) release(bytes int64) {
	a.used.Add(-bytes)
	a.share.Release(bytes)
}

func (a *allowance) exceeded() bool { return a.used.Load() > a.limit }
