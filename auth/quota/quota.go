package quota

import (
	"errors"
	"hash/maphash"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/internal/limits"
)

// Keys as they travel on the wire (Kafka's QuotaConfig).
const (
	ProducerByteRate  = "producer_byte_rate"
	ConsumerByteRate  = "consumer_byte_rate"
	RequestPercentage = "request_percentage"
	// ControllerMutationRate is the partitions per second that a client may create or delete.
	ControllerMutationRate = "controller_mutation_rate"
	// ConnectionCreationRate is the only quota of an IP address.
	ConnectionCreationRate = "connection_creation_rate"
)

// Kind is what is counted.
type Kind uint8

// The kinds, in the order of a Client's buckets.
const (
	Produce  Kind = iota // bytes
	Consume              // bytes
	Request              // nanoseconds on a thread
	Mutation             // partitions created or deleted
	kinds
)

var keyOf = [kinds]string{Produce: ProducerByteRate, Consume: ConsumerByteRate, Request: RequestPercentage, Mutation: ControllerMutationRate}

// userBuckets holds the buckets of a user's own quotas.
type userBuckets struct {
	buckets [kinds]bucket
}

// bucket counts one thing.
type bucket struct {
	// perSecond is the bits of the rate; 0: no quota. Written under mu, read without.
	perSecond atomic.Uint64
	mu        sync.Mutex
	// balance is what may be taken now; below 0 it is a debt.
	// +checklocks:mu
	balance float64
	// +checklocks:mu
	lastNs int64
	// burst is the largest balance.
	// +checklocks:mu
	burst float64
}

// charge takes an amount and returns for how long the client is to be throttled: as long as paying
// the debt takes, at most limits.QuotaThrottleMaxMs. The rest of the debt stays.
func (b *bucket) charge(amount float64, now time.Time) time.Duration {
	rate := math.Float64frombits(b.perSecond.Load())
	if rate == 0 {
		return 0
	}
	b.mu.Lock()
	b.refill(rate, now)
	b.balance -= amount
	debt := -b.balance
	b.mu.Unlock()
	if debt <= 0 {
		return 0
	}
	return time.Duration(min(debt/rate*float64(time.Second), float64(limits.QuotaThrottleMaxMs*time.Millisecond)))
}

// take takes an amount. If strict is set, it takes nothing and returns false while there is a debt.
func (b *bucket) take(amount float64, strict bool, now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	rate := b.rate()
	if rate == 0 {
		return true
	}
	if b.refill(rate, now); strict && b.balance < 0 {
		return false
	}
	b.balance -= amount
	return true
}

func (b *bucket) rate() float64 { return math.Float64frombits(b.perSecond.Load()) }

func (b *bucket) full(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.refill(b.rate(), now)
	return b.balance >= b.burst
}

// refill adds what has come since, up to the burst.
// +checklocks:b.mu
func (b *bucket) refill(rate float64, now time.Time) {
	at := clock.MonotonicNanos(now)
	if at > b.lastNs {
		b.balance = min(b.burst, b.balance+float64(at-b.lastNs)/float64(time.Second)*rate)
		b.lastNs = at
	}
}

