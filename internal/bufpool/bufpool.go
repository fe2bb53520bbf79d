package bufpool

import (
	"math/bits"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/invariants"
	"kaas/internal/limits"
)

// Size classes of bufpool: powers of two, so a buffer wastes less than half of itself.
const (
	bufSmallestBytes = 512 // a request header with a small body; below, the header of the buffer dominates
)

const (
	// bufIdleBytesPerClass bounds what a class keeps for reuse in the hands of nobody: 32 frames of the largest class,
	// what a group commit of many producers gives back at once. The sum over the 12 classes is reached
	// only when all of them were that busy within bufIdleMs.
	bufIdleBytesPerClass = 32 << 20
	// bufIdleMs without use, then a buffer goes to the collector.
	bufIdleMs = 2_000
	// bufQuietMs after the last burst has gone, what was collected is given back to the system, when it is at least
	// bufReturnBytes: an idle broker is small again after half a minute, and a pause in the traffic costs nothing.
	bufQuietMs     = 30_000
	bufReturnBytes = 16 << 20
	// bufBurstBytes that go in one interval are a burst. Light traffic drops less.
	bufBurstBytes = 4 << 20
)

// Buf is a buffer with a reference count. B may be re-sliced by its owner; the memory behind it returns to the pool
// whole, from Get's own slice.
type Buf struct {
	B []byte

	memory []byte       // whole memory of the class; immutable after make
	whole  *Buf         // of a part: the buffer that it lies in, which it holds a reference of; else nil
	class  int32        // index into classes, -1: oversized; immutable after make
	refs   atomic.Int32 // 1 after Get; the release that takes it to 0 owns the buffer
	next   *Buf         // free list link; guarded by the class's mutex
	cache  *class       // of GetOn, which it returns to; nil: the shared class

	// Of Charge; written by who holds a reference, read and cleared by who drops the last.
	account      Account
	chargedBytes int64

	released func() // of OnRelease; written and cleared like account
}

const (
	smallestShift = 9 // 512 B
	largestShift  = 20
	classCount    = largestShift - smallestShift + 1
)

// Compile-time: the shifts are the limits.
var _ = [1]struct{}{}[(1<<smallestShift)-bufSmallestBytes]
var _ = [1]struct{}{}[(1<<largestShift)-limits.BufLargestBytes]

// class is a LIFO free list: the buffer that was released last is warm in the cache.
type class struct {
	mu sync.Mutex
	// +checklocks:mu
	free *Buf
	// count of buffers in free.
	// +checklocks:mu
	count int
	// low is the least count since the last trim: so many were not needed.
	// +checklocks:mu
	low int
}

// pop returns nil if the list is empty.
//
// +checklocks:c.mu
func (c *class) pop() *Buf {
	b := c.free
	if b != nil {
		c.free, b.next = b.next, nil
		c.count--
		c.low = min(c.low, c.count)
	}
	return b
}

// +checklocks:c.mu
func (c *class) push(b *Buf) {
	b.next = c.free
	c.free = b
	c.count++
}

// parts are the headers of released parts. They hold no memory.
var parts = sync.Pool{New: func() any { return new(Buf) }}

var (
	classes  [classCount]class
	trimming atomic.Bool // a trimmer is running

	memoryLimitBytes atomic.Int64 // of LimitIdle; 0: none
	largeIdleBytes   atomic.Int64 // in the classes from firstLargeClass on
	discardedBytes   atomic.Int64 // left to the collector since the last trim
)

// firstLargeClass is that of 64 KiB. Smaller buffers are too frequent for a shared counter.
const firstLargeClass = 16 - smallestShift

// LimitIdle fits what the pool keeps for reuse to the memory of the process: a 32nd for the large
// classes together, and a 512th for each small one.
func LimitIdle(limitBytes int64) { memoryLimitBytes.Store(limitBytes) }

// mayKeep says whether a class that has count idle buffers may keep another.
func mayKeep(class, count int) bool {
	size := int64(1) << (smallestShift + class)
	classBytes := int64(count+1) * size
	limit := memoryLimitBytes.Load()
	switch {
	case classBytes > bufIdleBytesPerClass:
		return false
	case limit == 0:
		return true
	case class < firstLargeClass:
		return classBytes <= limit/512
	}
	return largeIdleBytes.Load()+size <= limit/32
}

// countIdle records that a class has n more idle buffers.
func countIdle(class, n int) {
	if class >= firstLargeClass {
		largeIdleBytes.Add(int64(n) << (smallestShift + class))
	}
}

// Get returns a buffer with len(B) == n and one reference. Its contents are undefined.
func Get(n int) *Buf {
	if n > limits.BufLargestBytes {
		return getOversized(n)
	}
	i := classOf(n)
	c := &classes[i]
	c.mu.Lock()
	b := c.pop()
	if b != nil {
		countIdle(i, -1)
	}
	c.mu.Unlock()
	if b == nil {
		b = &Buf{memory: make([]byte, 1<<(smallestShift+i)), class: int32(i)}
	}
	b.begin(n)
	return b
}

// begin gives a pooled buffer its length and its first reference.
func (b *Buf) begin(n int) {
	b.B = b.memory[:n]
	b.refs.Store(1)
}

// Capacity returns the size that Get(n) takes from memory.
func Capacity(n int) int {
	if n > limits.BufLargestBytes {
		return n
	}
	return 1 << (smallestShift + classOf(n))
}

