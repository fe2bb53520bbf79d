package logstore

import (
	"math"
	"testing"
)

func TestJitterStaysBelowSegmentMs(t *testing.T) {
	t.Parallel()
	p := start(t, inMemory(t)).partition("t", func(c *Config) { c.SegmentJitterMs = math.MaxInt64 })
	for range 5 {
		put(t, p, keyed(0, 1000, "k=v"))
	}
	if n := localSegments(p); n != 1 {
		t.Errorf("%d segments for batches of one time", n)
	}
}
