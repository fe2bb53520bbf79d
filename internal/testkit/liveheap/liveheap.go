// Package liveheap measures the heap, for tests that compare an estimate with it.
package liveheap

import (
	"runtime"
)

// Bytes returns what the process keeps. A test that calls it must not be parallel.
func Bytes() int64 {
	var stats runtime.MemStats
	runtime.GC()
	runtime.GC() // pools give up their content in two cycles
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}
