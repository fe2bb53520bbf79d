package commit

import (
	"errors"
	"runtime"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

func TestWaitingProducerEndsThePause(t *testing.T) {
	var s spacing
	awake := make(chan struct{})
	go func() {
		defer close(awake)
		s.sleep(time.Hour)
		s.sleep(time.Hour) // the round has not begun, so the producer still waits
	}()
	testutil.Eventually(t, func() error {
		s.count(0, 1)
		if s.wake(true); s.state.Load() != waiting {
			return errors.New("the round does not wait")
		}
		return nil
	})
	s.count(0, 1)
	s.wake(false)
	select {
	case <-awake:
	case <-time.After(time.Minute):
		t.Fatal("the round still waits")
	}
}

func TestExpectedAppendEndsTheWaitOfAMerge(t *testing.T) {
	var s spacing
	inTime := make(chan bool)
	go func() {
		began := time.Now()
		for !s.awaitAppends(2, time.Minute) { // a signal ends a wait too
			runtime.Gosched()
		}
		inTime <- time.Since(began) < time.Minute
	}()
	for s.expected.Load() == 0 {
		runtime.Gosched()
	}
	for loop := range 2 {
		s.count(loop, 1)
		s.wake(false)
	}
	if !<-inTime {
		t.Error("the wait timed out")
	}
	if s.awaitAppends(3, time.Millisecond) {
		t.Error("an append that never came was in time")
	}
}
