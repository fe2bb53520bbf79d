package meter

import (
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"kaas/broker/traffic"
	"kaas/internal/clock"
	"kaas/internal/limits"
)

// Connection has the counts of one connection. Until Registry.Open it counts for nobody.
//
// Parameters named nowMs are clock.MonotonicMillis. They may lag, which puts a count into an earlier
// window.
type Connection struct {
	// What each request touches comes first.

	// window is the number of the last window with a count. It changes under mu.
	window atomic.Int64
	// sentID is the start of the client id of the last request. Owner: the event loop.
	sentID   string
	topics   atomic.Pointer[topicTable]
	ended    atomic.Bool
	counters [kinds]counter

	// incomplete is set once a topic was not counted.
	incomplete atomic.Bool
	// uncountedTrace stands in for the trace of each such topic.
	uncountedTrace trace

	// Set by Open.
	registry *Registry
	id       uint64
	place    int // in registry.open, and guarded by its lock

	mu sync.Mutex
	// +checklocks:mu
	about description
	// +checklocks:mu
	topicCount int
	// chargedBytes is what its topics have taken of Registry.topicBytes.
	// +checklocks:mu
	chargedBytes int64
	// +checklocks:mu
	throttledUntilNanos int64
	// reported is the part of the totals that the user's series have.
	// +checklocks:mu
	reported userCounts
	// +checklocks:mu
	retired bool
}

// description says who a client is. Its principal is that of traffic.ShownPrincipal.
type description struct {
	traffic.Identity
	listener, software, version string
	since                       time.Time
	// openedMs is the time of the connection, on the monotonic clock.
	openedMs int64
}

// Request counts a frame. It runs on the event loop.
func (c *Connection) Request(nowMs int64, bytes int) {
	c.advance(nowMs)
	c.counters[bytesIn].total.Add(int64(bytes))
	c.counters[requests].total.Add(1)
}

// Response counts the end of a request.
func (c *Connection) Response(nowMs int64, bytes, errors int) {
	c.advance(nowMs)
	c.counters[bytesOut].total.Add(int64(bytes))
	if errors > 0 {
		c.counters[errorCodes].total.Add(int64(errors))
	}
	if c.ended.Load() { // requests that had arrived are still served
		c.retire(time.Now())
	}
}

// Throttled counts a pause that begins now. Pauses that overlap count once.
func (c *Connection) Throttled(now time.Time, pause time.Duration) {
	c.advance(clock.MonotonicMillis(now))
	from := clock.MonotonicNanos(now)
	until := from + int64(pause)
	c.mu.Lock()
	defer c.mu.Unlock()
	if added := until - max(from, c.throttledUntilNanos); added > 0 {
		c.throttledUntilNanos = until
		c.counters[throttleNanos].total.Add(added)
	}
}

// Identify notes the client id of a request. It runs on the event loop.
func (c *Connection) Identify(clientID []byte) {
	// One byte more than is shown tells that the id was cut.
	clientID = clientID[:min(len(clientID), limits.ClientTextBytes+1)]
	if string(clientID) != c.sentID {
		c.rename(string(clientID))
	}
}

func (c *Connection) rename(clientID string) {
	c.sentID = clientID
	c.mu.Lock()
	defer c.mu.Unlock()
	c.about.ClientID = shownText(clientID)
}

// SetSoftware notes what the client has said of itself in ApiVersions.
func (c *Connection) SetSoftware(name, version string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.about.software, c.about.version = shownText(name), shownText(version)
}

// LogIn notes the principal. A repeated login changes nothing.
func (c *Connection) LogIn(principal string, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.about.Principal == "" {
		c.about.Principal, c.about.since = traffic.ShownPrincipal(principal), now
	}
}

// shownText makes a client's text valid and short. Text that is both is not copied.
func shownText(text string) string {
	if len(text) > limits.ClientTextBytes {
		text = text[:limits.ClientTextBytes] + "…"
	}
	return strings.ToValidUTF8(text, "?")
}

func (c *Connection) advance(nowMs int64) {
	if nowMs >= (c.window.Load()+1)*windowMs {
		c.roll(nowMs / windowMs)
	}
}

func (c *Connection) roll(window int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last := c.window.Load()
	if window <= last {
		return
	}
	for i := range c.counters {
		c.counters[i].roll(window - last)
	}
	// Connections renew their traces in different windows.
	phase := int64(c.id % traceWindows)
	renew := (window+phase)/traceWindows != (last+phase)/traceWindows
	c.topics.Load().each(func(t *topic) {
		for i := range t.counters {
			t.counters[i].roll(window - last)
		}
		if renew {
			t.trace.clear()
		}
	})
	if renew {
		c.uncountedTrace.clear()
	}
	c.window.Store(window)
}

// Close moves the connection to the ended clients. It is called once, after Registry.Open.
func (c *Connection) Close(now time.Time) {
	c.ended.Store(true)
	c.retire(now)
	c.registry.remove(c)
}

// retire hands all counts to the registry. It is called again for those that come later.
func (c *Connection) retire(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.chargedBytes > 0 {
		c.registry.topicBytes.release(c.chargedBytes)
		c.chargedBytes = 0
	}
	u := usage{description: c.about, ended: now}
	if !c.retired {
		if c.counters[requests].total.Load() == 0 {
			return // a TCP probe
		}
		c.retired, u.connections = true, 1
	}
	u.window, u.incomplete = c.window.Load(), c.incomplete.Load()
	for i := range c.counters {
		u.amounts[i] = c.counters[i].take()
	}
	unreported := userCountsOf(&u.amounts).minus(c.reported)
	c.reported = userCounts{}
	c.registry.retire(&u, c.topics.Load(), unreported)
}

// report adds what is new to the series of its user. Bytes before the login wait for it.
func (c *Connection) report(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.about.Principal == "" {
		return
	}
	amounts := c.amounts()
	counts := userCountsOf(&amounts)
	c.registry.addToUser(c.about.Principal, counts.minus(c.reported), now)
	c.reported = counts
}

// +checklocks:c.mu
func (c *Connection) amounts() (amounts [kinds]amount) {
	for i := range c.counters {
		amounts[i] = c.counters[i].read()
	}
	return amounts
}

// client describes the connection, unless it has ended or is not asked for.
func (c *Connection) client(topicName string, viewer traffic.Viewer, now time.Time) (traffic.Client, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended.Load() || !viewer.Sees(c.about.Principal) {
		return traffic.Client{}, false
	}
	u := usage{description: c.about, id: c.id, connections: 1, amounts: c.amounts()}
	u.window, u.incomplete = c.window.Load(), c.incomplete.Load()
	var ofTopic topicAmounts
	if topicName != "" {
		c.topics.Load().each(func(t *topic) {
			if t.name == topicName { // a topic that was created again has several
				ofTopic = ofTopic.plus(topicAmounts{t.counters[written].read(), t.counters[read].read()})
			}
		})
		// A topic is counted from its first use, or never.
		u.incomplete = u.incomplete && ofTopic == topicAmounts{}
	}
	return u.client(topicName, ofTopic, now)
}
