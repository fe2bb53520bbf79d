package server

import (
	"cmp"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync"

	"kaas/internal/budget"
	"kaas/internal/limits"
)

// This file has the state that all brokers of a process share.

// memoryLimit is the limit of the process's cgroup in bytes, or 0 if there is none.
var memoryLimit = sync.OnceValue(func() int64 { return budget.MemoryLimit(os.DirFS("/")) })

// usableMemory is what the budget divides: the cgroup's limit, or the machine's memory if that is less.
// A user's GOMEMLIMIT can lower it, because shares above the heap target would keep the garbage
// collector running.
func usableMemory() int64 {
	const leastBytes = 128 << 20
	usable := min(
		cmp.Or(memoryLimit(), budget.Unlimited),
		cmp.Or(budget.MachineMemory(), budget.Unlimited))
	if os.Getenv("GOMEMLIMIT") == "" {
		return usable
	}
	heapTarget := min(debug.SetMemoryLimit(-1), usable)
	return min(usable, max(heapTarget*100/limits.HeapPercent, leastBytes))
}

// LimitHeap keeps the Go heap below the memory limit, unless GOMEMLIMIT is set.
// It affects the whole process, so main calls it and Server does not.
func LimitHeap() {
	if os.Getenv("GOMEMLIMIT") == "" {
		debug.SetMemoryLimit(usableMemory() / 100 * limits.HeapPercent)
	}
}

// spareProcs is added to Go's default GOMAXPROCS. One extra P is for the commit goroutine and one
// stays idle. Without an idle P, sysmon wakes every 20 µs and takes the P from an event loop that
// is in a system call, which costs a thread switch each time.
const spareProcs = 2

// userMaxProcs reports whether the Go runtime took this value of the variable GOMAXPROCS. It
// silently ignores all others.
func userMaxProcs(value string) bool {
	n, err := strconv.ParseInt(value, 10, 32)
	return err == nil && n > 0
}

func usableCPUs() int { return min(runtime.GOMAXPROCS(0), runtime.NumCPU()) }

// reserveSpareProcs raises GOMAXPROCS by spareProcs, once, unless the user has set it. It returns
// the number of CPUs of the cgroup's limit, or of the machine.
var reserveSpareProcs = sync.OnceValue(func() int {
	if !userMaxProcs(os.Getenv("GOMAXPROCS")) {
		cpus := usableCPUs()
		runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + spareProcs)
		return cpus
	}
	// The runtime tells the cgroup's limit only as its default of GOMAXPROCS.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(0))
	runtime.SetDefaultGOMAXPROCS()
	return usableCPUs()
})
