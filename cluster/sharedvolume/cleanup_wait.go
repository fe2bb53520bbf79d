package sharedvolume

import (
	"errors"
	"time"

	"kaas/cluster/assignment"
)

// takeoverPatience is how long the clean-up waits for takeovers that make no progress. They may
// never succeed, or need the space that it frees.
const takeoverPatience = 15 * time.Second

var errTakeoversRun = errors.New("the clean-up gives way to takeovers")

// takeoverWatch tells the clean-up whether takeovers run. It would compete with them for the
// volume, and its renames would invalidate what their clients have cached of the dead directory.
type takeoverWatch struct {
	version int64
	left    int
	changed time.Time
}

func (w *takeoverWatch) running(state *assignment.State) bool {
	if state.Version != w.version {
		w.version = state.Version
		if left := countTakeovers(state); left != w.left {
			w.left, w.changed = left, time.Now()
		}
	}
	return w.left > 0 && time.Since(w.changed) < takeoverPatience
}

func countTakeovers(state *assignment.State) (count int) {
	live := map[int32]bool{}
	for _, incarnation := range state.Live() {
		live[incarnation.NodeID] = true
	}
	for _, topic := range state.Topics {
		for _, p := range topic.Partitions {
			if topic.Phase == assignment.Active && state.IsDead(p.Holder) && live[p.Target] {
				count++
			}
		}
	}
	return count
}
