package bufpool

import (
	"runtime"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	// HugeBytes is the size above which a few buffers can fill the smallest memory limit.
	HugeBytes = 8 << 20
	// hugePatience ends the wait of Make, because the heap may never have room.
	hugePatience = 30 * time.Second
)

// hugeMu keeps two callers from counting on the same free memory.
var hugeMu sync.Mutex

// GetHuge is Get for a buffer that is a large part of the process's memory. It may block.
//
// Go allocates first and collects afterwards. The new buffer would then be resident beside the
// garbage, which often includes its predecessor, and together they can exceed a container's limit.
func GetHuge(n int) *Buf { return getHuge(n, 0) }

// Make is make([]byte, n) for a buffer that no share counts, such as one for a stored batch. Above
// HugeBytes it waits a while for room in the heap, so that concurrent callers take turns.
func Make(n int) []byte {
	if n <= HugeBytes {
		return make([]byte, n)
	}
	return getHuge(n, hugePatience).B
}

func getHuge(n int, patience time.Duration) *Buf {
	began := time.Now()
	for pause := time.Millisecond; ; pause = min(2*pause, time.Second) {
		// The predecessor may still be on its handler's stack during the first collection.
		lastTry := pause > time.Millisecond && time.Since(began) >= patience
		if b := tryHuge(n, lastTry); b != nil {
			return b
		}
		time.Sleep(pause) // nothing signals that a buffer has become garbage
	}
}

func tryHuge(n int, lastTry bool) *Buf {
	hugeMu.Lock()
	defer hugeMu.Unlock()
	if heapRoomBytes() < int64(n) {
		runtime.GC()
		if heapRoomBytes() < int64(n) && !lastTry {
			return nil
		}
	}
	return newOversized(n)
}

// heapRoomBytes returns what can be allocated within the runtime's memory limit.
func heapRoomBytes() int64 {
	samples := []metrics.Sample{
		{Name: "/gc/gomemlimit:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
	}
	metrics.Read(samples)
	limit, total := samples[0].Value.Uint64(), samples[1].Value.Uint64()
	unused := samples[2].Value.Uint64() + samples[3].Value.Uint64()
	return int64(limit) - int64(total-unused)
}
