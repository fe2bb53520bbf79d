package member

import (
	"context"
	"slices"
	"time"

	"kaas/internal/clock"
)

const (
	// memberBatch bounds the partitions of one append.
	memberBatch = 256
	// Every broker reads each append. So while more partitions are being prepared, an append is
	// followed by a pause of appendPauseFactor times its duration, within these bounds.
	appendPauseFactor = 4
	minAppendPause    = 50 * time.Millisecond
	maxAppendPause    = time.Second
	// reorderInterval is how soon a client's request moves a waiting partition forward.
	reorderInterval = 100 * time.Millisecond
)

// runner takes the partitions of a queue through their steps: waiting, being prepared, ready, and
// being recorded. Its goroutine owns the queue, and never waits for the volume.
type runner struct {
	*queue
	// attempted is nil unless each partition gets only one attempt.
	attempted map[key]bool

	waiting   []key
	preparing int
	ready     []*job
	recording bool
	prepared  chan *job
	recorded  chan []*job

	// outdated says that something has happened since the last scan.
	outdated    bool
	rest        clock.PassDelay
	nextScan    time.Time // zero: none is planned
	recordBegan time.Time
	nextRecord  time.Time
}

// run follows the assignment until ctx ends.
func (q *queue) run(ctx context.Context) { (&runner{queue: q}).loop(ctx) }

// runOnce attempts each partition that is due.
func (q *queue) runOnce(ctx context.Context) {
	(&runner{queue: q, attempted: map[key]bool{}}).loop(ctx)
}

func (r *runner) loop(ctx context.Context) {
	r.prepared, r.recorded = make(chan *job), make(chan []*job)
	r.seen, r.outdated = nil, true
	for ctx.Err() == nil {
		r.refresh()
		r.startPreparing(ctx)
		r.startRecording(ctx)
		if r.attempted != nil && !r.outdated && len(r.busy) == 0 {
			return
		}
		r.await(ctx)
	}
	for range r.preparing {
		<-r.prepared
	}
	if r.recording {
		<-r.recorded
	}
	clear(r.busy)
}

// refresh replaces the list of waiting partitions, if that is due.
func (r *runner) refresh() {
	r.outdated = r.outdated || !r.nextScan.IsZero() && time.Until(r.nextScan) <= 0
	if !r.outdated || r.rest.Left() > 0 {
		return
	}
	due, next := r.scan()
	due = slices.DeleteFunc(due, func(p partition) bool { return r.attempted[p.key] })
	if r.scanned != nil {
		r.scanned(due)
	}
	if len(due) > 0 {
		next = time.Now().Add(reorderInterval)
	}
	r.waiting, r.nextScan, r.outdated = r.inOrder(due), next, false
	r.rest.Begin(len(due))
}

func (r *runner) startPreparing(ctx context.Context) {
	state := r.member.Log.Current()
	for ; len(r.waiting) > 0; r.waiting = r.waiting[1:] {
		p, needed := r.stillNeeded(state, r.waiting[0])
		if !needed {
			continue
		}
		if !r.hasRoomFor(p) {
			return
		}
		j := &job{partition: p, began: time.Now()}
		if r.admit != nil && !r.admit(j) {
			continue
		}
		r.busy[p.key] = true
		if r.attempted != nil {
			r.attempted[p.key] = true
		}
		if r.prepare == nil {
			r.ready = append(r.ready, j)
			continue
		}
		r.preparing++
		go func() {
			j.err = r.prepare(ctx, j)
			r.prepared <- j
		}()
	}
}

func (r *runner) hasRoomFor(p partition) bool {
	switch {
	case r.prepare == nil:
		return !r.recording && len(r.ready) < memberBatch
	case r.preparing >= leastWorkers && r.isThrottled(p):
		return r.preparing < r.member.throttle.limit()
	}
	return r.preparing < memberWorkers
}

func (r *runner) startRecording(ctx context.Context) {
	count := min(len(r.ready), memberBatch)
	gathering := r.preparing > 0 && count < memberBatch && time.Until(r.nextRecord) > 0
	if r.recording || count == 0 || gathering {
		return
	}
	batch := slices.Clone(r.ready[:count])
	r.ready = slices.Delete(r.ready, 0, count)
	r.recording, r.recordBegan = true, time.Now()
	go func() {
		r.record(ctx, batch)
		r.recorded <- batch
	}()
}

// await handles one event.
func (r *runner) await(ctx context.Context) {
	var changed <-chan struct{}
	if !r.outdated {
		changed = r.member.Log.Changed(r.seen.Version)
	}
	select {
	case <-ctx.Done():
	case <-r.timer():
	case <-changed:
		r.outdated = true
	case <-r.wake:
		r.seen, r.outdated = nil, true
	case j := <-r.prepared:
		r.preparing--
		r.ready = append(r.ready, j)
	case batch := <-r.recorded:
		pause := appendPauseFactor * time.Since(r.recordBegan)
		r.nextRecord = time.Now().Add(min(max(pause, minAppendPause), maxAppendPause))
		r.recording, r.outdated = false, true
		r.finish(ctx, batch)
	}
}

// timer fires when the passing of time alone allows another step. It is nil if there is none.
func (r *runner) timer() <-chan time.Time {
	var waits []time.Duration
	if r.outdated {
		waits = append(waits, r.rest.Left())
	} else if !r.nextScan.IsZero() {
		waits = append(waits, time.Until(r.nextScan))
	}
	if len(r.waiting) > 0 && r.preparing > 0 {
		waits = append(waits, throttleInterval)
	}
	if len(r.ready) > 0 && !r.recording {
		waits = append(waits, time.Until(r.nextRecord))
	}
	if len(waits) == 0 {
		return nil
	}
	return time.After(slices.Min(waits))
}
