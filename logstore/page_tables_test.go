package logstore

import (
	"fmt"
	"strings"
	"testing"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
)

// Each partition is read whole, with or without a mapping, and gets one after a sweep.
func TestPartitionsTakeTurnsWithPageTables(t *testing.T) {
	t.Parallel()
	const tables = 8
	h := start(t, inMemory(t), func(o *Options) {
		o.Memory = &budget.Budget{LimitBytes: tables * 4096 * pageTableMemoryRatio}
	})
	value := strings.Repeat("x", 200<<10)
	for i := range 2 * tables {
		p := h.partition(fmt.Sprint("t", i))
		put(t, p, records(value))
		testutil.Await(t, "a mapped read", func() bool {
			if got := values(t, p, 0, ReadUncommitted); len(got) != 1 || !strings.HasSuffix(got[0], value) {
				t.Fatalf("%d records, or a wrong one", len(got))
			}
			s, err := readAt(p, 0, 1<<20, true, ReadUncommitted)
			testutil.Must(t, err)
			defer s.Release()
			return s.Mem != nil
		})
		if maps := h.s.segments.Cache.MapsInUse(); maps > tables {
			t.Fatalf("%d maps", maps)
		}
	}
}
