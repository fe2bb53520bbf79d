package server

import "testing"

func TestNumberOfEventLoops(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		limits    eventLoopLimits
		loops     int
		limitedBy string
	}{
		{eventLoopLimits{cpus: 64, memoryBytes: 1 << 30, openFiles: 1 << 19}, 64, "CPUs"},
		{eventLoopLimits{cpus: 64, configured: 11}, 11, "num.network.threads and num.io.threads"},
		{eventLoopLimits{cpus: 2, configured: 11}, 2, "CPUs"},
		{eventLoopLimits{cpus: 4, userProcs: 1}, 1, "GOMAXPROCS"},
		{eventLoopLimits{cpus: 4, userProcs: 4}, 4, "CPUs"},
		{eventLoopLimits{cpus: 4, userProcs: 6}, 4, "CPUs"},
		{eventLoopLimits{cpus: 2, userProcs: 18}, 16, "GOMAXPROCS"},
		{eventLoopLimits{cpus: 2, userProcs: 18, configured: 5}, 5, "num.network.threads and num.io.threads"},
		{eventLoopLimits{cpus: 192, memoryBytes: 256 << 20}, 16, "memory limit"},
		{eventLoopLimits{cpus: 192, memoryBytes: 1 << 20}, 1, "memory limit"},
		{eventLoopLimits{cpus: 192, openFiles: 1024}, 8, "open file limit"},
	} {
		if loops, limitedBy := c.limits.count(); loops != c.loops || limitedBy != c.limitedBy {
			t.Errorf("%+v: %d loops by %s, want %d by %s", c.limits, loops, limitedBy, c.loops, c.limitedBy)
		}
	}
}
