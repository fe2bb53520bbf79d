package netio

import (
	"sync"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestAcceptorDoesNotWaitForABusyLoop(t *testing.T) {
	t.Parallel()
	busy := make(chan struct{})
	resume := sync.OnceFunc(func() { close(busy) })
	defer resume()
	h := &testHandler{open: func(*Conn) { <-busy }, frame: echo}
	s, addr := startServer(t, h, func(c *Config) { c.NumNetworkThreads = 1 })
	for range 2 * netEnrollments {
		dial(t, addr)
	}
	last := dial(t, addr)
	testutil.Await(t, "all places for enrollments to be taken", func() bool {
		return s.loops[0].engine.assigned.Load() >= netEnrollments
	})
	if accepted := s.quota.count(); accepted > netEnrollments+1 {
		t.Errorf("%d connections were accepted for a loop that takes none", accepted)
	}
	resume()
	expectEchoOf(t, last, []byte("served"))
}