// set changes the rate in place: a debt is worth the same time as before.
func (b *bucket) set(kind Kind, rate float64, now time.Time) {
	rate = min(rate, 1e30) // keeps the arithmetic finite
	burst := rate
	switch kind {
	case Request: // a percentage of one thread, in nanoseconds of it a second
		rate = rate / 100 * float64(time.Second)
		burst = rate
	case Mutation:
		burst = rate * limits.QuotaMutationBurstSeconds
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	before := math.Float64frombits(b.perSecond.Load())
	switch {
	case before == rate:
		return
	case before == 0:
		b.balance, b.lastNs = burst, clock.MonotonicNanos(now)
	default:
		b.refill(before, now)
		b.balance = b.balance / before * rate
	}
	b.burst = burst
	b.perSecond.Store(math.Float64bits(rate))
}

// Manager knows the quotas of all entities.
type Manager struct {
	// fromResource returns what a user's resource says, read-only. known: there is one.
	fromResource func(user string) (quotas map[string]float64, known bool)
	clock        func() time.Time
	seed         maphash.Seed

	// rules and generation are written under mu and read without it.
	rules      atomic.Pointer[rules]
	generation atomic.Uint64

	mu sync.Mutex
	// clients are those of users that have connected while they had a quota of their own.
	// +checklocks:mu
	clients map[string]*userBuckets
	// overrides are those of users without a resource. They hold no empty map. At most
	// limits.QuotaOverrides.
	// +checklocks:mu
	overrides map[string]map[string]float64
	// shared has the buckets of all other quotas, by the hash of their bucketKey.
	// +checklocks:mu
	shared map[uint64]*bucket
	// +checklocks:mu
	evictedAt time.Time
	// unlimited is the binding of all connections without a quota, so that it stays in the CPU's cache.
	// +checklocks:mu
	unlimited *binding
	// +checklocks:mu
	memory *budget.Share
}

// NewManager makes a manager; fromResource may be called with its lock held.
func NewManager(fromResource func(user string) (quotas map[string]float64, known bool)) *Manager {
	m := &Manager{
		fromResource: fromResource, clock: time.Now, seed: maphash.MakeSeed(),
		clients: map[string]*userBuckets{}, overrides: map[string]map[string]float64{}, shared: map[uint64]*bucket{},
	}
	m.rules.Store(&rules{})
	m.mu.Lock()
	defer m.mu.Unlock()
	m.invalidate()
	return m
}

// +checklocks:m.mu
func (m *Manager) client(user string) *userBuckets {
	c := m.clients[user]
	if c == nil {
		c = &userBuckets{}
		m.clients[user] = c
		m.apply(user, c)
	}
	return c
}

// Refresh takes over what resources say now. The override of a user who has got one
// ends.
func (m *Manager) Refresh() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for user := range m.overrides {
		if _, known := m.fromResource(user); known {
			m.removeOverride(user)
		}
	}
	for user, c := range m.clients {
		m.apply(user, c)
	}
	m.invalidate()
}

// Effective is what is in force for a user; nil: nothing. The caller's own.
func (m *Manager) Effective(user string) map[string]float64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return maps.Clone(m.effective(user))
}

// +checklocks:m.mu
func (m *Manager) effective(user string) map[string]float64 {
	if quotas, known := m.fromResource(user); known {
		return quotas
	}
	return m.overrides[user]
}

// Overridden lists the users without a resource that have an override.
func (m *Manager) Overridden() []string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.overrides))
}

// Errors of Override.
var (
	ErrTooManyOverrides = errors.New("too many users without a resource have quotas")
	ErrNoMemory         = errors.New("there is no memory for the quotas of another user")
	ErrHasResource      = errors.New("the user has a resource")
)

// Override merges changes onto the quotas of a user who has no resource.
func (m *Manager) Override(user string, changes map[string]*float64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if _, known := m.fromResource(user); known {
		return ErrHasResource
	}
	if m.overrides[user] == nil && len(m.overrides) >= limits.QuotaOverrides {
		return ErrTooManyOverrides
	}
	if err := m.setOverride(user, Merge(m.overrides[user], changes)); err != nil {
		return err
	}
	if c := m.clients[user]; c != nil {
		m.apply(user, c)
	}
	m.invalidate()
	return nil
}

// Merge returns quotas with changes made: a value sets its key, nil removes it.
func Merge(quotas map[string]float64, changes map[string]*float64) map[string]float64 {
	next := make(map[string]float64, len(quotas)+len(changes))
	maps.Copy(next, quotas)
	for key, value := range changes {
		if value == nil {
			delete(next, key)
		} else {
			next[key] = *value
		}
	}
	return next
}

// apply puts what is in force into the buckets, which go on.
// +checklocks:m.mu
func (m *Manager) apply(user string, c *userBuckets) {
	now, values := m.clock(), m.effective(user)
	for kind, key := range keyOf {
		c.buckets[kind].set(Kind(kind), values[key], now)
	}
	if len(values) == 0 {
		delete(m.clients, user)
	}
}
