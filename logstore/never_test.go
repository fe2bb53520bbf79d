package logstore

import (
	"math"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

func TestJitterStaysBelowSegmentMs(t *testing.T) {
	t.Parallel()
	p := start(t, inMemory(t)).partition("t", func(c *Config) { c.SegmentJitterMs = math.MaxInt64 })
	for range 5 {
		put(t, p, keyed(0, 1000, "k=v"))
	}
	if n := localSegments(p); n != 1 {
		t.Errorf("%d segments for batches of one time", n)
	}
}

func TestDeleteDelayOfNeverKeepsTheFiles(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t))
	kept := h.partition("kept", rollEachBatch, func(c *Config) { c.FileDeleteDelayMs = math.MaxInt64 })
	gone := h.partition("gone", rollEachBatch, func(c *Config) { c.FileDeleteDelayMs = 20 })
	has := func(p *Partition) bool {
		entries, err := h.s0().List(p.Path())
		testutil.Must(t, err)
		return slices.ContainsFunc(entries, func(e vfs.Entry) bool {
			return strings.HasPrefix(e.Name, "00000000000000000000.log")
		})
	}
	for _, p := range []*Partition{kept, gone} {
		putSpaced(t, p, 3, "v")
		_, err := p.DeleteRecords(2)
		testutil.Must(t, err)
	}
	testutil.Await(t, "the end of the short delay", func() bool { return !has(gone) })
	if !has(kept) {
		t.Error("the files were removed")
	}
}
