package batch

import (
	"errors"
	"runtime"
	"sync"
	"testing"

	"github.com/klauspost/compress/snappy"

	"kaas/internal/base/budget"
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
			if _, err := v.Recode(nil, LZ4.Encoding(), 8<<20); err != nil {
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
