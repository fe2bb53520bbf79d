package coordtest

import "runtime"

// HeapBytes is the live heap, for tests of a machine's estimates. They must not run in parallel.
func HeapBytes() int64 {
	runtime.GC()
	runtime.GC() // pools are emptied in two steps
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
