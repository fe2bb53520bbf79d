package broker

import (
	"cmp"
	"math"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/served"
	"kaas/codec"
	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/meta"
)

// fetchSessionEvictAfter is how long a session is safe from being replaced by another one. Kafka:
// MIN_INCREMENTAL_FETCH_SESSION_EVICTION_MS.
const fetchSessionEvictAfter = 2 * time.Minute

const (
	// fetchSessionExpiry is when the memory of an unused session is freed. Clients that crash leave
	// theirs behind. One that comes back later makes a new one.
	fetchSessionExpiry = 10 * time.Minute
	// The memory of a session, and of each partition with its place in the map but without its name.
	fetchSessionBytes     = 512
	sessionPartitionBytes = int64(unsafe.Sizeof(sessionPartition{})) + 80
)

// sessionNameBytes is the memory of an entry's two copies of a topic name.
func sessionNameBytes(name []byte) int64 { return 2 * int64((len(name)+15)&^15) }

// Incremental fetch sessions (KIP-227; Kafka: FetchSession.scala). A client
// sends its partitions once; later requests carry what changed, and answers only
// the partitions that have something new.

// Session epochs with a meaning of their own.
const (
	fetchSessionFinal   = -1 // no session, and close the named one
	fetchSessionInitial = 0  // make one, and close the named one
)

// fetchSessions is the cache: at most slots sessions.
type fetchSessions struct {
	slots int
	share *budget.Share
	now   func() time.Time
	// index has the entries of byID for incremental requests, which take no lock of the cache. It
	// changes under mu.
	index sync.Map

	mu sync.Mutex
	// +checklocks:mu
	byID map[int32]*fetchSession
	// bytes of all sessions together.
	// +checklocks:mu
	bytes int64
	// expiry is set while there are sessions.
	// +checklocks:mu
	expiry *time.Timer
}

// fetchSession is one session.
type fetchSession struct {
	id           int32
	usesTopicIDs bool
	created      time.Time

	usedAfter atomic.Int64 // the time.Duration from created to its last use
	// size is its partitions as last counted, and bytes what it has taken from the share. Both
	// change under fetchSessions.mu.
	size  atomic.Int64
	bytes atomic.Int64

	mu sync.Mutex
	// epoch of the request that comes next.
	// +checklocks:mu
	epoch int32
	// entries is a slab; the list through next and previous is the order in which
	// the partitions are served: those that had records go to the end, so that a
	// small max_bytes does not starve the others.
	// +checklocks:mu
	entries []sessionPartition
	// +checklocks:mu
	free int32
	// +checklocks:mu
	head int32
	// +checklocks:mu
	tail int32
	// +checklocks:mu
	count int
	// +checklocks:mu
	nameBytes int64
	// +checklocks:mu
	byName map[sessionName]int32
	// +checklocks:mu
	byTopicID map[sessionTopicID]int32
}

type sessionName struct {
	topic string
	index int32
}

type sessionTopicID struct {
	topic meta.UUID
	index int32
}

// sessionPartition is what the session remembers of one partition.
type sessionPartition struct {
	previous, next int32 // -1: none
	// name is the session's own copy, empty with topic ids.
	name    []byte
	topicID meta.UUID
	index   int32
	// state was found by an earlier request; it is good until it is removed.
	state *served.Partition

	fetchOffset        int64
	maxBytes           int32
	currentLeaderEpoch int32
	lastFetchedEpoch   int32
	// What the client was told last; -1: nothing yet.
	highWatermark  int64
	logStartOffset int64
}

const noEntry = int32(-1)

// init runs before anybody else knows the cache.
// +checklocksignore
func (c *fetchSessions) init(slots int, share *budget.Share, now func() time.Time) {
	c.slots, c.share, c.now = slots, share, now
	c.byID = make(map[int32]*fetchSession)
	share.OnLimitChange(c.shrink)
}

// shrink gives borrowed memory back. The consumers of the dropped sessions send full fetches.
func (c *fetchSessions) shrink() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.byID {
		if c.bytes <= c.limitBytes() {
			return
		}
		c.share.CountEvictions(1)
		c.drop(id)
	}
}

func isFullFetch(view *codec.FetchView) bool {
	return view.SessionEpoch == fetchSessionInitial || view.SessionEpoch == fetchSessionFinal
}

