package commit

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
)

// A volume whose syncs hang takes its own share of the workers, and no more.
func TestHangingGroupLeavesWorkersToOthers(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const limit, logs = 2, 10
		c := NewCommitter(limit, func() int64 { return 1 }, new(Counters))
		direct := func(round []*Task) {
			for i := range round {
				c.direct(round, i)
			}
		}
		hanging, healthy := c.newGroup(direct), c.newGroup(direct)
		thaw := make(chan struct{})
		var begun, committed atomic.Int64
		enqueue := func(g *taskGroup, commit func()) {
			for range logs {
				task := &Task{Commit: commit}
				c.setGroup(task, g)
				c.Enqueue(task)
			}
			synctest.Wait()
		}
		enqueue(hanging, func() { begun.Add(1); <-thaw })
		enqueue(healthy, func() { committed.Add(1) })
		if begun.Load() != limit || committed.Load() != logs {
			t.Errorf("%d commits hang and %d others are done, want %d and %d", begun.Load(), committed.Load(), limit, logs)
		}
		close(thaw)
		c.Close()
		if begun.Load() != logs {
			t.Errorf("%d of %d commits ran after the thaw", begun.Load(), logs)
		}
	})
}
