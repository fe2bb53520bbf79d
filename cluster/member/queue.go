package member

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/clock"
	"kaas/internal/parallel"
)

const (
	// memberErrorsLogged bounds the lines about one batch, whose partitions often fail for one reason.
	memberErrorsLogged = 8
	// memberRetryMin and memberRetryMax bound the backoff after a step has failed.
	memberRetryMin = 100 * time.Millisecond
	memberRetryMax = 5 * time.Second
)

// steps describe one kind of work. Only message, needs and record are required.
type steps struct {
	// message is logged when a partition fails with a new error.
	message string
	needs   func(*assignment.State, partition) bool
	// scanned is told which partitions are due. If admit refuses one, it waits for the next scan.
	// Both run on the queue's goroutine and must not block.
	scanned func(due []partition)
	admit   func(*job) bool
	// prepare runs for many partitions at a time. throttled selects those that the throttle limits.
	prepare   func(context.Context, *job) error
	throttled func(partition) bool
	// record completes the jobs that are ready together, and sets their errors. Calls do not overlap.
	record func(context.Context, []*job)
}

func (s *steps) isThrottled(p partition) bool { return s.throttled != nil && s.throttled(p) }

// job is one attempt at one partition.
type job struct {
	partition
	began    time.Time
	err      error
	takeover takeover
}

// failJobs gives err to the jobs that have no error yet.
func failJobs(batch []*job, err error) {
	for _, j := range batch {
		if j.err == nil {
			j.err = err
		}
	}
}

// wholeBatch makes a record step of a function that returns an error or nil for each partition.
func wholeBatch(work func(context.Context, []partition) []error) func(context.Context, []*job) {
	return func(ctx context.Context, batch []*job) {
		partitions := make([]partition, len(batch))
		for i, j := range batch {
			partitions[i] = j.partition
		}
		for i, err := range work(ctx, partitions) {
			batch[i].err = err
		}
	}
}

// queue finds the partitions that need one kind of work, and when to retry those that fail.
// Its runner owns it; others use only rescan and failing.
type queue struct {
	steps
	member *Member

	// seen is the state of the last scan, or nil if all partitions must be looked at.
	seen    *assignment.State
	pending map[key]retry
	// busy has the pending partitions with an attempt under way.
	busy map[key]bool
	wake chan struct{}
	// failing counts the pending partitions whose last attempt has failed.
	failing atomic.Int64
}

type retry struct {
	at       time.Time
	failures int
	reason   string
}

func newQueue(m *Member, s steps) *queue {
	return &queue{
		steps: s, member: m,
		pending: map[key]retry{}, busy: map[key]bool{}, wake: make(chan struct{}, 1),
	}
}

// rescan makes the queue look at all partitions, after a change that the assignment does not show.
func (q *queue) rescan() {
	parallel.Signal(q.wake)
}

// changedTopics calls visit for the topics of next that differ from previous, which may be nil.
func changedTopics(previous, next *assignment.State, visit func(*assignment.Topic)) {
	for id := range assignment.ChangedTopics(previous, next) {
		if topic := next.Topics[id]; topic != nil {
			visit(topic)
		}
	}
}

// scan returns the partitions that are due, and the time of the next retry or zero.
func (q *queue) scan() (due []partition, next time.Time) {
	state := q.member.Log.Current()
	if q.seen != nil && !maps.Equal(q.seen.Incarnations, state.Incarnations) {
		q.seen = nil // the work on any partition may depend on a broker's phase
	}
	changedTopics(q.seen, state, func(topic *assignment.Topic) {
		for i := range topic.Partitions {
			p := partitionOf(topic, i)
			if _, known := q.pending[p.key]; !known && q.needs(state, p) {
				q.pending[p.key] = retry{}
			}
		}
	})
	q.seen = state
	now, failing := time.Now(), 0
	for k, r := range q.pending {
		p, needed := q.stillNeeded(state, k)
		if !needed {
			// The backoff outlasts a pause in the need: a move that was cancelled is needed again at once.
			if !r.at.After(now) && !q.busy[k] {
				delete(q.pending, k)
			}
			continue
		}
		if r.reason != "" {
			failing++
		}
		if q.busy[k] {
			continue
		}
		if !r.at.After(now) {
			due = append(due, p)
		} else if next.IsZero() || r.at.Before(next) {
			next = r.at
		}
	}
	q.failing.Store(int64(failing))
	return due, next
}

func (q *queue) stillNeeded(state *assignment.State, k key) (partition, bool) {
	p, ok := lookUp(state, k)
	return p, ok && !state.IsDead(q.member.Self) && q.needs(state, p)
}

// finish ends attempts. A partition stays pending until a scan finds that it needs nothing more.
func (q *queue) finish(ctx context.Context, batch []*job) {
	now, logged := time.Now(), 0
	for _, j := range batch {
		delete(q.busy, j.key)
		if j.err == nil || ctx.Err() != nil {
			q.pending[j.key] = retry{}
			continue
		}
		last := q.pending[j.key]
		backoff := clock.Backoff{First: memberRetryMin, Max: memberRetryMax}
		at := now.Add(backoff.Delay(last.failures))
		q.pending[j.key] = retry{at: at, failures: last.failures + 1, reason: j.err.Error()}
		if last.reason != j.err.Error() && logged < memberErrorsLogged {
			logged++
			q.member.Logger.Error(q.message, "topic", j.name, "partition", j.index, "error", j.err)
		}
	}
}
