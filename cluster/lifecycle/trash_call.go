package lifecycle

import (
	"context"
	"errors"
	"slices"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
)

var errTrashHangs = errors.New("the trash directory does not answer")

// callTrash reads or writes a file of the trash directory for doOwnShare.
//
// All brokers use that directory, so a dead node's file system client can block it for a minute. The
// name of a deleted topic is not free until doOwnShare has dropped its offsets. So a slow call is
// abandoned if a deletion waits, and further calls fail until it has returned. The log never names
// the file of an abandoned write, so sweepFiles removes it.
func callTrash[T any](ctx context.Context, m *Manager, call func() (T, error)) (T, error) {
	var none, result T
	if !m.inTrashCall.CompareAndSwap(false, true) {
		return none, errTrashHangs
	}
	done := make(chan error, 1)
	m.running.Go(func() {
		var err error
		result, err = call()
		m.inTrashCall.Store(false)
		done <- err
	})
	for {
		select {
		case err := <-done:
			return result, err
		case <-ctx.Done():
			return none, ctx.Err()
		case <-time.After(limits.TrashPoll):
			if m.deletionWaits(m.log.Current()) {
				return none, errTrashHangs
			}
		}
	}
}

// deletionWaits reports whether this broker's shards keep the name of a deleted topic in use.
func (m *Manager) deletionWaits(state *assignment.State) bool {
	own, _ := m.ownShards(state)
	return slices.ContainsFunc(m.index.Removed(state), func(t *assignment.Topic) bool {
		return t.Phase == assignment.Deleted && overlap(t.Removal.Undropped, own) &&
			m.age(t.Removal.At) < removalShardWait
	})
}