func classOf(n int) int {
	if n <= bufSmallestBytes {
		return 0
	}
	return bits.Len(uint(n-1)) - smallestShift
}

// Part returns bytes from to to of b as a buffer of its own with one reference. It holds a reference of b until it is
// released itself. The caller holds one of b.
func (b *Buf) Part(from, to int) *Buf {
	b.Retain()
	p := parts.Get().(*Buf)
	p.whole = b
	p.B = b.B[from:to:to]
	p.refs.Store(1)
	return p
}

// Unshared says that the caller's reference is the only one, so that nobody can make another.
func (b *Buf) Unshared() bool { return b.refs.Load() == 1 }

// Retain adds a reference. The caller holds one already.
func (b *Buf) Retain() {
	if n := b.refs.Add(1); invariants.Enabled && n <= 1 {
		panic("bufpool: Retain of a released buffer")
	}
}

// Release drops a reference; the last one gives the buffer back. Nobody may touch B afterwards.
func (b *Buf) Release() {
	n := b.refs.Add(-1)
	if n > 0 {
		return
	}
	if n < 0 {
		// Cheap enough for every build: handing one buffer to two owners corrupts data.
		panic("bufpool: buffer released twice")
	}
	if account := b.account; account != nil {
		b.account = nil
		account.Release(b.chargedBytes)
	}
	if released := b.released; released != nil {
		b.released = nil
		released()
	}
	if invariants.Enabled {
		poison(b)
	}
	if b.whole != nil {
		b.releasePart()
		return
	}
	if b.class < 0 {
		putOversized(b)
		return
	}
	put(b)
}

// OnRelease sets a function that the last Release calls. The caller holds the only reference.
func (b *Buf) OnRelease(released func()) { b.released = released }

// Account counts the memory of buffers.
type Account interface{ Release(bytes int64) }

// Charge makes the last Release give bytes back to the account, from which the caller has taken
// them. A buffer has one account at most.
func (b *Buf) Charge(account Account, bytes int64) { b.account, b.chargedBytes = account, bytes }

func (b *Buf) releasePart() {
	whole := b.whole
	b.B, b.whole = nil, nil
	parts.Put(b)
	whole.Release()
}

func poison(b *Buf) {
	m := b.memory
	if m == nil {
		m = b.B[:cap(b.B)]
	}
	// By copies: under the race detector a loop over the bytes is many times as slow.
	for n := copy(m, "\xDB"); n < len(m); n *= 2 {
		copy(m[n:], m[:n])
	}
}

func put(b *Buf) {
	b.B = nil
	if b.cache != nil && b.putInCache() {
		ensureTrimmer()
		return
	}
	c := &classes[b.class]
	c.mu.Lock()
	if !mayKeep(int(b.class), c.count) {
		c.mu.Unlock()
		discardedBytes.Add(int64(len(b.memory)))
		return // the collector takes it
	}
	c.push(b)
	countIdle(int(b.class), 1)
	c.mu.Unlock()
	ensureTrimmer()
}

func ensureTrimmer() {
	if !trimming.Load() && trimming.CompareAndSwap(false, true) {
		startTrimmer()
	}
}

// trimmer gives back what was not used during a whole interval, and ends when nothing idle has been left for a while.
// It runs on a timer, so that a broker in a test leaves no goroutine behind.
type trimmer struct {
	mu sync.Mutex
	// +checklocks:mu
	timer *time.Timer
	// +checklocks:mu
	quietTicks int
	// +checklocks:mu
	returnedBytes int64
}

func startTrimmer() {
	t := &trimmer{}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.timer = time.AfterFunc(bufIdleMs*time.Millisecond, t.tick)
}

func (t *trimmer) tick() {
	t.mu.Lock()
	defer t.mu.Unlock()
	kept, dropped := trim()
	dropped += discardedBytes.Swap(0)
	if dropped >= bufBurstBytes {
		t.returnedBytes += dropped
		t.quietTicks = 0
	}
	t.quietTicks++
	if t.quietTicks < bufQuietMs/bufIdleMs {
		t.timer.Reset(bufIdleMs * time.Millisecond)
		return
	}
	if t.returnedBytes >= bufReturnBytes {
		debug.FreeOSMemory() // one collection on an idle broker, instead of up to two minutes at the size of the last burst
		t.returnedBytes = 0
	}
	if kept > 0 {
		t.timer.Reset(bufIdleMs * time.Millisecond)
		return
	}
	trimming.Store(false) // a buffer put since the last trim is found by the next put: it starts another trimmer
}

// trim drops the buffers that no Get has reached since the last trim. It returns the bytes that stay and that go.
func trim() (kept, dropped int64) {
	for i, c := range allClasses {
		size := int64(1) << (smallestShift + i)
		c.mu.Lock()
		dropped += int64(c.low) * size
		countIdle(i, -c.low)
		for range c.low {
			c.pop()
		}
		c.low = c.count
		kept += int64(c.count) * size
		c.mu.Unlock()
	}
	return kept, dropped
}

// allClasses yields the shared classes and those of the loops' caches, each with its index.
func allClasses(yield func(int, *class) bool) {
	for i := range classes {
		if !yield(i, &classes[i]) {
			return
		}
	}
	for cache := range loopCaches.All() {
		for i := range cache {
			if !yield(i, &cache[i]) {
				return
			}
		}
	}
}
