package batch

import (
	"errors"
	"runtime"
	"sync"
	"testing"

	"github.com/klauspost/compress/snappy"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
)

// These tests are not parallel, because the limit belongs to the process.

func TestLargeWindowsAndBlocksTakeTurns(t *testing.T) {
	b := budget.New(128 << 20)
	defer LimitMemory(&b)()
	window := zeros(t, 22, 5<<20)
	plain, err := window.Rewrite(nil, Rewrite{})
	if err != nil {
		t.Fatal(err)
	}
	block := withPayload(plain, Snappy, snappy.Encode(nil, plain[HeaderBytes:]))
	var holder Scanner
	holder.Open(window, Bounds{})
	if !holder.Next() || b.Requests.UsedBytes() == 0 {
		t.Fatalf("the window is not counted: %v", holder.Err())
	}
	var others sync.WaitGroup
	for _, v := range []View{window, block, window, block} {
		others.Go(func() {
			if _, err := v.recode(nil, LZ4.Encoding(), 8<<20); err != nil {
				t.Error(err)
			}
		})
	}
	testutil.Await(t, "all wait", func() bool { return memory().reading.Usage().Waiting == 4 })
	if _, err := sample(t, Zstd, 50).Summarize(Bounds{}); err != nil {
		t.Errorf("a small batch: %v", err)
	}
	holder.Close()
	others.Wait()
	if used := b.Requests.UsedBytes(); used != 0 {
		t.Errorf("%d bytes stay in use", used)
	}
}

func TestProducedBatchesFollowTheMemoryLimit(t *testing.T) {
	b := budget.New(64 << 20)
	defer LimitMemory(&b)()
	packed := zeros(t, 21, 9<<20)
	plain, err := packed.Rewrite(nil, Rewrite{})
	if err != nil {
		t.Fatal(err)
	}
	block := withPayload(plain, Snappy, snappy.Encode(nil, plain[HeaderBytes:]))
	produced := Bounds{Budget: new(Budget)}
	if _, err := block.Summarize(produced); !errors.Is(err, ErrTooLarge) {
		t.Errorf("a produced block: %v", err)
	}
	if _, err := block.Summarize(Bounds{}); err != nil {
		t.Errorf("a stored block: %v", err)
	}
	_, err = packed.Rewrite(nil, Rewrite{Bounds: produced, MaxBytes: 1 << 30})
	if !errors.Is(err, ErrOutputTooLarge) {
		t.Errorf("a recode under a large max.message.bytes: %v", err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err = packed.Rewrite(nil, Rewrite{Encoding: Encoding{Zstd, 22}})
	runtime.ReadMemStats(&after)
	if took := (after.TotalAlloc - before.TotalAlloc) >> 20; err != nil || took > 24 {
		t.Errorf("the highest level took %d MiB: %v", took, err)
	}
	if used := b.Requests.UsedBytes(); used != 0 {
		t.Errorf("%d bytes stay in use", used)
	}
}

func TestManyEventLoopsShareFewZstdDecoders(t *testing.T) {
	b := budget.New(1 << 30)
	defer LimitMemory(&b)()
	small := sample(t, Zstd, 50)
	loops := make([]Scanner, 64)
	decoding := 0
	for i := range loops {
		loops[i].Open(small, Bounds{Budget: &Budget{LeftBytes: 256 << 10, NoWait: true}})
		if loops[i].Next() {
			decoding++
		} else if err := loops[i].Err(); !errors.Is(err, ErrOverBudget) {
			t.Fatal(err)
		}
	}
	counted := int(b.Requests.UsedBytes() / (smallBytes + zstdDecoderBytes))
	if counted == 0 || decoding != uncountedDecoders+counted || decoding > len(loops)/4 {
		t.Errorf("%d loops decode at once, and %d of them are counted", decoding, counted)
	}
	if _, err := small.Summarize(Bounds{}); err != nil {
		t.Errorf("outside of the loops: %v", err)
	}
	for i := range loops {
		loops[i].Close()
	}
	if used, open := b.Requests.UsedBytes(), loopDecoders.Load(); used != 0 || open != 0 {
		t.Errorf("%d bytes and %d decoders stay in use", used, open)
	}
}

func TestManyProcessorsShareIdleBuffers(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(66))
	b := budget.New(1 << 30)
	defer LimitMemory(&b)()
	var pool sizedPool[[]byte]
	buffers := []*[]byte{new(make([]byte, 1)), new(make([]byte, 2))}
	for _, buffer := range buffers {
		pool.put(smallBytes, buffer)
	}
	if pool[sizeClass(smallBytes)].perProcessor.Get() != nil {
		t.Error("a processor keeps a buffer for itself")
	}
	if pool.get(smallBytes) != buffers[1] || pool.get(smallBytes) != buffers[0] || pool.get(smallBytes) != nil {
		t.Error("the buffers do not come back, the newest first")
	}
}
