package peer

import (
	"bytes"
	"testing"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
)

func TestUnansweredRequestsAreBounded(t *testing.T) {
	share := budget.NewShare("", 250_000)
	n := &Node{memory: budget.NewAllowance(share, 100)}
	var waiting []func([]byte, error)
	n.Handle(Enlist, func(_ []byte, respond func([]byte, error)) { waiting = append(waiting, respond) })
	for sizeBytes, fitting := range map[int]int{100_000: 2, 300_000: 1, peerUncountedBytes: 5} {
		in, out := newOutbox(), newOutbox()
		for range 5 {
			testutil.Must(t, in.put(frame{kind: uint8(Enlist), body: make([]byte, sizeBytes)}))
		}
		n.handleRequests(t.Context(), bytes.NewReader(queuedIn(in)), out, t.Fail)
		refused := bytes.Count(queuedIn(out), []byte(ErrOverloaded.Error()))
		if len(waiting) != fitting || refused != 5-fitting {
			t.Errorf("%d requests of %d bytes are handled, and %d refused", len(waiting), sizeBytes, refused)
		}
		for _, respond := range waiting {
			respond(nil, nil)
		}
		waiting = nil
		if used := share.UsedBytes(); used != 0 {
			t.Errorf("%d bytes are still counted", used)
		}
	}
}

func queuedIn(o *outbox) []byte {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.queued
}
