package netio

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Nobody knows the load of a new connection, so it goes to the loop with the fewest. But clients
// open their idle and their busy connections in the same order, and the busy ones can all land on
// a few loops. So each working loop weighs its connections a few times a second and publishes the
// sum. One that stays well above the lightest loop moves connections away (move.go).
//
// A load is an estimate of CPU time, in bytes per second. A loop weighs only on its way into a
// wait, so an idle broker has no timer for it.
const (
	netWeighInterval = 250 * time.Millisecond
	// netRequestWeightBytes is how many bytes cost about as much CPU time as one request.
	netRequestWeightBytes = 16 << 10
	// netLeastLoadToMove is about a hundredth of a core.
	netLeastLoadToMove = 16 << 20
	// netUnevenWeighings in a row are needed for a move, so that a burst causes none.
	netUnevenWeighings = 3
	netMovesPerPlan    = 64
)

// connLoad belongs to the connection's owner.
type connLoad struct {
	weighedBytes int64 // the connection's total at the last weighing
	perSecond    int64
}

// balance belongs to the loop.
type balance struct {
	weighedAt time.Time
	uneven    int         // weighings in a row
	moving    atomic.Bool // a goroutine carries out the loop's last plan
}

// loopLoads are the loads that the loops have published, by their index.
type loopLoads struct {
	mu sync.Mutex
	// +checklocks:mu
	perSecond []int64
	// +checklocks:mu
	publishedAt []time.Time
}

func newLoopLoads(loops int) loopLoads {
	return loopLoads{perSecond: make([]int64, loops), publishedAt: make([]time.Time, loops)}
}

type plannedMove struct {
	conn *Conn
	to   int
}

// fewestConnections returns the loop for a new connection.
func (s *Server) fewestConnections() *loop {
	return slices.MinFunc(s.loops, func(a, b *loop) int {
		return cmp.Compare(a.engine.assigned.Load(), b.engine.assigned.Load())
	})
}

// balanceIfDue is called before a wait, when the loop has lent its connections already.
func (l *loop) balanceIfDue(now time.Time) {
	b := &l.engine.balance
	elapsed := now.Sub(b.weighedAt)
	if elapsed < netWeighInterval || len(l.server.loops) == 1 {
		return
	}
	b.weighedAt = now
	l.lending.reclaim()
	defer l.lending.offer()
	load := l.weigh(elapsed)
	lightest := l.server.loads.publish(l.number, load, now)
	if load < netLeastLoadToMove || load-lightest <= load/4 || b.moving.Load() {
		b.uneven = 0
		return
	}
	b.uneven++
	if b.uneven < netUnevenWeighings {
		return
	}
	b.uneven = 0
	if moves := l.server.loads.plan(l.number, l.movable(load)); len(moves) > 0 {
		b.moving.Store(true)
		go l.moveAll(moves)
	}
}

// weigh updates the load of each connection, and returns their sum. The newest interval counts half.
func (l *loop) weigh(elapsed time.Duration) (load int64) {
	for c := l.first; c != nil; c = c.following {
		total := c.transferredBytes + int64(c.sequence)*netRequestWeightBytes
		newest := int64(float64(total-c.load.weighedBytes) / elapsed.Seconds())
		c.load = connLoad{weighedBytes: total, perSecond: (c.load.perSecond + newest) / 2}
		load += c.load.perSecond
	}
	return load
}

// movable leaves out the connections that are too far below the average to be worth a move.
func (l *loop) movable(load int64) (conns []*Conn) {
	for c := l.first; c != nil; c = c.following {
		if c.load.perSecond > load/int64(l.connections)/8 {
			conns = append(conns, c)
		}
	}
	return conns
}

// publish returns the load of the lightest loop. One that has stopped publishing is idle.
func (t *loopLoads) publish(index int, load int64, now time.Time) (lightest int64) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.perSecond[index], t.publishedAt[index] = load, now
	for other, at := range t.publishedAt {
		if now.Sub(at) > 2*netWeighInterval {
			t.perSecond[other] = 0
		}
	}
	return slices.Min(t.perSecond)
}

// plan gives connections of one loop to the lightest loops, the heaviest connection first. It
// publishes the loads that result, so that other loops do not choose the same target.
//
// A connection moves only if it is at most two thirds of the difference between the two loops. A
// heavier one would mostly reverse the difference, and then come back.
func (t *loopLoads) plan(from int, conns []*Conn) (moves []plannedMove) {
	slices.SortFunc(conns, func(a, b *Conn) int { return cmp.Compare(b.load.perSecond, a.load.perSecond) })
	t.mu.Lock()
	defer t.mu.Unlock()
	to := slices.Index(t.perSecond, slices.Min(t.perSecond))
	for _, c := range conns {
		load := c.load.perSecond
		if 3*load > 2*(t.perSecond[from]-t.perSecond[to]) {
			continue
		}
		t.perSecond[from] -= load
		t.perSecond[to] += load
		t.publishedAt[to] = t.publishedAt[from]
		moves = append(moves, plannedMove{conn: c, to: to})
		if len(moves) == netMovesPerPlan {
			break
		}
		to = slices.Index(t.perSecond, slices.Min(t.perSecond))
	}
	return moves
}
