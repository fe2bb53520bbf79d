package codec

import (
	"runtime"
	"testing"

	"kaas/internal/testkit/testutil"
)

type entryFunc func()

func (f entryFunc) Run() { f() }

func TestQueueIsNotEmptyWhileAnEntryRuns(t *testing.T) {
	t.Parallel()
	var q AppendQueue
	started, release := make(chan struct{}), make(chan struct{})
	q.Push(entryFunc(func() {
		close(started)
		<-release
	}))
	<-started
	if q.Empty() {
		t.Error("the queue is empty while its entry runs")
	}
	close(release)
	testutil.Await(t, "the queue is empty", q.Empty)
}

// The test plays the event loop. Nothing but the queue guards done, so the race detector also checks
// the hand-over between the loop and the queue's goroutine.
func TestQueueKeepsTheOrderWithDirectCalls(t *testing.T) {
	t.Parallel()
	const requests = 20_000
	var q AppendQueue
	done := 0
	for i := range requests {
		request := entryFunc(func() {
			if done != i {
				t.Errorf("request %d ran in place %d", i, done)
			}
			done++
		})
		if i%7 != 0 && q.Empty() {
			request.Run()
		} else {
			q.Push(request)
		}
		if i%5 == 0 {
			runtime.Gosched() // lets the queue run empty
		}
	}
	testutil.Await(t, "the queue is empty", q.Empty)
	if done != requests {
		t.Errorf("%d of %d requests ran", done, requests)
	}
}
