package quota

import (
	"math"
	"sync/atomic"
	"time"

	"kaas/internal/limits"
)

// Muter is a connection (*netio.Conn) that can be left unread for a while.
type Muter interface{ Mute(time.Duration) }

// Connection charges what one connection does to its user and client id, and mutes it when a
// quota is overdrawn. Enter is called before the first request that counts; the
// rest on whatever goroutine answers. The zero value has no quotas.
type Connection struct {
	// Two words only: each request touches the connection that this is a part of.
	bound atomic.Pointer[binding]
	login atomic.Pointer[login]
}

// Holder is implemented by the codec.Session.Context of a connection that has quotas.
type Holder interface{ Quota() *Connection }

type login struct {
	user  string
	muter Muter
	told  func(Kind, time.Duration)
}

// Enter gives the connection the quotas of a user. told, when not nil, hears of
// every throttle.
func (c *Connection) Enter(m *Manager, user string, muter Muter, told func(Kind, time.Duration)) {
	c.login.Store(&login{user, muter, told})
	if m == nil {
		c.bound.Store(nil)
		return
	}
	c.rebind(m, new(""))
}

// Identify gives the connection the client id of its latest request. It allocates only if the
// client id or the quotas have changed.
func (c *Connection) Identify(clientID []byte) {
	if b := c.binding(); b != nil && b.byClientID && b.clientID != string(clientID) {
		if len(clientID) > longClientIDBytes {
			c.identifyLong(b, clientID)
			return
		}
		c.rebind(b.manager, new(string(clientID)))
	}
}

// rebind looks up the buckets. A nil clientID keeps the present one.
func (c *Connection) rebind(m *Manager, clientID *string) *binding {
	m.mu.Lock()
	defer m.mu.Unlock()
	if clientID == nil {
		clientID = &c.bound.Load().clientID
	}
	b := m.bind(c.login.Load().user, *clientID)
	c.bound.Store(b)
	return b
}

func (c *Connection) binding() *binding {
	b := c.bound.Load()
	if b != nil && b.generation != b.manager.generation.Load() {
		return c.rebind(b.manager, nil)
	}
	return b
}

// bucket returns nil if there is no quota of this kind.
func (c *Connection) bucket(kind Kind) *bucket {
	if b := c.binding(); b != nil {
		return b.buckets[kind]
	}
	return nil
}

// Measured says whether the time that requests take counts.
func (c *Connection) Measured() bool { return c.bucket(Request) != nil }

// AdmitMutations charges partitions that are about to be created or deleted (KIP-599). If strict is
// set, it charges nothing and returns false while the quota is overdrawn.
func (c *Connection) AdmitMutations(partitions int, strict bool) bool {
	b := c.bucket(Mutation)
	return b == nil || b.take(float64(partitions), strict, time.Now())
}

// MutationThrottleMs mutes the connection while its mutation quota is overdrawn, and returns for
// how long.
func (c *Connection) MutationThrottleMs() int32 { return milliseconds(c.Charge(Mutation, 0)) }

// MaxFetchBytes is what the longest throttle pays for, and so the most that an answer may have if the rate is to hold
// (Kafka: ClientQuotaManager.maxValueInQuotaWindow). It is math.MaxInt32 without a quota of consumers.
func (c *Connection) MaxFetchBytes() int32 { return c.FetchBytesIn(limits.QuotaThrottleMaxMs) }

// FetchBytesIn returns what the consumer quota allows in ms milliseconds, or math.MaxInt32 without one.
func (c *Connection) FetchBytesIn(ms float64) int32 {
	b := c.bucket(Consume)
	if b == nil {
		return math.MaxInt32
	}
	rate := b.rate()
	if rate == 0 {
		return math.MaxInt32
	}
	return int32(min(math.Ceil(rate*ms/1000), math.MaxInt32))
}

// Charge takes an amount and mutes the connection when that overdraws the quota.
// It allocates nothing.
func (c *Connection) Charge(kind Kind, amount float64) time.Duration {
	b := c.bucket(kind)
	if b == nil {
		return 0
	}
	throttle := b.charge(amount, time.Now())
	if throttle > 0 {
		login := c.login.Load()
		login.muter.Mute(throttle)
		if login.told != nil {
			login.told(kind, throttle)
		}
	}
	return throttle
}

// ChargeBytes is Charge for a request whose reply tells the throttle time. What the
// user owes of thread time counts, too.
func (c *Connection) ChargeBytes(kind Kind, bytes int) (throttleMs int32) {
	if b := c.binding(); b == nil || b.buckets[kind] == nil && b.buckets[Request] == nil {
		return 0 // one lookup for a produce or fetch without quotas
	}
	return milliseconds(max(c.Charge(kind, float64(bytes)), c.Charge(Request, 0)))
}

// maxChargedTime: what takes longer has waited most of it, for a topic to be served.
const maxChargedTime = 100 * time.Millisecond

// ThrottleMs implements codec.Throttler.
func (c *Connection) ThrottleMs(taken time.Duration) int32 {
	return milliseconds(c.Charge(Request, float64(min(taken, maxChargedTime))))
}

// milliseconds rounds up: a client that comes back too early finds a deaf broker.
func milliseconds(d time.Duration) int32 {
	return int32((d + time.Millisecond - 1) / time.Millisecond)
}
