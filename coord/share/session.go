package share

import (
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/budget"
)

// A share session belongs to one member of a share group. It has the partitions that the member
// fetches from and the epoch of its next request, and it ends with the connection that opened it.
//
// One mutex guards all sessions. It is a leaf, and no callback runs under it.

// The epochs that open and close a session.
const (
	OpenSessionEpoch  = 0
	CloseSessionEpoch = -1
)

// The memory of a session with the last request that it keeps, and of each of its partitions.
const (
	sessionBytes          = 2 << 10
	sessionPartitionBytes = 128
)

// SessionKey names a session.
type SessionKey struct{ Group, Member string }

// TopicPartition is a partition of a topic.
type TopicPartition struct {
	TopicID [16]byte
	Index   int32
}

// SessionEntry is a partition of a session.
type SessionEntry struct {
	TopicPartition
	// Report says that the next response has the partition even without records or an error, because it
	// is new or its last response had an error.
	Report bool
}

// Session is one share session.
type Session struct {
	SessionKey
	connection uint64
	ended      atomic.Bool

	// The cache's mutex guards the rest.
	epoch int32
	// entries is replaced and never changed, so requests keep it without a copy.
	entries []SessionEntry
	// Each entry has a rank that rises with its index. order has them by index.
	ranks    map[TopicPartition]uint64
	order    []uint64
	nextRank uint64
	// room is the most partitions since ranks was made. Maps and slices keep their capacity.
	room int
	// interrupt ends the wait of the session's last ShareFetch.
	interrupt func()
}

// Ended reports whether the session was closed or replaced.
func (s *Session) Ended() bool { return s.ended.Load() }

// SessionCache has the sessions. Set the bounds before the first call.
type SessionCache struct {
	// Memory bounds all sessions together.
	Memory               *budget.Share
	MaxSessions          int
	MaxSessionPartitions int

	mu sync.Mutex
	// +checklocks:mu
	sessions map[SessionKey]*Session
	// +checklocks:mu
	byConnection map[uint64]map[*Session]struct{}
	// +checklocks:mu
	perGroup map[string]int
	// +checklocks:mu
	partitions int
}

// SessionRequest is what a ShareFetch or ShareAcknowledge says about its session.
type SessionRequest struct {
	SessionKey
	Epoch      int32
	Connection uint64
	// Add and Forget change the partitions, in this order.
	Add, Forget []TopicPartition
	// Interrupt is called when the session gets another request or ends. It may be nil.
	Interrupt func()
}

// Apply opens, continues or closes a session. It returns the session's partitions, which the caller must
// not change.
func (c *SessionCache) Apply(r *SessionRequest) (*Session, []SessionEntry, *kerr.Error) {
	s, entries, interrupt, code := c.apply(r)
	if interrupt != nil {
		interrupt()
	}
	return s, entries, code
}

func (c *SessionCache) apply(r *SessionRequest) (s *Session, entries []SessionEntry, interrupt func(), code *kerr.Error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s = c.sessions[r.SessionKey]
	switch {
	case r.Epoch == OpenSessionEpoch:
		if s != nil {
			interrupt = c.remove(s)
		}
		s, code = c.open(r)
	case s == nil:
		code = kerr.ShareSessionNotFound
	case r.Epoch == CloseSessionEpoch:
		interrupt = c.remove(s)
	case r.Epoch != s.epoch:
		code = kerr.InvalidShareSessionEpoch
	default:
		if code = c.update(s, r); code == nil {
			s.epoch = s.epoch%math.MaxInt32 + 1
			interrupt, s.interrupt = s.interrupt, r.Interrupt
		}
	}
	if code == nil {
		entries = s.entries
	}
	return s, entries, interrupt, code
}

// Size returns the number of partitions in a session, or 0 if there is none.
func (c *SessionCache) Size(key SessionKey) int {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s := c.sessions[key]; s != nil {
		return len(s.entries)
	}
	return 0
}

// bytes counts the group's name twice, because the last request has its own copy.
func (k SessionKey) bytes() int64 { return sessionBytes + 2*int64(len(k.Group)) }

func (c *SessionCache) take(bytes int64) bool {
	if bytes > 0 && !c.Memory.TryTake(bytes) {
		c.Memory.CountRefusal()
		return false
	}
	return true
}

