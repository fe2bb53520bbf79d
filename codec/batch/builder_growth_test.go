package batch

import (
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestBuilderDoublesItsBuffer(t *testing.T) {
	testutil.SkipUnderRace(t)
	value := make([]byte, 100)
	n := testing.AllocsPerRun(3, func() {
		var b Builder
		for range 10_000 {
			b.Append(0, nil, value)
		}
	})
	if n > 22 {
		t.Errorf("a batch of 1 MB takes %v allocations", n)
	}
}
