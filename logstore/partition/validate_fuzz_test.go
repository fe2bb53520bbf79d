package partition

import (
	"math"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
)

// Whatever passes the check or is recoded can be read to its end, under any rules and budget.
func FuzzClientBatch(f *testing.F) {
	const nowMs = 1000
	for codec := batch.None; codec <= batch.Zstd; codec++ {
		b := batch.Builder{Compression: codec}
		b.Append(nowMs, []byte("k"), make([]byte, 100), batch.Header{Key: []byte("h")})
		b.Append(nowMs+1, []byte("l"), nil)
		seed, err := b.Build(nil)
		testutil.Must(f, err)
		f.Add(seed, uint8(0), uint8(codec), int8(64))
		f.Add(seed, uint8(15), uint8(codec+1), int8(64))
	}
	f.Fuzz(func(t *testing.T, data []byte, flags, codec uint8, left int8) {
		v, _, err := batch.Next(testutil.RepairBatches(data))
		if err != nil {
			return
		}
		rules := batchRules{
			Config: &layout.Config{
				SegmentBytes: 1 << 20, MaxMessageBytes: 1 << 16,
				TimestampBeforeMaxMs: math.MaxInt64, TimestampAfterMaxMs: 1000,
				CleanupCompact: flags&1 != 0, LogAppendTime: flags&2 != 0, MaxDecompressedBytes: int32(flags>>4) * 16,
				Encoding: batch.Compression(codec % 5).Encoding(),
			},
			FromClient: true,
			Budget:     &batch.Budget{LeftBytes: int(left) * 16, NoWait: flags&4 == 0},
		}
		var checked Checked
		if flags&8 != 0 {
			checked, err = recodeBatch(nil, v, &rules, nowMs)
		} else {
			checked, err = validateBatches(v, &rules, nowMs)
		}
		if err != nil {
			return
		}
		v = checked.Records
		testutil.Must(t, v.Validate())
		sum, err := v.Summarize(batch.Bounds{})
		testutil.Must(t, err)
		if v.IsControl() || v.RecordCount() != v.LastOffsetDelta()+1 || rules.CleanupCompact && sum.NullKeys {
			t.Fatalf("%x is accepted: %+v", []byte(v), sum)
		}
	})
}
