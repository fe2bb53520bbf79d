package batch

import (
	"sync/atomic"

	"github.com/klauspost/compress/zstd"
)

const (
	// zstdTrialBatches is how many batches follow one trial. Trials add about 1 % to the CPU time.
	zstdTrialBatches = 64
	// zstdFirstTrial spares the logs that get only a few batches.
	zstdFirstTrial   = 4
	zstdFastestLevel = 1
)

// ZstdChoice picks the encoder for the batches of one log at the zstd levels 3 to 5.
//
// The library's fastest encoder needs two thirds of the CPU time of the one for these levels. Its
// output is about 5 % larger for prose, but as much smaller for records with many ids and numbers,
// where short matches cost more than they save. So some batches are compressed with both, and the
// fastest is used only while it has given the smaller result. The zero value is ready, and any
// goroutine may use it.
type ZstdChoice struct {
	batches atomic.Uint32
	// savedBytes is what the fastest encoder has saved in the trials, of which older ones count less.
	savedBytes atomic.Int64
}

// compress is the function of that name with the chosen encoder. A nil c uses the one of the level.
func (c *ZstdChoice) compress(dst, src []byte, e Encoding) ([]byte, error) {
	if c == nil || e.Codec != Zstd || zstdLevel(e.Level) != zstd.SpeedDefault {
		return compress(dst, src, e)
	}
	fastest := Encoding{Zstd, zstdFastestLevel}
	if c.batches.Add(1)%zstdTrialBatches != zstdFirstTrial {
		if c.savedBytes.Load() > 0 {
			e = fastest
		}
		return compress(dst, src, e)
	}
	trial, err := compress(dst, src, fastest)
	if err != nil {
		return nil, err
	}
	out, err := compress(trial[:len(dst)], src, e)
	if err != nil {
		return nil, err
	}
	// Concurrent trials may overwrite each other's result, which only loses a sample.
	c.savedBytes.Store(c.savedBytes.Load()/2 + int64(len(out)-len(trial)))
	return out, nil
}
