package lag

import (
	"log/slog"
	"testing"
	"time"

	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/meta"
)

func TestHeadersKeepWithinTheShare(t *testing.T) {
	share := budget.New(256 << 20).Console
	r := NewReader(nil, nil, nil).Within(share)
	r.mu.Lock()
	defer r.mu.Unlock()
	before := testutil.LiveHeapBytes()
	for offset := range int64(2 * lagReads) {
		r.remember(Position{Offset: offset}, search{})
	}
	grown, u := testutil.LiveHeapBytes()-before, share.Usage()
	if grown > u.UsedBytes*5/4 || grown < u.UsedBytes/2 || u.UsedBytes > u.LimitBytes {
		t.Errorf("the heap has grown by %d bytes: %+v", grown, u)
	}
}

func TestPanicLeavesTheAgeUnknown(t *testing.T) {
	log := logWithOneRecord(t)
	r := NewReader(func(meta.UUID, int32) *logstore.Partition { return log }, time.Now, slog.New(slog.DiscardHandler))
	r.wait = time.Minute
	r.read = func(*logstore.Partition, int64) (header, error) { panic(contain.Injected("header")) }
	if got := r.Backlogs([]Position{{}})[0]; got != (Backlog{1, Unknown, 0}) {
		t.Errorf("got %+v", got)
	}
}
