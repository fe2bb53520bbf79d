package commit

import (
	"errors"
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
		if s.appended(1, true); s.state.Load() != waiting {
			return errors.New("the round does not wait")
		}
		return nil
	})
	s.appended(1, false)
	select {
	case <-awake:
	case <-time.After(time.Minute):
		t.Fatal("the round still waits")
	}
}
