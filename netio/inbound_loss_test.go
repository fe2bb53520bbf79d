package netio

import (
	"bytes"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"kaas/internal/bufpool"
)

// Any goroutine may hold a connection, also while its loop has read the beginning of a frame.
func TestHoldDuringAReadLosesNoBytes(t *testing.T) {
	t.Parallel()
	const frames, rounds = 20, 5000
	payload := bytes.Repeat([]byte{0xff}, 3001) // no part of it is a valid length
	stream := bytes.Repeat(frameOf(payload), frames)
	arrived := 0
	c, socket := memoryConn(&testHandler{frame: func(_ *Conn, frame *bufpool.Buf) error {
		if bytes.Equal(frame.B, payload) {
			arrived++
		}
		frame.Release()
		return nil
	}}, 1<<20)
	defer c.shut(nil)

	var done atomic.Bool
	var holder sync.WaitGroup
	defer holder.Wait()
	defer done.Store(true)
	holder.Go(func() {
		for !done.Load() {
			c.Hold()
			c.Unhold()
		}
	})

	for round := range rounds {
		arrived, socket.more = 0, stream
		for (len(socket.more) > 0 || c.rest != nil) && !c.refused {
			if c.rest == nil {
				n := min(len(socket.more), netReadBufferBytes)
				data := socket.more[:n]
				socket.more = socket.more[n:]
				feed(c, data, n == netReadBufferBytes)
			}
			c.turn()
		}
		if arrived != frames {
			t.Fatalf("round %d: %d of %d frames have arrived", round, arrived, frames)
		}
	}
}

// A closing connection drops the rest of a read, so what follows is not the start of a frame.
func TestClosingConnectionParsesNoMore(t *testing.T) {
	t.Parallel()
	var got []string
	c, _ := memoryConn(&testHandler{frame: func(c *Conn, frame *bufpool.Buf) error {
		got = append(got, string(frame.B))
		frame.Release()
		c.Close(errors.New("enough"))
		return nil
	}}, 1<<20)
	defer c.shut(nil)
	inner := frameOf([]byte("only a payload"))
	stream := append(frameOf([]byte("request")), frameOf(inner)...)
	cut := len(stream) - len(inner)
	feed(c, stream[:cut], false)
	feed(c, stream[cut:], false)
	if len(got) != 1 {
		t.Errorf("the handler got %q", got)
	}
}
