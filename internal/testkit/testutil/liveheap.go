package testutil

import (
	"runtime"
)

// LiveHeapBytes returns what the process keeps. A test that calls it must not be parallel.
func LiveHeapBytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // pools give up their content in two cycles
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
