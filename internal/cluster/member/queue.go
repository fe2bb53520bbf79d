package member

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"kaas/internal/base/pace"
	"kaas/internal/cluster/assignment"
)

const (
	// memberBatch bounds the partitions of one append that creates or takes over, so that the first
	// are served while the rest are still being prepared.
	memberBatch = 256
	// memberErrorsLogged bounds the lines about one batch, whose partitions often fail for one reason.
	memberErrorsLogged = 8
	// memberRetryMin and memberRetryMax bound the backoff after a step has failed.
	memberRetryMin = 100 * time.Millisecond
	memberRetryMax = 5 * time.Second
)

// queue finds the partitions that need one kind of work, does it in batches, and retries what fails.
// One goroutine owns it; others use only rescan and failing.
type queue struct {
	member *Member
	// message is logged when a partition fails with a new error.
	message string
	needs   func(*assignment.State, partition) bool
	// work returns an error or nil for each partition.
	work func(context.Context, []partition) []error
	// idle, if set, is called when no partition is due.
	idle func()

	// seen is the state of the last scan, or nil if all partitions must be looked at.
	seen    *assignment.State
	pending map[key]retry
	wake    chan struct{}
	// failing counts the pending partitions whose last attempt has failed.
	failing atomic.Int64
}

type retry struct {
	at       time.Time
	failures int
	reason   string
}

func newQueue(m *Member, message string, needs func(*assignment.State, partition) bool, work func(context.Context, []partition) []error) *queue {
	return &queue{member: m, message: message, needs: needs, work: work, pending: map[key]retry{}, wake: make(chan struct{}, 1)}
}

// rescan makes the queue look at all partitions, after a change that the assignment does not show.
func (q *queue) rescan() {
	select {
	case q.wake <- struct{}{}:
	default:
	}
}

// changedTopics calls visit for the topics of next that differ from previous, which may be nil.
func changedTopics(previous, next *assignment.State, visit func(*assignment.Topic)) {
	if previous == next {
		return
	}
	for id, topic := range next.Topics {
		if previous == nil || previous.Topics[id] != topic {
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
		p, ok := lookUp(state, k)
		if !ok || state.IsDead(q.member.Self) || !q.needs(state, p) {
			// The backoff outlasts a pause in the need: a move that was cancelled is needed again at once.
			if !r.at.After(now) {
				delete(q.pending, k)
			}
			continue
		}
		if r.reason != "" {
			failing++
		}
		if !r.at.After(now) {
			due = append(due, p)
		} else if next.IsZero() || r.at.Before(next) {
			next = r.at
		}
	}
	q.failing.Store(int64(failing))
	// New work goes before retries. A topic's partitions stay together, so that an append touches few topics.
	slices.SortFunc(due, func(a, b partition) int {
		return cmp.Or(q.pending[a.key].at.Compare(q.pending[b.key].at), bytes.Compare(a.topic[:], b.topic[:]), cmp.Compare(a.index, b.index))
	})
	return due, next
}

// attempt works on one batch. A partition stays pending until a scan finds that it needs nothing more.
func (q *queue) attempt(ctx context.Context, batch []partition) {
	errs := q.work(ctx, batch)
	now, logged := time.Now(), 0
	for i, p := range batch {
		if errs[i] == nil || ctx.Err() != nil {
			q.pending[p.key] = retry{}
			continue
		}
		last := q.pending[p.key]
		backoff := pace.Backoff{First: memberRetryMin, Max: memberRetryMax}
		at := now.Add(backoff.Delay(last.failures))
		q.pending[p.key] = retry{at: at, failures: last.failures + 1, reason: errs[i].Error()}
		if last.reason != errs[i].Error() && logged < memberErrorsLogged {
			logged++
			q.member.Logger.Error(q.message, "topic", p.name, "partition", p.index, "error", errs[i])
		}
	}
}

// runOnce attempts each partition that is due.
func (q *queue) runOnce(ctx context.Context) {
	due, _ := q.scan()
	for batch := range slices.Chunk(due, memberBatch) {
		if ctx.Err() == nil {
			q.attempt(ctx, batch)
		}
	}
	q.seen = nil
}

func (q *queue) run(ctx context.Context) {
	for ctx.Err() == nil {
		due, next := q.scan()
		if len(due) > 0 {
			q.attempt(ctx, due[:min(len(due), memberBatch)])
			continue
		}
		if q.idle != nil {
			q.idle()
		}
		var retryDue <-chan time.Time
		if !next.IsZero() {
			retryDue = time.After(time.Until(next))
		}
		select {
		case <-ctx.Done():
		case <-q.member.Log.Changed(q.seen.Version):
		case <-retryDue:
		case <-q.wake:
			q.seen = nil
		}
	}
}
