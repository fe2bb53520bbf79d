package member

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/clock"
	"kaas/logstore"
)

const (
	// moveBatch bounds the partitions that are stopped together for a planned move. Each of them
	// pauses until all are released and adopted.
	moveBatch = 32
	// moveAnnouncement is how long a holder serves on after it has set MoveTo. It is more than the poll
	// interval of the assignment, so that the successor polls faster when the pause begins.
	moveAnnouncement = 60 * time.Millisecond
	// moveGap lets the requests that waited for one batch of moves be answered before the next begins.
	moveGap = 10 * time.Millisecond
	// moveHurry is how long a successor polls faster after it last saw a move towards it.
	moveHurry = 2 * time.Second
)

// successor returns the incarnation to which a partition of this broker should move, or 0.
func (m *Member) successor(state *assignment.State, p partition) assignment.IncarnationID {
	if p.Holder != m.Self || p.Target == m.NodeID || p.phase != assignment.Active {
		return 0
	}
	if target := state.OfNode(p.Target); target != nil && target.Phase == assignment.Running {
		return target.ID
	}
	return 0
}

func (m *Member) needsMove(state *assignment.State, p partition) bool {
	if p.Holder == m.Self && p.MoveTo != 0 {
		return true
	}
	return m.successor(state, p) != 0 && p.Created && m.served(p) != nil
}

// move announces the moves of a batch with one append. It then stops a few partitions at a time, because
// each of them pauses until all of those are done.
func (m *Member) move(ctx context.Context, batch []partition) []error {
	errs := make([]error, len(batch))
	announced := false
	_, err := m.update(ctx, func(c *assignment.Change) {
		for _, p := range batch {
			if now, ok := unchanged(c.State, p); ok && now.MoveTo == 0 && m.needsMove(c.State, now) {
				edit(c, p).MoveTo, announced = m.successor(c.State, now), true
			}
		}
	})
	if err != nil {
		return failRest(errs, err)
	}
	pause := time.Duration(0)
	if announced {
		pause = moveAnnouncement
	}
	for from := 0; from < len(batch) && clock.Sleep(ctx, pause); from += moveBatch {
		to := min(from+moveBatch, len(batch))
		copy(errs[from:], m.moveTogether(ctx, batch[from:to]))
		pause = moveGap
	}
	return errs
}

// moveStep is what is left to do for a partition with MoveTo.
type moveStep uint8

const (
	nothing moveStep = iota
	cancelMove
	release
	confirm
)

func (m *Member) nextStep(state *assignment.State, p partition) moveStep {
	epoch, released := m.released[p.key]
	switch {
	case p.MoveTo == 0:
		return nothing
	case released && epoch == p.Epoch:
		return confirm
	case m.inStore(p) == nil:
		return release // the last process may have renamed it, which Release finds out
	case m.served(p) == nil || m.successor(state, p) != p.MoveTo:
		return cancelMove
	}
	return release
}

// moveTogether releases partitions whose move is announced, and gives them away with one append.
func (m *Member) moveTogether(ctx context.Context, announced []partition) []error {
	state := m.Log.Current()
	batch, steps := slices.Clone(announced), make([]moveStep, len(announced))
	withdrawn := false
	for i, p := range announced {
		if now, ok := unchanged(state, p); ok {
			batch[i], steps[i] = now, m.nextStep(state, now)
		}
		if steps[i] == release && m.served(p) != nil {
			m.withdraw(p.key)
			withdrawn = true
		}
	}
	began := time.Now()
	if withdrawn {
		if err := m.Broker.Settle(ctx); err != nil {
			return failRest(make([]error, len(batch)), err)
		}
	}
	errs := inParallel(batch, func(i int, p partition) (err error) {
		if steps[i] == release {
			steps[i], err = m.release(p)
		}
		return err
	})
	for i, p := range batch {
		if steps[i] == confirm {
			m.released[p.key] = p.Epoch
		}
	}
	// A stop must not leave a released partition without a leader.
	_, err := m.update(context.WithoutCancel(ctx), func(c *assignment.Change) {
		for i, p := range batch {
			if _, ok := unchanged(c.State, p); ok && steps[i] == confirm {
				edited := edit(c, p)
				edited.Holder, edited.Epoch, edited.MoveTo = p.MoveTo, p.Epoch+1, 0
			} else if ok && steps[i] == cancelMove {
				edit(c, p).MoveTo = 0
			}
		}
	})
	if err == nil {
		m.noteMoves(batch, steps, began)
	}
	return failRest(errs, err)
}

// release renames a partition into its successor's incoming/, and returns what the assignment must say.
func (m *Member) release(p partition) (moveStep, error) {
	dir, err := m.dir(p, p.MoveTo)
	if err != nil {
		return nothing, err
	}
	switch err := m.Store.Release(p.lead(p.Epoch+1), dir); {
	case err == nil:
		return confirm, nil
	case errors.Is(err, logstore.ErrNotReleased):
		return cancelMove, err
	default:
		// The next start, or a takeover, finds the directory on either side of the rename.
		m.End(fmt.Errorf("the move of %s has failed half way: %w", p, err))
		m.cancel()
		return nothing, err
	}
}

func (m *Member) noteMoves(batch []partition, steps []moveStep, began time.Time) {
	moved, state := 0, m.Log.Current()
	var to []int32
	for i, p := range batch {
		if steps[i] == confirm {
			moved++
			to = appendNode(to, state, p.MoveTo)
			delete(m.released, p.key)
		}
	}
	if moved == 0 {
		return
	}
	m.Moved(to, moved)
	m.metrics.moves.Add(moved)
	m.metrics.moveSeconds.UpdateDuration(began)
	m.Logger.Info("moved partitions to other brokers", "partitions", moved, "first", batch[slices.Index(steps, confirm)].String(),
		"tookMs", time.Since(began).Milliseconds())
}

// hurryForArrivals polls the assignment more often while partitions are being moved here, so that they are
// adopted as soon as they are given away.
func (m *Member) hurryForArrivals(ctx context.Context) {
	var seen *assignment.State
	var stop func()
	var over <-chan time.Time
	for {
		state := m.Log.Current()
		changedTopics(seen, state, func(topic *assignment.Topic) {
			if slices.ContainsFunc(topic.Partitions, func(p assignment.Partition) bool { return p.MoveTo == m.Self }) {
				if over = time.After(moveHurry); stop == nil {
					stop = m.Log.Hurry()
				}
			}
		})
		seen = state
		select {
		case <-m.Log.Changed(state.Version):
			continue
		case <-over:
		case <-ctx.Done():
		}
		if stop != nil {
			stop()
			stop = nil
		}
		if ctx.Err() != nil {
			return
		}
	}
}
