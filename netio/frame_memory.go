package netio

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/budget"
	"kaas/netio/skim"
)

// frameMemory divides the Requests share among frames.
//
// A frame reserves its whole length at once and keeps it until its buffer is released. So it can
// always be completed, and half-read frames never wait for each other. A frame that finds no room
// waits, and its socket is not read.
//
// In one queue, a quick producer would wait behind a thousand slow ones. So frames are sorted into
// lanes by how long they are likely to hold their memory:
//
//   - Free memory goes to the waiting lane that holds the least.
//   - Each lane of ordinary frames may always hold one frame, or a 64th of the share's minimum.
//     Together they may always hold the sixth that the largest huge frame leaves.
//   - A lane serves its oldest and its newest frame in turn. Nobody starves, and a client that
//     comes after a crowd does not wait for all of it.
//
// Taking and releasing use no lock while nobody waits.
type frameMemory struct {
	share   *budget.Share
	lanes   [laneCount]lane
	waiting atomic.Int64 // frames in all queues; it changes under mu

	// largestFrameBytes leaves room for other clients beside one such frame, without a loan.
	largestFrameBytes int64

	// mu guards the queues of the lanes, and the frameClaim of each connection in them.
	mu sync.Mutex
}

const (
	laneArrivedSmall = iota // all bytes are in this machine already
	laneArrivedMedium
	laneArrivedLarge
	lanePrompt // the connection's last frame above smallFrameBytes came quickly
	laneLate   // it came alone, after a crowd had filled the queue of its size
	laneSilent // its peer sends little although there is room in the socket
	laneParked // see Config.MayPark
	laneSmall
	laneMedium
	laneLarge
	laneChunks // chunks that are kept by frames in them; nothing waits here
	laneHuge
	laneHugeSilent // served only while no other lane waits
	laneCount
)

// The largest frames of the lanes that go by size.
const (
	smallFrameBytes  = 64 << 10
	mediumFrameBytes = 512 << 10
	largeFrameBytes  = 2 << 20
)

// lateAfter is how long nobody must have joined a queue for the next frame to count as late.
const lateAfter = time.Second

type lane struct {
	memory    *frameMemory
	heldBytes atomic.Int64

	queue      list.List // of *Conn
	newestNext bool
	lastJoined time.Time
}

// frameClaim is the memory that a connection's arriving frame has or waits for. Only the owner of
// the connection writes lane and bytes.
type frameClaim struct {
	lane    *lane // nil: no claim
	bytes   int64
	queued  *list.Element
	granted atomic.Bool   // the wait is over
	skimmer *skim.Produce // set if the frame is too large to keep
}

func newFrameMemory(share *budget.Share) *frameMemory {
	m := &frameMemory{share: share, largestFrameBytes: share.PlannedBytes() / 6 * 5}
	for i := range m.lanes {
		m.lanes[i].memory = m
	}
	return m
}

// hasRoom leaves a quarter of the share for the lanes' guarantees and for decompression.
func (m *frameMemory) hasRoom(bytes int64) bool {
	wanted := m.share.UsedBytes() + bytes
	return wanted <= m.share.MinimumBytes()/4*3 || wanted <= m.share.LimitBytes()/4*3
}

// admits says whether there is room and nobody waits.
func (m *frameMemory) admits(bytes int64) bool { return m.waiting.Load() == 0 && m.hasRoom(bytes) }

func (m *frameMemory) guaranteeBytes() int64 { return m.share.MinimumBytes() / 64 }

// mayPin says whether frames may keep another chunk.
func (m *frameMemory) mayPin() bool {
	return m.admits(netChunkBytes) && m.lanes[laneChunks].heldBytes.Load() < m.share.MinimumBytes()/4
}

func (l *lane) take(bytes int64) {
	l.heldBytes.Add(bytes)
	l.memory.share.Take(bytes)
}

// Release implements bufpool.Account.
func (l *lane) Release(bytes int64) {
	l.heldBytes.Add(-bytes)
	l.memory.share.Release(bytes)
	l.memory.serve()
}

// tryTake takes bytes if there is room and nobody waits.
func (l *lane) tryTake(bytes int64) bool {
	if !l.memory.admits(bytes) {
		return false
	}
	l.take(bytes)
	if !l.memory.hasRoom(0) { // another event loop was quicker
		l.Release(bytes)
		return false
	}
	return true
}