// continuedBy finds the session of an incremental request and marks it as used.
func (c *fetchSessions) continuedBy(view *codec.FetchView) (s *fetchSession, partitions int) {
	if isFullFetch(view) {
		return nil, 0
	}
	found, exists := c.index.Load(view.SessionID)
	if !exists {
		return nil, 0
	}
	s = found.(*fetchSession)
	s.usedAfter.Store(int64(c.now().Sub(s.created)))
	return s, int(s.size.Load())
}

func (s *fetchSession) lastUsed() time.Time { return s.created.Add(time.Duration(s.usedAfter.Load())) }

// limitBytes leaves a quarter of the share to share consumers, which cannot do without sessions.
func (c *fetchSessions) limitBytes() int64 { return c.share.LimitBytes() / 4 * 3 }

// take adds to the memory of the sessions. bytes may be negative.
// +checklocks:c.mu
func (c *fetchSessions) take(bytes int64) bool {
	if bytes <= 0 {
		c.share.Release(-bytes)
	} else if c.bytes+bytes > c.limitBytes() || !c.share.TryTake(bytes) {
		return false
	}
	c.bytes += bytes
	return true
}

// expire drops the sessions that have not been used for so long.
func (c *fetchSessions) expire(unused time.Duration) {
	now := c.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, s := range c.byID {
		if now.Sub(s.lastUsed()) >= unused {
			c.drop(id)
		}
	}
	if len(c.byID) > 0 {
		c.expiry.Reset(time.Minute)
	} else if c.expiry != nil {
		c.expiry.Stop()
		c.expiry = nil
	}
}

func (c *fetchSessions) remove(id int32) {
	if id == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drop(id)
}

// drop needs mu.
// +checklocks:c.mu
func (c *fetchSessions) drop(id int32) {
	if s := c.byID[id]; s != nil {
		c.take(-s.bytes.Load())
		delete(c.byID, id)
		c.index.Delete(id)
	}
}

// resize accounts for partitions that a request added or removed; false: over
// the bound, and the session is gone.
func (c *fetchSessions) resize(s *fetchSession, size int, bytes int64) bool {
	if int64(size) == s.size.Load() && bytes == s.bytes.Load() {
		return true
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byID[s.id] != s {
		return true
	}
	if !c.take(bytes - s.bytes.Load()) {
		c.share.CountEvictions(1)
		c.drop(s.id)
		return false
	}
	s.size.Store(int64(size))
	s.bytes.Store(bytes)
	return true
}

// create makes a session for the partitions of a full request, or answers nil
// when the cache is full of sessions that are worth more.
func (c *fetchSessions) create(o *fetchOperation) *fetchSession {
	now := c.now()
	bytes := fetchSessionBytes + int64(len(o.partitions))*sessionPartitionBytes
	for i := range o.partitions {
		bytes += sessionNameBytes(o.partitions[i].topicName)
	}
	// A client without a session asks for one with each fetch, so a refusal must be cheap.
	if !c.makeRoom(len(o.partitions), bytes, now) {
		return nil
	}
	s, size := newFetchSession(o, now)
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.byID) >= c.slots { // another fetch was faster
		c.take(-bytes)
		return nil
	}
	if c.expiry == nil {
		c.expiry = time.AfterFunc(time.Minute, func() { c.expire(fetchSessionExpiry) })
	}
	for s.id == 0 || c.byID[s.id] != nil {
		s.id = rand.Int32N(math.MaxInt32) + 1 // #nosec G404: an id, not a secret; Kafka has no authorisation on it either
	}
	s.size.Store(int64(size))
	s.bytes.Store(bytes)
	c.byID[s.id] = s
	c.index.Store(s.id, s)
	return s
}

// makeRoom frees a slot and takes the memory for a new session.
func (c *fetchSessions) makeRoom(size int, bytes int64, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.byID) >= c.slots && !c.evictFor(size, now) {
		return false
	}
	for !c.take(bytes) {
		if bytes > c.limitBytes() || !c.evictFor(size, now) {
			c.share.CountRefusal()
			return false
		}
		c.share.CountEvictions(1)
	}
	return true
}

