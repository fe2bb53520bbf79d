package commit

import (
	"sync/atomic"
	"time"

	"kaas/obs"
)

// Counters count the work of a Committer and its pipelines. Any goroutine may read them, and may
// set the histograms.
type Counters struct {
	RoundTasks   atomic.Int64                  // committed by rounds of groups
	JournalBytes atomic.Int64                  // of the blocks that rounds wrote, padding included
	JournalTurns atomic.Int64                  // switches to the other half of a journal
	FenceReads   atomic.Int64                  // checks of the fence of a store on a shared volume
	RoundSeconds atomic.Pointer[obs.Histogram] // of rounds that committed something; may be nil
	TaskSeconds  atomic.Pointer[obs.Histogram] // of tasks that were committed alone
}

func observe(h *atomic.Pointer[obs.Histogram], began time.Time) {
	if h := h.Load(); h != nil {
		h.Update(time.Since(began).Seconds())
	}
}

// round counts a round, without the tasks that it has handed over.
func (c *Counters) round(tasks []*Task, began time.Time) {
	committed := int64(0)
	for _, t := range tasks {
		if t != nil {
			committed++
		}
	}
	if committed > 0 {
		c.RoundTasks.Add(committed)
		observe(&c.RoundSeconds, began)
	}
}
