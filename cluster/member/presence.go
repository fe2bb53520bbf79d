package member

import (
	"context"
	"fmt"
	"maps"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/clock"
	"kaas/meta"
	"kaas/obs"
)

const (
	// memberCheckInterval is how often all partitions are compared with the assignment, not only
	// those that changed.
	memberCheckInterval = 2 * time.Second
	// handOverLinger is how long it then keeps answering, so that clients are told the new leaders
	// and do not find a closed connection.
	handOverLinger = 300 * time.Millisecond
)

// Announce writes the addresses of the open listeners into the assignment, and then calls done. It does not
// wait: a broker on a full volume serves its own clients all the same.
func (m *Member) Announce(endpoints map[string]meta.Endpoint, done func()) {
	m.running.Go(func() {
		warnings := obs.Limited{Every: time.Minute}
		for {
			_, err := m.update(m.ctx, func(c *assignment.Change) {
				if !maps.Equal(c.Incarnations[m.Self].Endpoints, endpoints) {
					c.EditIncarnation(m.Self).Endpoints = endpoints
				}
			})
			if err == nil {
				done()
				return
			}
			if !clock.Sleep(m.ctx, memberCheckInterval) {
				return
			}
			warnings.Warn(m.Logger, "cannot tell the other brokers this broker's addresses; retrying", "error", err)
		}
	})
}

// HandOver marks this broker as Stopping, and returns when it holds nothing that another broker could take.
func (m *Member) HandOver(ctx context.Context) error {
	for {
		// Again after each change: a partition may have arrived, or a successor may have stopped.
		state, err := m.update(ctx, func(c *assignment.Change) { m.Drain(c, m.Self) })
		if err != nil {
			return err
		}
		left := m.unsettled(state)
		if left == 0 {
			break
		}
		select {
		case <-m.Log.Changed(state.Version):
		case <-time.After(memberRetryMin): // a partition may have failed to open
		case <-ctx.Done():
			return fmt.Errorf("%d partitions are left: %w", left, ctx.Err())
		}
	}
	if len(m.Log.Current().Live()) > 1 {
		clock.Sleep(ctx, handOverLinger)
	}
	return nil
}

// unsettled counts the partitions that can still leave this broker, or are on their way to it.
func (m *Member) unsettled(state *assignment.State) (count int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, topic := range state.Topics {
		for i := range topic.Partitions {
			p := partitionOf(topic, i)
			log, offered := m.offered[p.key]
			target := state.OfNode(p.Target)
			// A target that is Starting is about to be Running.
			wanted := p.Holder == m.Self && p.phase == assignment.Active && target.Live() && target.Phase != assignment.Stopping && target.ID != m.Self
			switch {
			case p.MoveTo != 0 && p.Holder == m.Self,
				p.MoveTo == m.Self && state.Incarnations[p.Holder].Live(),
				wanted && (!offered || log != nil):
				count++
			}
		}
	}
	return count
}
