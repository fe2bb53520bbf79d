package peer

import (
	"bytes"
	"encoding/binary"
	"log/slog"
	"testing"

	"kaas/internal/testkit/testutil"
)

// Each whole request of a stream gets one response with its id, in order.
func FuzzRequests(f *testing.F) {
	const request = "\x00\x00\x00\x02" + "\x00\x00\x00\x00\x00\x00\x00\x01" + "\x02" + "ab"
	f.Add([]byte(request + request + request[:14]))
	f.Add(make([]byte, headerBytes))
	f.Add(bytes.Repeat([]byte{0xff}, headerBytes))
	var n Node
	n.logger = slog.New(slog.DiscardHandler)
	n.Handle(Enlist, echo)
	f.Fuzz(func(t *testing.T, stream []byte) {
		out := newOutbox()
		n.handleRequests(t.Context(), bytes.NewReader(stream), out, func() {
			t.Error("the connection was closed")
		})
		out.mu.Lock()
		responses := bytes.NewReader(out.queued)
		out.mu.Unlock()
		for len(stream) >= headerBytes {
			end := headerBytes + int(binary.BigEndian.Uint32(stream))
			if end > len(stream) {
				break
			}
			got, err := readFrame(responses)
			testutil.Must(t, err)
			echoed := got.kind == statusOK && bytes.Equal(got.body, stream[headerBytes:end])
			if got.id != binary.BigEndian.Uint64(stream[4:]) || echoed != (Method(stream[12]) == Enlist) {
				t.Fatalf("%x gets %+v", stream[:end], got)
			}
			stream = stream[end:]
		}
		if responses.Len() > 0 {
			t.Fatal("a response has no request")
		}
	})
}
