package quota

import (
	"hash/maphash"
	"strconv"

	"kaas/internal/budget"
	"kaas/internal/limits"
)

const (
	// overrideBytes is the heap of an override and of its user's buckets, without the name.
	overrideBytes = 640
	// shareBytesPerBucket gives the table of buckets, at about 80 bytes each, 2% of the share's size.
	shareBytesPerBucket = 4096
	// longClientIDBytes is the longest client id of which a connection keeps its own copy.
	longClientIDBytes = 256
)

// UseMemory counts the overrides in a share and sizes the table of buckets by it. Call it before
// the first Override.
func (m *Manager) UseMemory(share *budget.Share) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.memory = share
}

// +checklocks:m.mu
func (m *Manager) maxBuckets() int {
	return int(min(limits.QuotaBuckets, m.memory.PlannedBytes()/shareBytesPerBucket))
}

// +checklocks:m.mu
func (m *Manager) setOverride(user string, values map[string]float64) error {
	if len(values) == 0 {
		m.removeOverride(user)
		return nil
	}
	if m.overrides[user] == nil && !m.memory.TryTake(int64(overrideBytes+len(user))) {
		m.memory.CountRefusal()
		return ErrNoMemory
	}
	m.overrides[user] = values
	return nil
}

// +checklocks:m.mu
func (m *Manager) removeOverride(user string) {
	if m.overrides[user] != nil {
		delete(m.overrides, user)
		m.memory.Release(int64(overrideBytes + len(user)))
	}
}

// identifyLong binds a long client id by the copy that a rule has, or else by its hash.
func (c *Connection) identifyLong(b *binding, clientID []byte) {
	if named, ok := b.manager.rules.Load().longClientIDs[string(clientID)]; ok {
		c.rebind(b.manager, new(named))
		return
	}
	var buffer [16]byte
	hash := strconv.AppendUint(buffer[:0], maphash.Bytes(b.manager.seed, clientID), 16)
	if b.clientID != string(hash) {
		c.rebind(b.manager, new(string(hash)))
	}
}
