package retention_test

import (
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/logstore/logtest"
)

// crash starts again from what a killed process would have left. Unlike Harness.Crash, it does not
// let the pending removals of files finish.
func crash(t *testing.T, h *logtest.Harness) {
	t.Helper()
	left, err := h.Volume.CloneCached()
	testutil.Must(t, err)
	h.Stop()
	h.Mount(left)
	h.Open()
}

// awaitJournal commits until the journal takes the records.
func awaitJournal(t *testing.T, h *logtest.Harness) {
	t.Helper()
	p := h.Partition("warm", func(c *logstore.Config) { c.RetentionMs = -1 })
	testutil.Await(t, "a commit goes through the journal", func() bool {
		return logtest.Put(t, p, logtest.Records("x")).LastOffset >= p.Synced()
	})
}
