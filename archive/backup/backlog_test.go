package backup

import (
	"context"
	"fmt"
	"os"
	"testing"

	"kaas/internal/testkit/testutil"
)

// afterCut calls a function between a cut and its upload.
type afterCut struct {
	source
	call func()
}

func (a afterCut) readResources(ctx context.Context, m *manifest) error {
	a.call()
	return a.source.readResources(ctx, m)
}

// A backlog takes all descriptors, so the segments of other partitions are closed after the cut.
// The broker replaces those before each upload. That ends only if the backlog is uploaded anyway.
func TestBacklogIsUploadedBesideChangingSegments(t *testing.T) {
	const tables, descriptorLimit, backlog = 30, 40, 100
	f := newFixture(t)
	ends := map[string]int64{}
	for i := range tables {
		name := fmt.Sprint("compacted-", i)
		f.append(name, 0, batches(0, 1))
		ends[name] = 1
	}
	a := archive(t, nil, f.data)
	a.follows()
	a.term.background.Wait()

	for base := int64(5); base < 5+backlog; base++ {
		f.append("orders-0", base, batches(base, base+1))
	}
	// Each attempt finds new records, so none of these partitions is ever done.
	produce := func() {
		for name, end := range ends {
			f.append(name, 0, batches(end, end+1))
			ends[name]++
		}
	}
	var want map[string]string
	attempts := 0
	replace := func() {
		if attempts++; attempts > 2 {
			t.Fatalf("%d attempts have failed", attempts-1)
		}
		want = contents(t, f.data)
		for name, end := range ends {
			path := f.path(name, 0)
			testutil.Must(t, os.WriteFile(path+".cleaned", batches(0, end), 0o644))
			testutil.Must(t, os.Rename(path+".cleaned", path))
		}
		produce()
	}
	produce()
	a.term.descriptors.limit = descriptorLimit
	a.term.source = afterCut{a.term.source, replace}
	a.round()
	a.isStale("", "")
	a.has(want)
}
