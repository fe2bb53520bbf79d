package registry

import (
	"context"
	"runtime"
	"time"

	"kaas/internal/budget"
	"kaas/internal/transfer"
	"kaas/registry/state"
)

// A parse cannot be interrupted, and its result takes up to a hundred times the size of its text.
// So a request parses and compares only while it has a place in a lane. The lanes are by size,
// which bounds their memory and lets a small schema pass a large one.
//
// A request never waits while it has a place or a parsed schema. If it needs a higher lane that is
// full, or memory that a pool lacks, it gives back all that it has, waits, and begins again. What it
// has parsed is usually still in the cache then.

type lane struct {
	// places has an element for each request in the lane.
	places chan struct{}
	// parsingBytes is the largest result of the function parsingBytes that the lane takes.
	parsingBytes int64
	// stay is the time after which a request with further steps moves to the next lane.
	stay time.Duration
}

// yieldingBytes is the estimate above which a parse waits while sockets need its memory.
const yieldingBytes = 2 << 20

// newLanes gives the large schemas at most half of the processors.
func newLanes(share *budget.Share) []lane {
	places := func(least, bytes int64) chan struct{} {
		return make(chan struct{}, max(min(share.PlannedBytes()/bytes, int64(runtime.GOMAXPROCS(0)/2), 4), least))
	}
	return []lane{
		{places: places(2, 256<<10), parsingBytes: 256 << 10, stay: 100 * time.Millisecond},
		{places: places(1, 8<<20), parsingBytes: 2 << 20, stay: 250 * time.Millisecond},
		{places: places(1, 32<<20), parsingBytes: 8 << 20, stay: time.Second},
		{places: places(1, parserBytes), parsingBytes: parserBytes},
	}
}

// worker is a request that may parse schemas.
type worker struct {
	*Service
	ctx   context.Context
	image *state.Image
	// forProduce is set if records wait for the worker. They fill the sockets, so it cannot wait for those.
	forProduce bool

	// lane is the index of the lane in which the request has a place, or noLane.
	lane    int
	entered time.Time
	// used has an element for each use of an entry of the cache.
	used []*entry
	// await is set when the request must begin again. It waits for what was lacking.
	await func() error
}

const noLane = -1

// errAgain unwinds a request to worker.run. Its code lets it pass where an invalid schema would not.
var errAgain = &Error{Code: state.CodeTimeout, Message: "The request must wait for memory."}

// newWorker takes no place yet, since many requests need none. The caller calls close.
func (s *Service) newWorker(ctx context.Context) *worker {
	s.cache.beginRequest()
	return &worker{Service: s, ctx: ctx, lane: noLane}
}

func (w *worker) close() { w.cache.endRequest() }

// run repeats work until it has had all that it needs. Nothing that work has parsed may outlive it.
func (w *worker) run(image *state.Image, work func() error) error {
	defer w.leave()
	w.image = image
	for {
		w.await = nil
		err := work()
		if w.await == nil {
			return err
		}
		w.leave()
		if err := w.await(); err != nil {
			return unavailable(err)
		}
	}
}

func (w *worker) leave() {
	for len(w.used) > 0 {
		w.drop(w.used[0])
	}
	w.moveTo(noLane)
}

// moveTo gives up the request's place, for one that it has just taken.
func (w *worker) moveTo(lane int) {
	if w.lane != noLane {
		<-w.lanes[w.lane].places
	}
	w.lane, w.entered = lane, time.Now()
}

// step comes before each piece of work on a schema, with the estimate of the function parsingBytes.
func (w *worker) step(bytes int64) error {
	if err := w.ctx.Err(); err != nil {
		return unavailable(err)
	}
	if bytes > yieldingBytes && !w.forProduce && !w.memory.share.MayOverdraw() {
		w.await = w.awaitSockets
		return errAgain
	}
	wanted, last := max(w.lane, 0), len(w.lanes)-1
	if wanted == w.lane && wanted < last && time.Since(w.entered) > w.lanes[wanted].stay {
		wanted++
	}
	for wanted < last && bytes > w.lanes[wanted].parsingBytes {
		wanted++
	}
	if wanted == w.lane {
		return nil
	}
	select {
	case w.lanes[wanted].places <- struct{}{}:
		w.moveTo(wanted)
		return nil
	default:
	}
	w.await = func() error {
		w.memory.share.CountWaiting(1)
		defer w.memory.share.CountWaiting(-1)
		err := enter(w.ctx, w.lanes[wanted].places)
		if err == nil {
			w.moveTo(wanted)
		}
		return err
	}
	return errAgain
}

// awaitSockets polls, because the kernel does not say when its buffers have drained.
func (w *worker) awaitSockets() error {
	w.memory.share.CountWaiting(1)
	defer w.memory.share.CountWaiting(-1)
	for !w.memory.share.MayOverdraw() {
		select {
		case <-time.After(100 * time.Millisecond):
		case <-w.ctx.Done():
			return w.ctx.Err()
		}
	}
	return nil
}

// keep counts what the request has made and takes out of its lane.
func (w *worker) keep(held *transfer.Hold, bytes int64) error {
	if held.TryGrowTo(bytes) {
		return nil
	}
	w.await = func() error { return held.GrowTo(w.ctx, bytes) }
	return errAgain
}

// enter waits for a place in a channel. Waiters are served in order.
func enter(ctx context.Context, places chan struct{}) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	select {
	case places <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
