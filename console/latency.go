package console

import (
	"math"
	"math/bits"
	"sync/atomic"
	"time"
)

// latencyBuckets has four buckets for each power of two of microseconds, up to about two minutes.
const latencyBuckets = 104

// Latency is a histogram of request times that counts only while a console is open. The zero value is ready for use.
type Latency struct {
	wanted atomic.Bool
	counts [latencyBuckets]atomic.Int64
}

// Observe may be called on an event loop.
func (l *Latency) Observe(took time.Duration) {
	if l.wanted.Load() {
		l.counts[bucketOf(took)].Add(1)
	}
}

func (l *Latency) read() (counts [latencyBuckets]int64) {
	for i := range counts {
		counts[i] = l.counts[i].Load()
	}
	return counts
}

func bucketOf(took time.Duration) int {
	micros := uint64(max(took.Microseconds(), 0))
	shift := max(bits.Len64(micros)-3, 0)
	return min(shift*4+int(micros>>shift), latencyBuckets-1)
}

// quantile returns the middle of the bucket in seconds, or NaN without observations.
func quantile(counts *[latencyBuckets]int64, q float64) float64 {
	var total, seen int64
	for _, n := range counts {
		total += n
	}
	for i, n := range counts {
		if seen += n; n > 0 && float64(seen) >= q*float64(total) {
			shift := max(i/4-1, 0)
			return math.Ldexp(float64(i-shift*4)+0.5, shift) / 1e6
		}
	}
	return math.NaN()
}