// evictFor makes room as Kafka's FetchSessionCache.tryEvict does: for a session
// that was not used for two minutes, else for the smallest one that is older
// than two minutes and not larger than the new one. Needs mu.
// +checklocks:c.mu
func (c *fetchSessions) evictFor(size int, now time.Time) bool {
	var stale, smallest *fetchSession
	for _, s := range c.byID {
		if stale == nil || s.lastUsed().Before(stale.lastUsed()) {
			stale = s
		}
		if s.lastUsed().Sub(s.created) > fetchSessionEvictAfter && (smallest == nil || s.smallerThan(smallest)) {
			smallest = s
		}
	}
	switch {
	case stale == nil:
		return false
	case now.Sub(stale.lastUsed()) > fetchSessionEvictAfter:
		c.drop(stale.id)
		return true
	case smallest == nil || int64(size) < smallest.size.Load():
		return false
	}
	c.drop(smallest.id)
	return true
}

func (s *fetchSession) smallerThan(other *fetchSession) bool {
	return cmp.Or(cmp.Compare(s.size.Load(), other.size.Load()), cmp.Compare(s.id, other.id)) < 0
}

// newFetchSession makes a session that nobody else knows yet.
// +checklocksignore
func newFetchSession(o *fetchOperation, now time.Time) (s *fetchSession, size int) {
	s = &fetchSession{created: now, epoch: 1, usesTopicIDs: o.usesTopicIDs(), free: noEntry, head: noEntry, tail: noEntry}
	if s.usesTopicIDs {
		s.byTopicID = make(map[sessionTopicID]int32, len(o.partitions))
	} else {
		s.byName = make(map[sessionName]int32, len(o.partitions))
	}
	s.entries = make([]sessionPartition, 0, len(o.partitions))
	for i := range o.partitions {
		p := &o.partitions[i]
		e := s.entry(p.topicName, p.topicID, p.index)
		e.fetchOffset, e.maxBytes = p.fetchOffset, p.maxBytes
		e.currentLeaderEpoch, e.lastFetchedEpoch = p.currentLeaderEpoch, p.lastFetchedEpoch
		e.state, e.logStartOffset = p.state, p.logStartOffset
		e.highWatermark = p.highWatermark
		if p.code != 0 {
			e.highWatermark = -1
		}
	}
	return s, s.count
}

func nextSessionEpoch(epoch int32) int32 {
	switch {
	case epoch < 0:
		return fetchSessionFinal
	case epoch == math.MaxInt32:
		return 1
	}
	return epoch + 1
}

// find answers the entry of a partition, noEntry when the session lacks it.
// Needs mu. It does not allocate.
// +checklocks:s.mu
func (s *fetchSession) find(name []byte, id meta.UUID, index int32) int32 {
	var at int32
	var found bool
	if s.usesTopicIDs {
		at, found = s.byTopicID[sessionTopicID{id, index}]
	} else {
		at, found = s.byName[sessionName{string(name), index}]
	}
	if !found {
		return noEntry
	}
	return at
}

// entry finds or adds a partition. Needs mu; the pointer is good until the next call.
// +checklocks:s.mu
func (s *fetchSession) entry(name []byte, id meta.UUID, index int32) *sessionPartition {
	if at := s.find(name, id, index); at != noEntry {
		return &s.entries[at]
	}
	at := s.free
	if at != noEntry {
		s.free = s.entries[at].next
	} else {
		at = int32(len(s.entries))
		s.entries = append(s.entries, sessionPartition{})
	}
	e := &s.entries[at]
	*e = sessionPartition{index: index, highWatermark: -1, logStartOffset: -1}
	if s.usesTopicIDs {
		e.topicID = id
		s.byTopicID[sessionTopicID{id, index}] = at
	} else {
		owned := string(name)
		e.name = []byte(owned)
		s.byName[sessionName{owned, index}] = at
	}
	s.link(at)
	s.count++
	s.nameBytes += sessionNameBytes(name)
	return e
}

// +checklocks:s.mu
func (s *fetchSession) link(at int32) {
	e := &s.entries[at]
	e.previous, e.next = s.tail, noEntry
	if s.tail != noEntry {
		s.entries[s.tail].next = at
	} else {
		s.head = at
	}
	s.tail = at
}

// +checklocks:s.mu
func (s *fetchSession) unlink(at int32) {
	e := &s.entries[at]
	if e.previous != noEntry {
		s.entries[e.previous].next = e.next
	} else {
		s.head = e.next
	}
	if e.next != noEntry {
		s.entries[e.next].previous = e.previous
	} else {
		s.tail = e.previous
	}
}

