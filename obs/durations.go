package obs

import (
	"bytes"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"kaas/internal/perloop"
)

// Durations is a Histogram for what happens at each request. It has no lock, and each event loop
// counts in memory of its own. A scrape adds the loops up.
type Durations struct {
	series string
	loops  [perloop.Copies]atomic.Pointer[loopDurations] // made at first use; most APIs are rare
}

type loopDurations struct {
	buckets [len(secondsBounds) + 1]atomic.Int64 // the last one has no upper bound
	micros  atomic.Int64
	bytes   atomic.Int64
	_       [88]byte // to 256 bytes, which the allocator aligns to cache lines
}

var durationBounds = func() (bounds [len(secondsBounds)]time.Duration) {
	for i, seconds := range secondsBounds {
		bounds[i] = time.Duration(seconds * float64(time.Second)).Round(time.Microsecond)
	}
	return bounds
}()

// Durations makes the histogram of this name, which must be new.
func (r *Registry) Durations(name string) *Durations {
	mustKnow(name, KindHistogram)
	d := &Durations{series: name}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.durations = append(r.durations, d)
	return d
}

// Observe counts an operation of an event loop that has handled so many bytes. Any goroutine may
// call it.
func (d *Durations) Observe(loop int, took time.Duration, bytes int) {
	slot := &d.loops[uint(loop)%perloop.Copies]
	counts := slot.Load()
	if counts == nil {
		slot.CompareAndSwap(nil, new(loopDurations))
		counts = slot.Load()
	}
	bucket := 0
	for bucket < len(durationBounds) && took > durationBounds[bucket] {
		bucket++
	}
	counts.buckets[bucket].Add(1)
	counts.micros.Add(max(took+time.Microsecond/2, 0).Microseconds())
	counts.bytes.Add(int64(bytes))
}

// Totals returns the number of operations and the sum of their bytes.
func (d *Durations) Totals() (operations, bytes int64) {
	buckets, _, bytes := d.sum()
	for _, count := range buckets {
		operations += count
	}
	return operations, bytes
}

func (d *Durations) sum() (buckets [len(secondsBounds) + 1]int64, micros, bytes int64) {
	for i := range d.loops {
		counts := d.loops[i].Load()
		if counts == nil {
			continue
		}
		for bucket := range buckets {
			buckets[bucket] += counts.buckets[bucket].Load()
		}
		micros += counts.micros.Load()
		bytes += counts.bytes.Load()
	}
	return buckets, micros, bytes
}

// write writes the samples in the form that a Histogram has.
func (d *Durations) write(out *bytes.Buffer) {
	family, labels, labelled := strings.Cut(d.series, "{")
	beforeBound := ""
	if labelled {
		beforeBound = strings.TrimSuffix(labels, "}") + ","
		labels = "{" + labels
	}
	buckets, micros, _ := d.sum()
	total := int64(0)
	for i, count := range buckets {
		bound := "+Inf"
		if i < len(secondsBounds) {
			bound = strconv.FormatFloat(secondsBounds[i], 'g', -1, 64)
		}
		total += count
		fmt.Fprintf(out, "%s_bucket{%sle=%q} %d\n", family, beforeBound, bound, total)
	}
	fmt.Fprintf(out, "%s_sum%s %g\n", family, labels, float64(micros)/1e6)
	fmt.Fprintf(out, "%s_count%s %d\n", family, labels, total)
}
