// Package record notes the locks and atomic variables that event loops write.
package record

import (
	"path"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
)

// Write is a lock that was taken, or an atomic variable that was changed.
type Write struct {
	// Variable points to it. That also keeps its memory from being used again.
	Variable any
	// Function has made the write.
	Function string
	Lock     bool
}

var (
	recording atomic.Bool
	// recordings counts the starts and ends of During.
	recordings atomic.Int64

	mu     sync.Mutex
	writes []Write
)

// During returns what event loops write while f runs.
func During(f func()) []Write {
	recordings.Add(1)
	recording.Store(true)
	f()
	recording.Store(false)
	recordings.Add(1)
	mu.Lock()
	defer mu.Unlock()
	recorded := writes
	writes = nil
	return recorded
}

// Generation changes when a recording starts or ends.
func Generation() int64 { return recordings.Load() }

// Note is called by the method that makes a write.
func Note(variable any, lock bool) {
	if !recording.Load() {
		return
	}
	var callers [128]uintptr
	const skipped = 3 // Callers, Note and that method
	frames := runtime.CallersFrames(callers[:runtime.Callers(skipped, callers[:])])
	frame, more := frames.Next()
	write := Write{Variable: variable, Function: path.Base(frame.Function), Lock: lock}
	for ; more; frame, more = frames.Next() {
		if strings.HasPrefix(frame.Function, "kaas/netio.(*loop)") {
			mu.Lock()
			writes = append(writes, write)
			mu.Unlock()
			return
		}
	}
}
