package batch

import (
	"cmp"
	"context"
	"math/bits"
	"runtime"
	"sync"
	"sync/atomic"
	"weak"

	"github.com/klauspost/compress/zstd"

	"kaas/internal/budget"
	"kaas/internal/limits"
)

const (
	// smallBytes is the largest window or block that is not counted. It is what an event loop uses.
	smallBytes = 512 << 10
	// pooledBytes is the largest window or block of which each processor may keep one. It is the
	// window of zstd level 19.
	pooledBytes = 8 << 20
	// zstdDecoderBytes is what a decoder has beside its window.
	zstdDecoderBytes = 3 << 19
	// uncountedDecoders is how many zstd decoders the event loops may use at once without counting them.
	uncountedDecoders = 8
	// Up to fewProcessors, each may keep idle decoders and blocks for itself. More may do so only
	// within idlePart of the memory limit.
	fewProcessors = 8
	idlePart      = 16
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
	// perProcessorBytes is the largest window or block of which each processor may keep one.
	perProcessorBytes int64
}

var (
	limitedMemory atomic.Pointer[workMemory]
	// defaultMemory is for programs other than the broker.
	defaultMemory = newWorkMemory(2*limits.DecompressLargeBytes, budget.Unlimited)
)

func newWorkMemory(eachBytes, limitBytes int64) *workMemory {
	perProcessorBytes := max(smallBytes, min(pooledBytes, eachBytes/2))
	if processors := int64(runtime.GOMAXPROCS(0)); processors > fewProcessors {
		perProcessorBytes = min(perProcessorBytes, limitBytes/idlePart/processors-zstdDecoderBytes)
	}
	return &workMemory{
		perProcessorBytes: perProcessorBytes,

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
		// They take turns however much memory there is, so that one such buffer serves all.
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

// loopDecoders counts the zstd decoders that event loops are using.
var loopDecoders atomic.Int32

// admitLoopDecoder fails with ErrOverBudget if more event loops decode than the memory allows. The
// batch then goes to a goroutine that may wait.
func (r *reader) admitLoopDecoder() (err error) {
	r.onLoop = true
	if loopDecoders.Add(1) > uncountedDecoders {
		m := memory()
		r.loopReserved, err = m.reserve(m.reading, smallBytes+zstdDecoderBytes, true)
	}
	return err
}

func (r *reader) releaseLoopDecoder() {
	if r.onLoop {
		r.onLoop = false
		loopDecoders.Add(-1)
		r.loopReserved.release()
	}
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
		encoderBytes = zstdEncoderBytes[zstdLevel(e.Level)]
	}
	outBytes := 0 // the cleaner counts its own
	if o.Bounds.Budget != nil {
		o.MaxBytes = min(o.MaxBytes, max(m.largestBytes/2, 2*len(v))) // growing it makes a copy
		outBytes = o.MaxBytes
	}
	return m.reserve(m.writing, writerChunkBytes+encoderBytes+outBytes, false)
}

// sizedPool keeps decoders or buffers by the power of two of their size, so that nobody gets more
// than it has reserved. Those that are too large for each processor to keep one are shared by all,
// until a garbage collection. So there are no more of them than have been in use at once.
type sizedPool[T any] [bits.UintSize]struct {
	perProcessor sync.Pool

	mu     sync.Mutex
	shared []weak.Pointer[T]
}

func sizeClass(bytes int) int { return bits.Len(uint(max(bytes, smallBytes) - 1)) }

func (p *sizedPool[T]) get(bytes int) *T {
	class := &p[sizeClass(bytes)]
	if x, ok := class.perProcessor.Get().(*T); ok {
		return x
	}
	class.mu.Lock()
	defer class.mu.Unlock()
	for len(class.shared) > 0 {
		last := len(class.shared) - 1
		x := class.shared[last].Value()
		class.shared = class.shared[:last]
		if x != nil {
			return x
		}
	}
	return nil
}

func (p *sizedPool[T]) put(bytes int, x *T) {
	class := &p[sizeClass(bytes)]
	if int64(max(bytes, smallBytes)) <= memory().perProcessorBytes {
		class.perProcessor.Put(x)
		return
	}
	idle := weak.Make(x)
	class.mu.Lock()
	defer class.mu.Unlock()
	class.shared = append(class.shared, idle)
}
