package commit

import (
	"errors"
	"log/slog"
	"sync"
	"testing"
	"time"

	"golang.org/x/sync/semaphore"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/segment"
)

// A round that begins just after the first check of the space must not undo its result.
func TestRoundDuringTheJournalsCreationLeavesBufferingOn(t *testing.T) {
	t.Parallel()
	mem := vfs.NewMem()
	testutil.Must(t, mem.MkdirAll("/data"))
	began := time.Now()
	clock := func() time.Duration { return time.Since(began) }
	v := &Pipeline{
		PipelineOptions: PipelineOptions{
			FS:        mem,
			Dir:       "/data",
			Logger:    slog.New(slog.DiscardHandler),
			Clock:     clock,
			HalfBytes: createdBytes,
			Tails:     segment.NewTailWriter(segment.TailOptions{Memory: budget.New(1 << 30).Tails}),
		},
		meter: meter{clock: clock},
		queue: semaphore.NewWeighted(queueSlots),
	}
	t.Cleanup(func() { testutil.Must(t, errors.Join(v.Stop(true), mem.Close())) })

	whileLocked(&v.space.mu, func() { // the worker stops behind the check
		beginRound(v)
		testutil.Await(t, "the space is checked", v.Buffers)
		beginRound(v)
	})
	v.workers.Wait()

	if state := v.Status().State; state != JournalReady || !v.Buffers() {
		t.Errorf("the journal's state is %d; appends are buffered: %v", state, v.Buffers())
	}
}

func whileLocked(lock sync.Locker, work func()) {
	lock.Lock()
	defer lock.Unlock()
	work()
}

func beginRound(v *Pipeline) {
	v.turn.Lock()
	defer v.turn.Unlock()
	v.ready()
}
