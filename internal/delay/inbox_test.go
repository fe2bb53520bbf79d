package delay

import (
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

// Every job that an inbox takes runs once, in the order of its sender, also while it closes.
func TestInboxLosesNoJob(t *testing.T) {
	t.Parallel()
	const senders = 4
	var inbox Inbox
	var accepted, ran [senders]int
	var total atomic.Int64
	var sending sync.WaitGroup
	for sender := range senders {
		sending.Go(func() {
			for n := 0; ; n++ {
				job := &Job{Run: func() {
					if ran[sender] != n {
						t.Errorf("job %d of a sender ran after %d of them", n, ran[sender])
					}
					ran[sender]++
					total.Add(1)
				}}
				if !inbox.Push(job) {
					return
				}
				accepted[sender]++
				runtime.Gosched()
			}
		})
	}
	for total.Load() < 10_000 {
		inbox.Run()
		runtime.Gosched()
	}
	inbox.Close()
	sending.Wait()
	inbox.Run()
	if inbox.Push(&Job{}) {
		t.Error("Run has opened a closed inbox")
	}
	if ran != accepted {
		t.Errorf("%v jobs ran, and %v were accepted", ran, accepted)
	}
}

func TestTimersOfAllLoopsExpire(t *testing.T) {
	t.Parallel()
	var timers Timers
	defer timers.Stop()
	var expirers [6]testExpirer
	for loop := range expirers {
		e := &expirers[loop]
		e.Owner = e
		timers.Of(loop).Add(&e.Deadline, time.Duration(loop%2)*time.Hour)
	}
	expired := func() (n int) {
		for i := range expirers {
			expirers[i].mu.Lock()
			n += expirers[i].ran
			expirers[i].mu.Unlock()
		}
		return n
	}
	testutil.Await(t, "the due deadlines have expired", func() bool { return expired() == 3 })
	if got := timers.Len(); got != 3 {
		t.Errorf("%d deadlines wait, want 3", got)
	}
	timers.ForceAll()
	if got := expired(); got != len(expirers) {
		t.Errorf("%d of %d have expired after ForceAll", got, len(expirers))
	}
}
