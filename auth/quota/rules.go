package quota

import (
	"errors"
	"fmt"
	"hash/maphash"
	"iter"
	"maps"
	"net/netip"
	"time"
)

// rules are the quotas of all entities but named users. They are immutable.
type rules struct {
	// configs is what SetEntities was given.
	configs map[string]map[string]string
	values  map[Entity]map[string]float64
	// ipRates has the default under the zero address.
	ipRates map[netip.Addr]float64
	// byClientID is set if any entity has a client id part.
	byClientID bool
	// longClientIDs maps those above longClientIDBytes to themselves.
	longClientIDs map[string]string
}

// SetEntities replaces the quotas of all entities but named users. configs has the configuration
// of each KafkaQuota by its name, and must not change any more. Only those that differ from the last
// call are parsed. Those that ParseConfig refuses are left out and reported. Calls must not overlap.
func (m *Manager) SetEntities(configs map[string]map[string]string) error {
	before := m.rules.Load()
	next := &rules{
		configs: configs, values: make(map[Entity]map[string]float64),
		ipRates: map[netip.Addr]float64{}, longClientIDs: map[string]string{},
	}
	if before.values != nil {
		next.values = maps.Clone(before.values)
	}
	drop := func(path string) {
		if entity, _, err := ParseConfig(path, before.configs[path]); err == nil {
			delete(next.values, entity)
		}
	}
	var refused []error
	kept := 0
	for path, config := range configs {
		if old, ok := before.configs[path]; ok {
			if kept++; maps.Equal(old, config) {
				continue
			}
			drop(path)
		}
		entity, values, err := ParseConfig(path, config)
		if err != nil {
			refused = append(refused, fmt.Errorf("%.100q: %w", path, err))
			continue
		}
		next.values[entity] = values
	}
	if kept < len(before.configs) {
		for path := range before.configs {
			if _, ok := configs[path]; !ok {
				drop(path)
			}
		}
	}
	next.index()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.rules.Store(next)
	m.invalidate()
	return errors.Join(refused...)
}

// index derives the other fields from values.
func (r *rules) index() {
	for entity, values := range r.values {
		r.byClientID = r.byClientID || entity.ClientID.Present
		if id := entity.ClientID.Value; len(id) > longClientIDBytes {
			r.longClientIDs[id] = id
		}
		if !entity.IP.Present {
			continue
		}
		if rate, ok := values[ConnectionCreationRate]; ok {
			var ip netip.Addr
			if entity.IP.Value != "" {
				ip = netip.MustParseAddr(entity.IP.Value)
			}
			r.ipRates[ip] = rate
		}
	}
}

// Entities yields what SetEntities has put in force. The values must not be changed.
func (m *Manager) Entities() iter.Seq2[Entity, map[string]float64] {
	return maps.All(m.rules.Load().values)
}

// EntityQuotas returns a copy of what SetEntities has put in force for exactly this entity.
func (m *Manager) EntityQuotas(entity Entity) map[string]float64 {
	return maps.Clone(m.rules.Load().values[entity])
}

// ConnectionRate returns the connections per second that an address may open (KIP-612).
func (m *Manager) ConnectionRate(ip netip.Addr) (perSecond float64, limited bool) {
	rates := m.rules.Load().ipRates
	if perSecond, limited = rates[ip.Unmap().WithZone("")]; !limited {
		perSecond, limited = rates[netip.Addr{}]
	}
	return perSecond, limited
}

// binding holds the buckets that a user with a client id is charged to. It is immutable, and is
// replaced at its next use once the manager's generation has moved on.
type binding struct {
	manager    *Manager
	generation uint64
	buckets    [kinds]*bucket // nil: no quota
	// byClientID is set if the binding holds only for clientID.
	byClientID bool
	clientID   string
}

// invalidate makes every connection look up its buckets again.
// +checklocks:m.mu
func (m *Manager) invalidate() {
	m.unlimited = &binding{manager: m, generation: m.generation.Add(1)}
}

// bind finds the quota of each kind with Kafka's precedence (KIP-55).
// +checklocks:m.mu
func (m *Manager) bind(user, clientID string) *binding {
	rules, own := m.rules.Load(), m.effective(user)
	if len(rules.values) == 0 && len(own) == 0 {
		return m.unlimited
	}
	b := &binding{manager: m, generation: m.generation.Load(), byClientID: rules.byClientID, clientID: clientID}
	u, c, fallback := Named(user), Named(clientID), Named("")
	precedence := [...]Entity{
		{User: u, ClientID: c}, {User: u, ClientID: fallback}, {User: u},
		{User: fallback, ClientID: c}, {User: fallback, ClientID: fallback}, {User: fallback},
		{ClientID: c}, {ClientID: fallback},
	}
	for _, entity := range precedence {
		values := rules.values[entity]
		if entity.NamedUser() {
			values = own
		}
		for kind, key := range keyOf {
			value, ok := values[key]
			switch {
			case !ok || b.buckets[kind] != nil:
			case entity.NamedUser():
				b.buckets[kind] = &m.client(user).buckets[kind]
			default:
				b.buckets[kind] = m.sharedBucket(Kind(kind), entity, user, clientID, value)
			}
		}
	}
	return b
}

// bucketKey says who shares a bucket. Only its hash is kept, because clients choose the names.
type bucketKey struct {
	kind     Kind
	sharers  Entity
	overflow bool
}

// sharedBucket returns the bucket for a quota of rule. As in Kafka, a default gives each user or
// client id a bucket of its own, and a part that the rule lacks is shared.
// +checklocks:m.mu
func (m *Manager) sharedBucket(kind Kind, rule Entity, user, clientID string, value float64) *bucket {
	key := bucketKey{kind: kind}
	if rule.User.Present {
		key.sharers.User = Named(user)
	}
	if rule.ClientID.Present {
		key.sharers.ClientID = Named(clientID)
	}
	now, hash := m.clock(), maphash.Comparable(m.seed, key)
	if m.shared[hash] == nil && !m.makeRoom(now) {
		hash = maphash.Comparable(m.seed, bucketKey{kind, rule, true})
	}
	b := m.shared[hash]
	if b == nil {
		b = &bucket{}
		m.shared[hash] = b
	}
	b.set(kind, value, now)
	return b
}

// makeRoom reports whether another bucket fits. It evicts buckets that have refilled, because a
// new bucket is equal to them. It scans at most once a second, since it runs on event loops.
// +checklocks:m.mu
func (m *Manager) makeRoom(now time.Time) bool {
	if len(m.shared) >= m.maxBuckets() && now.Sub(m.evictedAt) >= time.Second {
		m.evictedAt = now
		maps.DeleteFunc(m.shared, func(_ uint64, b *bucket) bool { return b.full(now) })
		m.invalidate()
	}
	return len(m.shared) < m.maxBuckets()
}
