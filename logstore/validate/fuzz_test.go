package validate

import (
	"math"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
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
		rules := Rules{
			SegmentBytes: 1 << 20, MaxMessageBytes: 1 << 16, FromClient: true,
			TimestampBeforeMaxMs: math.MaxInt64, TimestampAfterMaxMs: 1000,
			Compacted: flags&1 != 0, LogAppendTime: flags&2 != 0, MaxRecordBytes: int32(flags>>4) * 16,
			Budget: &batch.Budget{LeftBytes: int(left) * 16, NoWait: flags&4 == 0},
		}
		if flags&8 != 0 {
			v, err = Recode(nil, v, &rules, batch.Compression(codec%5).Encoding(), nowMs)
		} else {
			_, err = Check(v, &rules, nowMs)
		}
		if err != nil {
			return
		}
		testutil.Must(t, v.Validate())
		sum, err := v.Summarize(batch.Bounds{})
		testutil.Must(t, err)
		if v.IsControl() || v.RecordCount() != v.LastOffsetDelta()+1 || rules.Compacted && sum.NullKeys {
			t.Fatalf("%x is accepted: %+v", []byte(v), sum)
		}
	})
}
