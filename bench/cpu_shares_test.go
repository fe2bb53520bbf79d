package bench

import (
	"maps"
	"slices"
	"testing"
)

func TestSharesOfGoroutines(t *testing.T) {
	t.Parallel()
	const round, writer = "kaas/logstore/commit.(*Committer).run", "kaas/logstore/segment.(*TailWriter).run"
	var samples []cpuSample
	add := func(count int, goroutine uint64, stack ...string) {
		samples = append(samples, slices.Repeat([]cpuSample{{Goroutine: goroutine, Stack: stack}}, count)...)
	}
	add(38, 1, "kaas/netio.(*loop).event", "github.com/panjf2000/gnet/v2.(*eventloop).run")
	add(2, 1, "runtime.morestack")
	add(6, 2, "kaas/logstore/segment.(*Tail).Read", round)
	add(4, 2, "kaas/netio.(*loop).wake", round)
	add(15, 2, "golang.org/x/sys/unix.Pwritev2", round)
	add(3, 3, "kaas/logstore/commit.worker")
	add(7, 4, writer)
	add(5, 5, writer)
	add(20, 6, "runtime.gcBgMarkWorker")
	add(50, 7, "runtime/pprof.profileWriter")

	shares, err := sharesOf(samples)
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]float64{loopsStage: 40, roundStage: 10, journalStage: 15, commitStage: 3, tailsStage: 12, restStage: 20}
	if !maps.Equal(shares.stages, want) {
		t.Errorf("stages %v, want %v", shares.stages, want)
	}
	if largest := shares.largest(); largest.percent != 10 || largest.name != "commit.(*Committer).run" {
		t.Errorf("the largest is %+v", largest)
	}
	if _, err := sharesOf(samples[:leastSamples-1]); err == nil {
		t.Error("too few samples give shares")
	}
}