// enqueue lets the connection's claim wait. When it is granted, which may be at once, the
// connection is scheduled.
func (m *frameMemory) enqueue(c *Conn, kind int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	l := &m.lanes[kind]
	now := time.Now()
	late := l.queue.Len() > 0 && now.Sub(l.lastJoined) > lateAfter
	l.lastJoined = now
	if late && kind != laneHuge && kind != laneParked && kind > laneArrivedLarge {
		l = &m.lanes[laneLate]
	}
	c.claim.lane = l
	c.claim.queued = l.queue.PushBack(c)
	// The count rises before grant looks for room, so a concurrent Release is seen or sees it.
	m.waiting.Add(1)
	m.share.CountWaiting(1)
	m.grant()
}

// move puts a claim that still waits into another lane.
func (m *frameMemory) move(c *Conn, kind int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if to := &m.lanes[kind]; c.claim.queued != nil && c.claim.lane != to {
		c.claim.lane.queue.Remove(c.claim.queued)
		c.claim.lane = to
		c.claim.queued = to.queue.PushBack(c)
		m.grant()
	}
}

// cancel takes a claim out of its queue. It returns false if the claim has its memory.
func (m *frameMemory) cancel(c *Conn) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if c.claim.queued == nil {
		return false
	}
	m.dequeue(c)
	m.grant()
	return true
}

// +checklocks:m.mu
func (m *frameMemory) dequeue(c *Conn) {
	c.claim.lane.queue.Remove(c.claim.queued)
	c.claim.queued = nil
	m.waiting.Add(-1)
	m.share.CountWaiting(-1)
}

// serve grants what has become free.
func (m *frameMemory) serve() {
	if m.waiting.Load() > 0 {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.grant()
	}
}

// +checklocks:m.mu
func (m *frameMemory) grant() {
	for c := m.next(); c != nil; c = m.next() {
		l := c.claim.lane
		l.take(c.claim.bytes)
		l.newestNext = !l.newestNext
		m.dequeue(c)
		c.claim.granted.Store(true)
		c.schedule()
	}
}

// next returns a connection whose claim can be granted now, or nil.
//
// +checklocks:m.mu
func (m *frameMemory) next() *Conn {
	var poorest *Conn
	var leastBytes, mostBytes, ordinaryBytes int64
	for kind := range laneHuge {
		l := &m.lanes[kind]
		held := l.heldBytes.Load()
		ordinaryBytes += held
		mostBytes = max(mostBytes, held)
		c := l.candidate()
		if c == nil {
			continue
		}
		if held == 0 || held+c.claim.bytes <= m.guaranteeBytes() {
			return c
		}
		if poorest == nil || held < leastBytes {
			poorest, leastBytes = c, held
		}
	}
	limit, minimum := m.share.LimitBytes(), m.share.MinimumBytes()
	if poorest != nil && ordinaryBytes+poorest.claim.bytes <= minimum/6 {
		return poorest
	}
	hugeBytes := m.lanes[laneHuge].heldBytes.Load() + m.lanes[laneHugeSilent].heldBytes.Load()
	huge := m.lanes[laneHuge].candidate()
	if huge == nil && poorest == nil {
		huge = m.lanes[laneHugeSilent].candidate()
	}
	if huge != nil && (poorest == nil || hugeBytes < leastBytes) {
		poorest = huge
	}
	if poorest == nil {
		return nil
	}
	wanted := ordinaryBytes + hugeBytes + poorest.claim.bytes
	onlyGuaranteed := ordinaryBytes <= minimum/6 || mostBytes <= max(m.guaranteeBytes(), largeFrameBytes)
	switch {
	case m.hasRoom(poorest.claim.bytes):
	case wanted <= limit/3:
		// Whatever else is counted in the share, such as unparsed bytes, may be waiting for frames.
	case poorest == huge && huge.claim.lane.heldBytes.Load() == 0 && wanted <= limit:
		// The only frame of its lane may fill the share.
	case poorest == huge && hugeBytes == 0 && onlyGuaranteed:
		// Nothing more is certain to become free.
	default:
		return nil
	}
	return poorest
}

func (l *lane) candidate() *Conn {
	switch {
	case l.queue.Len() == 0:
		return nil
	case l.newestNext:
		return l.queue.Back().Value.(*Conn)
	}
	return l.queue.Front().Value.(*Conn)
}
