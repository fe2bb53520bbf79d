package netio

import (
	"bytes"
	"runtime"
	"runtime/debug"
	"testing"

	"kaas/internal/bufpool"
	"kaas/internal/testkit/testutil"
)

// Not parallel: it turns the garbage collector off.
func TestLargeFramesReuseBuffersWithinTheShare(t *testing.T) {
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	runtime.GC()
	const mib = 1 << 20
	m := requestMemory(32 * mib)
	frames := make(chan *bufpool.Buf)
	h := &testHandler{frame: func(_ *Conn, frame *bufpool.Buf) error {
		frames <- frame
		return nil
	}}
	_, addr := startWithMemory(t, h, m, noReviews)
	c, random := dial(t, addr), testutil.Rand(t)
	expect := func(frameBytes, wantCapacity int, otherBytes int64) {
		t.Helper()
		m.Requests.Take(otherBytes)
		defer m.Requests.Release(otherBytes)
		payload := randomBytes(random, frameBytes)
		send(t, c, frameOf(payload))
		frame := <-frames
		defer frame.Release()
		if !bytes.Equal(frame.B, payload) {
			t.Errorf("a frame of %d bytes has changed", frameBytes)
		}
		counted := m.Requests.UsedBytes() - otherBytes
		if cap(frame.B) != wantCapacity || counted != int64(wantCapacity) {
			t.Errorf("a frame of %d bytes has a buffer of %d and counts as %d, want %d",
				frameBytes, cap(frame.B), counted, wantCapacity)
		}
	}
	expect(5*mib, 5*mib, 0)
	expect(3*mib, 5*mib, 0)
	expect(2*mib, 2*mib, 0)     // more than half would be wasted
	expect(3*mib, 3*mib, 4*mib) // the first quarter of the share has no room for the difference
}
