package netio

import (
	"bytes"
	"net"
	"testing"

	"kaas/internal/bufpool"
	"kaas/internal/testkit/testutil"
)

func TestUnfinishedResponsesTakeTurnsWithRequests(t *testing.T) {
	t.Parallel()
	l := &loop{wakeClosed: true}
	blocked := make([]*Conn, 10*netResumedPerEvent)
	for i := range blocked {
		blocked[i] = &Conn{loop: l, blocked: true, isClosed: true}
		blocked[i].schedule()
	}
	other := &Conn{loop: l, isClosed: true}
	for served := 0; served < len(blocked); served += netResumedPerEvent {
		other.schedule()
		l.serve()
		if other.scheduled.Load() {
			t.Fatal("a connection with a new response had to wait")
		}
		for i, c := range blocked {
			hadTurn := !c.scheduled.Load()
			if want := i >= served && i < served+netResumedPerEvent; hadTurn != want {
				t.Fatalf("after %d turns, connection %d had its turn: %v", served, i, hadTurn)
			}
			c.schedule()
		}
	}
}

func TestTinyRequestsTakeTurnsOnACrowdedLoop(t *testing.T) {
	t.Parallel()
	const frameBytes = 100
	const frames = 2 * netReadBufferBytes / frameBytes
	loopIsHeld, proceed := make(chan struct{}), make(chan struct{})
	perEvent := make(chan int, frames+1)
	count := 0
	handler := &testHandler{
		frame: func(c *Conn, frame *bufpool.Buf) error {
			if len(frame.B) == 0 {
				close(loopIsHeld)
				<-proceed
			}
			frame.Release()
			c.Reserve().Drop()
			count++
			return nil
		},
		end: func(*Conn) {
			perEvent <- count
			count = 0
		},
	}
	opened := make(chan struct{}, netCrowdedLoop+1)
	handler.open = func(*Conn) { opened <- struct{}{} }
	_, addr := startServer(t, handler, func(c *Config) { c.NumNetworkThreads = 1 })
	conns := make([]net.Conn, cap(opened))
	for i := range conns {
		conns[i] = dial(t, addr)
	}
	testutil.Await(t, "all connections are open", func() bool { return len(opened) == len(conns) })
	send(t, conns[0], frameOf(nil))
	<-loopIsHeld
	send(t, conns[1], bytes.Repeat(frameOf(make([]byte, frameBytes-4)), frames))
	close(proceed)
	for left := frames + 1; left > 0; {
		handled := <-perEvent
		if handled > netReadBufferBytes/frameBytes+1 {
			t.Fatalf("one event handled %d requests of a connection", handled)
		}
		left -= handled
	}
}