// +checklocks:c.mu
func (c *SessionCache) open(r *SessionRequest) (*Session, *kerr.Error) {
	if len(c.sessions) >= c.MaxSessions || !c.take(r.bytes()) {
		return nil, kerr.ShareSessionLimitReached
	}
	s := &Session{SessionKey: r.SessionKey, connection: r.Connection, epoch: 1, ranks: map[TopicPartition]uint64{}, interrupt: r.Interrupt}
	if code := c.update(s, &SessionRequest{Add: r.Add}); code != nil {
		c.Memory.Release(r.bytes())
		return nil, code
	}
	for i := range s.entries {
		s.entries[i].Report = false // the first response has them all anyway
	}
	if c.sessions == nil {
		c.sessions, c.byConnection, c.perGroup = map[SessionKey]*Session{}, map[uint64]map[*Session]struct{}{}, map[string]int{}
	}
	if c.byConnection[s.connection] == nil {
		c.byConnection[s.connection] = map[*Session]struct{}{}
	}
	c.sessions[s.SessionKey], c.byConnection[s.connection][s] = s, struct{}{}
	c.perGroup[s.Group]++
	return s, nil
}

// update changes nothing if the result would be over a bound.
//
// +checklocks:c.mu
func (c *SessionCache) update(s *Session, r *SessionRequest) *kerr.Error {
	// Only the copy of the entries may grow with the session: a small request runs on the event loop.
	var gone []int
	var added []SessionEntry
	seen := make(map[TopicPartition]bool, len(r.Forget))
	for _, p := range r.Forget {
		if at, known := s.find(p); known && !seen[p] {
			gone = append(gone, at)
		}
		seen[p] = true
	}
	for _, p := range r.Add {
		if _, known := s.ranks[p]; !known && !seen[p] {
			added, seen[p] = append(added, SessionEntry{p, true}), true
		}
	}
	growth := len(added) - len(gone)
	size := len(s.entries) + growth
	if size > c.MaxSessionPartitions || !c.take(int64(size-s.room)*sessionPartitionBytes) {
		return kerr.ShareSessionLimitReached
	}
	if len(added)+len(gone) > 0 {
		s.replace(gone, added)
		c.partitions += growth
	}
	s.room = max(s.room, size)
	if s.room > 4*size {
		s.order, s.ranks = slices.Clone(s.order), maps.Collect(maps.All(s.ranks))
		c.Memory.Release(int64(s.room-size) * sessionPartitionBytes)
		s.room = size
	}
	return nil
}

// find returns the index of a partition's entry.
func (s *Session) find(p TopicPartition) (at int, known bool) {
	rank, known := s.ranks[p]
	if !known {
		return 0, false
	}
	return slices.BinarySearch(s.order, rank)
}

// replace removes the entries at the indexes gone, and appends added.
func (s *Session) replace(gone []int, added []SessionEntry) {
	slices.Sort(gone)
	entries, order, from := make([]SessionEntry, 0, len(s.entries)+len(added)-len(gone)), s.order[:0], 0
	for _, at := range gone {
		entries, order, from = append(entries, s.entries[from:at]...), append(order, s.order[from:at]...), at+1
		delete(s.ranks, s.entries[at].TopicPartition)
	}
	s.entries, s.order = append(append(entries, s.entries[from:]...), added...), append(order, s.order[from:]...)
	for _, e := range added {
		s.nextRank++
		s.order, s.ranks[e.TopicPartition] = append(s.order, s.nextRank), s.nextRank
	}
}

// +checklocks:c.mu
func (c *SessionCache) remove(s *Session) (interrupt func()) {
	s.ended.Store(true)
	delete(c.sessions, s.SessionKey)
	c.partitions -= len(s.entries)
	c.Memory.Release(s.bytes() + int64(s.room)*sessionPartitionBytes)
	if delete(c.byConnection[s.connection], s); len(c.byConnection[s.connection]) == 0 {
		delete(c.byConnection, s.connection)
	}
	if c.perGroup[s.Group]--; c.perGroup[s.Group] == 0 {
		delete(c.perGroup, s.Group)
	}
	interrupt, s.interrupt = s.interrupt, nil
	return interrupt
}

// SetReports stores Report of those entries that the session still has.
func (c *SessionCache) SetReports(s *Session, changed []SessionEntry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	s.entries = slices.Clone(s.entries)
	for _, e := range changed {
		if at, known := s.find(e.TopicPartition); known {
			s.entries[at] = e
		}
	}
}

// Disconnect ends the sessions that a connection has opened, and calls ended for each.
func (c *SessionCache) Disconnect(connection uint64, ended func(SessionKey, []SessionEntry)) {
	for {
		c.mu.Lock()
		var s *Session
		for s = range c.byConnection[connection] {
			break
		}
		if s == nil {
			c.mu.Unlock()
			return
		}
		interrupt, entries := c.remove(s), s.entries
		c.mu.Unlock()
		if interrupt != nil {
			interrupt()
		}
		ended(s.SessionKey, entries)
	}
}

// HasGroup reports whether a member of the group has a session.
func (c *SessionCache) HasGroup(group string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.perGroup[group] > 0
}

// Count returns the number of sessions and the sum of their partitions.
func (c *SessionCache) Count() (sessions, partitions int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.sessions), c.partitions
}
