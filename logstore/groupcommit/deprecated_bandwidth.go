package groupcommit

import (
	"math"
	"time"
)

const (
	// commitSyncCost is what one more sync of a file is taken to cost. A log also syncs its own files if its mean
	// commit takes longer than that to write, and is larger than commitDirectMinBytes.
	commitSyncCost       = 400 * time.Microsecond
	commitDirectMinBytes = 24 << 10

	commitRateBlockBytes  = 512 << 10
	commitRateSampleBytes = 8 << 20
	commitRateMs          = 10_000
)

// Bandwidth estimates a volume's durable write rate from the blocks of its journal, and from that
// which commits are too large to be written twice. It has no lock: its owner's lock guards it.
//
// Deprecated: the store no longer uses it; its commit pipeline decides this.
type Bandwidth struct {
	bytes int64 // of the sample that is being collected
	took  time.Duration

	limitBytes int64
	expiresMs  int64
}

// Wrote notes a durable write. Small ones are ignored, because their time is mostly latency.
func (b *Bandwidth) Wrote(bytes int64, took time.Duration, nowMs int64) {
	if bytes < commitRateBlockBytes {
		return
	}
	b.bytes, b.took = b.bytes+bytes, b.took+took
	if b.bytes < commitRateSampleBytes {
		return
	}
	limitBytes := b.bytes * int64(commitSyncCost) / int64(max(b.took, 1))
	*b = Bandwidth{limitBytes: max(limitBytes, commitDirectMinBytes), expiresMs: nowMs + commitRateMs}
}

// LimitBytes is the size of a commit whose second write takes as long as a sync of its file.
// The estimate expires, because logs that avoid the journal provide no new samples.
func (b *Bandwidth) LimitBytes(nowMs int64) int64 {
	if nowMs >= b.expiresMs {
		return math.MaxInt64
	}
	return b.limitBytes
}
