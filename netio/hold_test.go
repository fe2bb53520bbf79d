package netio

import (
	"testing"

	"kaas/internal/bufpool"
)

func TestUnholdWakesTheLoopOnlyForBytesThatWait(t *testing.T) {
	t.Parallel()
	c, _ := memoryConn(&testHandler{frame: func(c *Conn, frame *bufpool.Buf) error {
		frame.Release()
		c.Hold()
		return nil
	}}, 100)
	feed(c, frameOf([]byte("x")), false)
	c.turn()
	c.Unhold()
	if c.scheduled.Load() {
		t.Fatal("Unhold has scheduled a connection on which nothing has come")
	}
	feed(c, frameOf([]byte("y")), false)
	feed(c, frameOf([]byte("z")), false)
	c.turn()
	c.Unhold()
	if !c.scheduled.Load() {
		t.Fatal("a frame waits, and Unhold has not scheduled its connection")
	}
}