// forget needs mu.
// +checklocks:s.mu
func (s *fetchSession) forget(name []byte, id meta.UUID, index int32) {
	at := s.find(name, id, index)
	if at == noEntry {
		return
	}
	if s.usesTopicIDs {
		delete(s.byTopicID, sessionTopicID{id, index})
	} else {
		delete(s.byName, sessionName{string(name), index})
	}
	s.unlink(at)
	s.entries[at] = sessionPartition{next: s.free}
	s.free = at
	s.count--
	s.nameBytes -= sessionNameBytes(name)
}

// update takes over what an incremental request says. Needs mu.
// +checklocks:s.mu
func (s *fetchSession) update(view *codec.FetchView) {
	for it := view.Partitions(); it.Next(); {
		p := &it.Partition
		e := s.entry(p.Topic, p.TopicID, p.Index)
		e.fetchOffset, e.maxBytes = p.FetchOffset, p.MaxBytes
		e.currentLeaderEpoch, e.lastFetchedEpoch = p.CurrentLeaderEpoch, p.LastFetchedEpoch
	}
	for it := view.Forgotten(); it.Next(); {
		s.forget(it.Topic, it.TopicID, it.Index)
	}
}

// openSession decides what the request means for its session and fills the
// operation's partitions. The error goes to the top of the answer.
func (o *fetchOperation) openSession(view *codec.FetchView, s *fetchSession) *kerr.Error {
	sessions := &o.broker.data.sessions
	if isFullFetch(view) {
		sessions.remove(view.SessionID)
		o.makesSession = view.SessionEpoch == fetchSessionInitial
		o.addAllRequested(view)
		return nil
	}
	if s == nil {
		return kerr.FetchSessionIDNotFound
	}
	size, bytes, code := o.continueSession(s, view)
	if code != nil {
		return code
	}
	if size == 0 {
		// The request is answered as one without a session (Kafka: FetchManager.newContext).
		sessions.remove(s.id)
		o.session = nil
		o.addAllRequested(view)
		return nil
	}
	if !sessions.resize(s, size, bytes) {
		return kerr.FetchSessionIDNotFound
	}
	return nil
}

// continueSession answers how many partitions the session has now, and its memory.
func (o *fetchOperation) continueSession(s *fetchSession, view *codec.FetchView) (int, int64, *kerr.Error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.epoch != view.SessionEpoch:
		return 0, 0, kerr.InvalidFetchSessionEpoch
	case s.usesTopicIDs != o.usesTopicIDs():
		return 0, 0, kerr.FetchSessionTopicIDError
	case s.count+view.PartitionCount > 2*limits.FetchPartitions:
		return 0, 0, kerr.FetchSessionIDNotFound
	}
	s.update(view)
	s.epoch = nextSessionEpoch(s.epoch)
	o.session, o.sessionEpoch = s, s.epoch
	for at := s.head; at != noEntry; at = s.entries[at].next {
		o.addRemembered(s, at)
	}
	// Neither the slab nor the map shrinks.
	return s.count, fetchSessionBytes + int64(cap(s.entries))*sessionPartitionBytes + s.nameBytes, nil
}

// closeSession runs when the results stand, before the answer is encoded: it
// remembers what the client is told now and marks the partitions that are left
// out. An error means that the whole answer is that error.
func (o *fetchOperation) closeSession() (sessionID int32, code *kerr.Error) {
	if o.makesSession {
		if s := o.broker.data.sessions.create(o); s != nil {
			return s.id, nil
		}
		return 0, nil
	}
	s := o.session
	if s == nil {
		return 0, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.epoch != o.sessionEpoch {
		// A later request of the session overtook this one: its entries are not ours any more.
		return s.id, kerr.InvalidFetchSessionEpoch
	}
	for i := range o.partitions {
		p := &o.partitions[i]
		p.omitted = !s.entries[p.entry].tell(p)
		if p.slice.Len > 0 {
			s.unlink(p.entry)
			s.link(p.entry)
		}
	}
	return s.id, nil
}

// tell takes over the result; true: it holds something that the client does not
// know (Kafka: CachedPartition.maybeUpdateResponseData).
func (e *sessionPartition) tell(p *fetchPartition) bool {
	e.state = p.state
	changed := p.slice.Len > 0 || p.code != 0 || p.divergingEpoch >= 0
	if e.highWatermark != p.highWatermark {
		e.highWatermark = p.highWatermark
		changed = true
	}
	if e.logStartOffset != p.logStartOffset {
		e.logStartOffset = p.logStartOffset
		changed = true
	}
	if p.code != 0 {
		// The next answer tells again, whatever it is.
		e.highWatermark = -1
	}
	return changed
}
