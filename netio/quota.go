package netio

import (
	"maps"
	"math"
	"net/netip"
	"sync"
	"time"

	"kaas/internal/budget"
)

// Unlimited is the value of a field of ConnectionLimits that sets no limit. It is Kafka's default.
const Unlimited = math.MaxInt32

// ConnectionLimits are Kafka's limits on connections. A limit of 0 admits no connection, and a rate
// of 0 admits one per second on each listener.
type ConnectionLimits struct {
	ListenerLimits                           // of all listeners together
	MaxPerIP       int                       // max.connections.per.ip
	Overrides      map[netip.Addr]int        // max.connections.per.ip.overrides
	Listeners      map[string]ListenerLimits // by name; they apply in addition to the server's
}

// ListenerLimits are the limits at which new connections wait in the listen queue.
type ListenerLimits struct {
	Max          int // max.connections
	CreationRate int // max.connection.creation.rate, per second
}

// quota counts open connections (Kafka's ConnectionQuotas). A connection enters when it is accepted and leaves exactly
// once, in Conn.closed, or in accept when it never opened.
type quota struct {
	// Immutable after useMemory.
	memory    *budget.Share
	costBytes map[string]int64 // of a connection, by listener

	mu sync.Mutex
	// +checklocks:mu
	limits ConnectionLimits
	// room is told when a count has gone down, when the limits change and when ended is set.
	// +checklocks:mu
	room sync.Cond
	// +checklocks:mu
	total int
	// +checklocks:mu
	descriptors int
	// perIP has no entry of 0.
	// +checklocks:mu
	perIP map[netip.Addr]int
	// +checklocks:mu
	perListener map[string]int
	// +checklocks:mu
	rate bucket
	// +checklocks:mu
	listenerRates map[string]bucket
	// +checklocks:mu
	ended bool
}

// newQuota makes a quota without limits, which nobody else knows yet.
//
// +checklocksignore
func newQuota() *quota {
	q := &quota{perIP: map[netip.Addr]int{}, perListener: map[string]int{}, listenerRates: map[string]bucket{}}
	q.room.L = &q.mu
	q.limits.Max, q.limits.MaxPerIP, q.limits.CreationRate = Unlimited, Unlimited, Unlimited
	q.descriptors = Unlimited
	return q
}

func (q *quota) useMemory(share *budget.Share, listeners []Listener) {
	q.memory = share
	q.costBytes = map[string]int64{}
	for _, l := range listeners {
		q.costBytes[l.Name] = connectionBytes
		if l.TLS != nil {
			q.costBytes[l.Name] = tlsConnectionBytes
		}
	}
}

func (q *quota) limitDescriptors(connections int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.descriptors = connections
	if connections <= 0 {
		q.descriptors = Unlimited
	}
	q.room.Broadcast()
}

func (q *quota) descriptorLimit() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.descriptors
}

// excess returns the number of connections above the limit of descriptors.
func (q *quota) excess() int { return max(q.count()-q.descriptorLimit(), 0) }

// recheck lets acceptors find memory that was freed although no connection has left.
func (q *quota) recheck() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.room.Broadcast()
}

func (q *quota) setLimits(limits ConnectionLimits) {
	limits.Overrides, limits.Listeners = maps.Clone(limits.Overrides), maps.Clone(limits.Listeners)
	q.mu.Lock()
	defer q.mu.Unlock()
	q.limits = limits
	q.room.Broadcast()
}

// creationDelay counts a new connection toward the rates of the server and of its listener, and
// returns how long its acceptor has to wait.
func (q *quota) creationDelay(now time.Time, listener string) (delay time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.limits.CreationRate < Unlimited {
		delay = q.rate.take(now, float64(q.limits.CreationRate))
	}
	if own, ok := q.limits.Listeners[listener]; ok && own.CreationRate < Unlimited {
		b := q.listenerRates[listener]
		delay = max(delay, b.take(now, float64(own.CreationRate)))
		q.listenerRates[listener] = b
	}
	return delay
}

type admission int

const (
	admitted        admission = iota
	tooManyFromIP             // close it
	notServingMore            // the server stops
	serverFull                // max.connections
	listenerFull              // the listener's max.connections
	memoryFull                // the Connections share
	descriptorsFull           // the open file limit
)

// enter counts a connection. At max.connections it waits for one to close, as Kafka's acceptor does: the system's
// accept queue holds and then refuses the others.
//
// Before each wait it calls full without the lock. If that returns true, it has waited or made room itself.
func (q *quota) enter(listener string, ip netip.Addr, full func(admission) bool) admission {
	q.mu.Lock()
	defer q.mu.Unlock()
	for {
		verdict := q.judge(listener, ip)
		switch verdict {
		case admitted:
			q.total++
			q.memory.Take(q.costBytes[listener])
			q.perIP[ip]++
			q.perListener[listener]++
			return verdict
		case tooManyFromIP, notServingMore:
			return verdict
		}
		q.mu.Unlock()
		again := full(verdict)
		q.mu.Lock()
		if !again && q.judge(listener, ip) == verdict {
			q.room.Wait()
		}
	}
}

// +checklocks:q.mu
func (q *quota) judge(listener string, ip netip.Addr) admission {
	maxOfIP, overridden := q.limits.Overrides[ip.WithZone("")]
	if !overridden {
		maxOfIP = q.limits.MaxPerIP
	}
	own, hasOwn := q.limits.Listeners[listener]
	switch {
	case q.ended:
		return notServingMore
	case q.perIP[ip] >= maxOfIP:
		return tooManyFromIP
	case hasOwn && q.perListener[listener] >= own.Max:
		return listenerFull
	case q.total >= q.limits.Max:
		return serverFull
	case q.total >= q.descriptors:
		return descriptorsFull
	case q.memory.FreeBytes() < q.costBytes[listener]:
		return memoryFull
	}
	return admitted
}

func (q *quota) leave(listener string, ip netip.Addr) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.perIP[ip] == 0 {
		panic("netio: a connection from " + ip.String() + " left twice")
	}
	q.total--
	q.memory.Release(q.costBytes[listener])
	q.perListener[listener]--
	if q.perIP[ip]--; q.perIP[ip] == 0 {
		delete(q.perIP, ip)
	}
	q.room.Broadcast() // acceptors wait for different limits
}

// end lets every waiting enter return.
func (q *quota) end() {
	q.mu.Lock()
	q.ended = true
	q.room.Broadcast()
	q.mu.Unlock()
}

func (q *quota) count() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.total
}
