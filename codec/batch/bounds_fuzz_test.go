package batch

import (
	"errors"
	"sync"
	"testing"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
)

// Bounds may refuse a batch, but never change what is read from it. Each bound is a byte that is
// scaled, because the fuzzer changes integers only in small steps.
func FuzzBounds(f *testing.F) {
	for codec := Gzip; codec <= Zstd; codec++ {
		f.Add([]byte(sample(f, codec, 50)), int8(64), uint8(200), uint8(200), uint8(10), true)
	}
	// This window is large enough to be reserved.
	f.Add([]byte(zeros(f, 22, 600<<10)), int8(64), uint8(200), uint8(200), uint8(12), false)
	f.Fuzz(func(t *testing.T, data []byte, left int8, total, record, scale uint8, noWait bool) {
		v := View(testutil.RepairBatches(data))
		if v.Validate() != nil {
			return
		}
		shares := budget.New(128 << 20 << (scale >> 6))
		defer LimitMemory(&shares)()
		scale %= 13
		bounds := Bounds{
			MaxBytes:       1 + int(total)<<scale,
			MaxRecordBytes: int32(record) << scale,
			Budget:         &Budget{LeftBytes: int(left) << scale, NoWait: noWait},
		}
		// The first pass gets a new reader, and the second one that has been used.
		readers = sync.Pool{New: readers.New}
		got, err := v.Summarize(bounds)
		want, wantErr := v.Summarize(Bounds{MaxBytes: 1 << 20, Budget: &Budget{}})
		if used := shares.Requests.UsedBytes(); used != 0 {
			t.Fatalf("%d bytes stay reserved after %v and %v", used, err, wantErr)
		}
		switch {
		case errors.Is(err, ErrTooLarge), errors.Is(err, ErrRecordTooLarge):
		case errors.Is(err, ErrOverBudget) && noWait:
		case (err == nil) != (wantErr == nil), err == nil && got != want:
			t.Fatalf("within %+v: %+v, %v; want %+v, %v", bounds, got, err, want, wantErr)
		}
	})
}
