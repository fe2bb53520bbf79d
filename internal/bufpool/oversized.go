package bufpool

import (
	"slices"
	"sync"
	"weak"
)

// A buffer above the largest class has the exact size that it was made for. A new one must be cleared
// and faulted in, and a few of them start a garbage collection, so released ones are used again.
//
// They are held by weak pointers. An idle one is therefore garbage like any other: it needs no part
// of the memory budget, and the next collection frees it. Steady traffic allocates nothing, so
// collections are rare just when the buffers are wanted.

// oversizedIdleBuffers bounds the search. The oldest is forgotten first.
const oversizedIdleBuffers = 64

type idleBuffer struct {
	buffer weak.Pointer[Buf]
	bytes  int // known without the pointer, whose use can keep the buffer through a collection
}

// idleList has the buffer that was released last at its end.
type idleList struct {
	mu sync.Mutex
	// +checklocks:mu
	buffers []idleBuffer
}

var oversized idleList

// Reuse is Get for more than limits.BufLargestBytes that never allocates. It returns the smallest
// idle buffer with a capacity from n to maxBytes, or nil. The caller counts cap(B) as its memory.
func Reuse(n, maxBytes int) *Buf {
	b := oversized.take(n, maxBytes)
	if b != nil {
		b.begin(n)
	}
	return b
}

// getOversized allows next to no waste, because the callers of Get count Capacity(n).
func getOversized(n int) *Buf {
	if b := Reuse(n, n+n/64); b != nil {
		return b
	}
	return newOversized(n)
}

func newOversized(n int) *Buf {
	b := &Buf{memory: make([]byte, n), class: -1}
	b.begin(n)
	return b
}

func putOversized(b *Buf) {
	b.B = nil
	discardedBytes.Add(int64(len(b.memory))) // so that the trimmer collects once the traffic has ended
	oversized.put(idleBuffer{weak.Make(b), len(b.memory)})
	ensureTrimmer()
}

func (l *idleList) put(idle idleBuffer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.buffers) == oversizedIdleBuffers {
		l.buffers = slices.Delete(l.buffers, 0, 1)
	}
	l.buffers = append(l.buffers, idle)
}

func (l *idleList) take(minBytes, maxBytes int) *Buf {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		best, bestBytes := -1, maxBytes
		for i, idle := range l.buffers {
			if minBytes <= idle.bytes && idle.bytes <= bestBytes {
				best, bestBytes = i, idle.bytes
			}
		}
		if best < 0 {
			return nil
		}
		b := l.buffers[best].buffer.Value()
		l.buffers = slices.Delete(l.buffers, best, best+1)
		if b != nil {
			return b
		}
	}
}
