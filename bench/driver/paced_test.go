package driver

import (
	"encoding/binary"
	"io"
	"net"
	"strings"
	"testing"
	"time"
)

// slowEcho serves one connection: it stands still for a while, echoes so many frames, and closes.
func slowEcho(t *testing.T, stall time.Duration, frames, frameBytes int) string {
	listener, err := net.Listen("tcp4", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	t.Cleanup(func() { _ = listener.Close(); <-done })
	go func() {
		defer close(done)
		conn, err := listener.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		_, _ = io.CopyN(conn, conn, 1) // the run has begun; it tells what fails
		time.Sleep(stall)
		_, _ = io.CopyN(conn, conn, int64(frames*frameBytes-1))
	}()
	return listener.Addr().String()
}

// TestPacedChargesAStall: frames that no socket had room for count from when they were due, and come whole.
func TestPacedChargesAStall(t *testing.T) {
	t.Parallel()
	const frames, stall = 20, 100 * time.Millisecond
	frame := make([]byte, 1<<20)
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-4))
	p := &Paced{Address: slowEcho(t, stall, frames, len(frame)), Frames: [][]byte{frame}, Check: anyAnswer, Connections: 1, Rate: 1000, Length: frames * time.Millisecond}
	if l, err := p.Run(); err != nil || len(l) != frames || l[0] < stall-p.Length {
		t.Errorf("%v, %v", l, err)
	}
	p.Address = slowEcho(t, 0, frames/2, len(frame))
	if _, err := p.Run(); err == nil || !strings.Contains(err.Error(), "1000 requests a second") {
		t.Errorf("a server that closes early: %v", err)
	}
}

func anyAnswer([]byte) error { return nil }
