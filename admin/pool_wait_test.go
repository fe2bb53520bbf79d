package admin

import (
	"context"
	"log/slog"
	"testing"

	"kaas/internal/contain"
	"kaas/internal/testkit/testutil"
)

func TestWorkWaitsForAPlaceInTurn(t *testing.T) {
	t.Parallel()
	pool := NewPool(1, 0, slog.New(slog.DiscardHandler))
	proceed, ran := make(chan struct{}), make(chan int)
	pool.Submit(func() {
		<-proceed
		panic(contain.Injected("work"))
	})
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	if pool.SubmitWait(expired, func() { ran <- -1 }) {
		t.Fatal("a full pool accepted work")
	}
	for i := range 3 {
		go pool.SubmitWait(t.Context(), func() { ran <- i })
		testutil.Await(t, "the work waits", func() bool { return pool.Waiting() == i+2 })
	}
	close(proceed)
	for want := range 3 {
		if got := <-ran; got != want {
			t.Errorf("work %d ran in turn %d", got, want)
		}
	}
	if err := pool.Close(t.Context()); err != nil {
		t.Error(err)
	}
}
