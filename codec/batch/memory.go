package batch

import (
	"cmp"
	"context"
	"math/bits"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/klauspost/compress/zstd"

	"kaas/internal/base/budget"
	"kaas/internal/base/limits"
)

const (
	// smallBytes is the largest window or block that is not counted. It is what an event loop uses.
	smallBytes = 512 << 10
	// pooledBytes is the largest window or block of which each processor may keep one. It is the
	// window of zstd level 19.
	pooledBytes = 8 << 20
	// zstdDecoderBytes is what a decoder has beside its window.
	zstdDecoderBytes = 3 << 19
	// workPart of the share of requests is for decompression, and as much for compression.
	workPart = 8
)

// zstdEncoderBytes has the tables and windows of an encoder by the library's level. It has one set
// for streams and one for single pieces.
var zstdEncoderBytes = [...]int{
	zstd.SpeedFastest:           7 << 20,
	zstd.SpeedDefault:           9 << 20,
	zstd.SpeedBetterCompression: 15 << 20,
	zstd.SpeedBestCompression:   76 << 20,
}

// workMemory bounds the codecs that run at one time. One that exceeds its share runs alone. A
// rewrite takes writing before reading, and nobody waits for a share of which it holds a part.
type workMemory struct {
	reading, writing *budget.Share
	requests         *budget.Share // shows what the two have in use
	// largestBytes bounds one allocation that can be refused.
	largestBytes int
}

var (
	limitedMemory atomic.Pointer[workMemory]
	// defaultMemory is for programs other than the broker.
	defaultMemory = newWorkMemory(2*limits.DecompressLargeBytes, budget.Unlimited)
)

func newWorkMemory(eachBytes, limitBytes int64) *workMemory {
	return &workMemory{
		reading:      budget.NewShare("decompression", eachBytes),
		writing:      budget.NewShare("compression", eachBytes),
		largestBytes: int(max(limitBytes/limits.DecompressMemoryRatio, pooledBytes)),
	}
}

// LimitMemory makes all codecs of the process follow a broker's budget, until stop is called.
func LimitMemory(b *budget.Budget) (stop func()) {
	m := newWorkMemory(b.Requests.PlannedBytes()/workPart, cmp.Or(b.LimitBytes, budget.Unlimited))
	m.requests = b.Requests
	limitedMemory.Store(m)
	return func() { limitedMemory.CompareAndSwap(m, nil) }
}

func memory() *workMemory { return cmp.Or(limitedMemory.Load(), defaultMemory) }

// reservation is a part of a workMemory. The zero value holds nothing.
type reservation struct {
	share, requests *budget.Share
	bytes           int64
}

func (m *workMemory) reserve(share *budget.Share, bytes int, noWait bool) (reservation, error) {
	// One that runs alone counts as the whole share. More would stop the reading of all requests.
	r := reservation{share, m.requests, min(int64(bytes), share.LimitBytes())}
	if share == m.reading && bytes > pooledBytes+zstdDecoderBytes {
		// Only one such buffer is kept for reuse, so they take turns however much memory there is.
		r.bytes = max(r.bytes, share.LimitBytes()/2+1)
	}
	if noWait {
		if !share.TryTake(r.bytes) {
			return reservation{}, ErrOverBudget
		}
	} else if err := share.Wait(context.Background(), r.bytes); err != nil {
		return reservation{}, err
	}
	r.requests.Take(r.bytes)
	return r, nil
}

func (r *reservation) release() {
	r.requests.Release(r.bytes)
	r.share.Release(r.bytes)
	*r = reservation{}
}

// reserveWriter waits for the memory of a rewrite. It lowers a zstd level that needs too much, and
// the size to which a producer's batch may grow.
func reserveWriter(v View, o *Rewrite) (reservation, error) {
	const betterLevel, otherEncoderBytes = 7, 1 << 20
	m := memory()
	encoderBytes := otherEncoderBytes
	if e := &o.Encoding; e.Codec == Zstd {
		if zstdEncoderBytes[zstd.SpeedBestCompression] > m.largestBytes {
			e.Level = min(e.Level, betterLevel)
		}
		encoderBytes = zstdEncoderBytes[zstd.EncoderLevelFromZstd(e.Level)]
	}
	outBytes := 0 // the cleaner counts its own
	if o.Bounds.Budget != nil {
		o.MaxBytes = min(o.MaxBytes, max(m.largestBytes/2, 2*len(v))) // growing it makes a copy
		outBytes = o.MaxBytes
	}
	return m.reserve(m.writing, writerChunkBytes+encoderBytes+outBytes, false)
}

// sizedPool keeps decoders or buffers by the power of two of their size, so that nobody gets more
// than it has reserved. Of a large size it has only the last one, until a garbage collection.
type sizedPool[T any] [bits.UintSize]struct {
	small sync.Pool
	large atomic.Pointer[weak.Pointer[T]]
}

func sizeClass(bytes int) int { return bits.Len(uint(max(bytes, smallBytes) - 1)) }

func (p *sizedPool[T]) get(bytes int) *T {
	class := &p[sizeClass(bytes)]
	if x, ok := class.small.Get().(*T); ok {
		return x
	}
	if last := class.large.Swap(nil); last != nil {
		return last.Value()
	}
	return nil
}

func (p *sizedPool[T]) put(bytes int, x *T) {
	class := &p[sizeClass(bytes)]
	if bytes <= smallBytes || int64(bytes) <= min(pooledBytes, memory().reading.LimitBytes()/2) {
		class.small.Put(x)
	} else {
		class.large.Store(new(weak.Make(x)))
	}
}
