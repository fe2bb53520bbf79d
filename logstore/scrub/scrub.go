// Package scrub verifies the checksums of sealed segments in the background, and of any segment in
// which another reader has met a bad batch. It changes no segment. The damaged ranges go to the
// segment, whose reads then refuse them, and to the partition's file kaas-damage.
//
// The background scrub stores no progress. The interval is divided into slots of wall-clock time, and
// a hash gives each segment one of them. So a restarted broker, or a partition's next holder, goes on
// where the clock is, and the reads are spread over the interval.
package scrub

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"kaas/internal/clock"
	"kaas/internal/crc32c"
	"kaas/logstore/partition"
)

const (
	// slots is the number of parts into which the interval and the segments are divided.
	slots = 64
	// startDelay keeps the scrub away from the start, when consumers catch up.
	startDelay = 5 * time.Minute
)

// Scrubber scrubs the logs of a store. Set the exported fields, and call Run once.
type Scrubber struct {
	Env  *partition.Env
	Logs func() []*partition.Log
	// Found is called for a log with a damaged segment.
	Found func(*partition.Log)
	// ReadBytes and Passes are totals.
	ReadBytes, Passes *atomic.Int64

	verifier verifier
}

// Run verifies every sealed segment once per interval, until ctx ends.
func (s *Scrubber) Run(ctx context.Context, interval time.Duration, bytesPerSecond int64) {
	s.verifier.throttle = clock.NewThrottle(float64(bytesPerSecond))
	s.verifier.onRead = func(bytes int) { s.ReadBytes.Add(int64(bytes)) }
	slotMs := max(interval.Milliseconds()/slots, 1)
	slotLength := clock.FromMillis(slotMs)
	timer := time.NewTimer(min(slotLength, startDelay))
	defer timer.Stop()
	for slot, done := s.Env.NowMs()/slotMs, 1; ; slot, done = slot+1, done+1 {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		s.scrubSlot(ctx, slot)
		if done%slots == 0 && ctx.Err() == nil {
			s.Passes.Add(1)
		}
		// A scrub that is late, or whose clock was set, skips only whole intervals.
		slot += (s.Env.NowMs()/slotMs - slot) / slots * slots
		timer.Reset(min(clock.FromMillis((slot+1)*slotMs-s.Env.NowMs()), slotLength))
	}
}

func (s *Scrubber) scrubSlot(ctx context.Context, slot int64) {
	// The turns shift with each interval, or a broker that is always down at one time of the week
	// would always miss the same segments.
	turn := uint32((slot + slot/slots) % slots)
	var key []byte
	for _, l := range s.Logs() {
		all := l.Segments().All
		for i := 0; i+1 < len(all) && ctx.Err() == nil; i++ {
			base := all[i].BaseOffset
			key = fmt.Appendf(key[:0], "%s %d %d", l.Topic, l.ID, base)
			if crc32c.Sum(key)%slots == turn && s.verifier.verify(ctx, l, base) {
				s.Found(l)
			}
		}
	}
}
