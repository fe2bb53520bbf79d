package clouddisk

import (
	"math"
	"strings"
	"testing"
	"time"
)

func TestQueueChargesBytesOperationsAndLatency(t *testing.T) {
	t.Parallel()
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		operationsPerSecond float64
		count, bytes        int
		want                time.Duration
	}{
		"latency":           {1000, 1, 4096, 2 * ms},
		"latencies overlap": {1000, 10, 4096, 11 * ms},
		"bandwidth":         {1000, 10, 1e6, 100 * ms},
		"large operations":  {100, 1, operationBytes + 1, 20 * ms},
	} {
		d := &device{config: Config{MegabytesPerSecond: 100, OperationsPerSecond: c.operationsPerSecond, Latency: 2 * ms}}
		for _, now := range []time.Time{time.Unix(1, 0), time.Unix(100, 0)} { // a pause earns no credit
			var done time.Time
			for range c.count {
				done = d.enqueue(now, c.bytes)
			}
			if got := done.Sub(now); got != c.want {
				t.Errorf("%s: done after %v, want %v", name, got, c.want)
			}
		}
	}
}

func TestBadFiguresAreRefused(t *testing.T) {
	t.Parallel()
	for want, spoil := range map[string]func(*Config){
		"ext4 or xfs": func(c *Config) { c.FileSystem = "zfs" },
		"size":        func(c *Config) { c.Megabytes = 1 },
		"bandwidth":   func(c *Config) { c.MegabytesPerSecond = math.NaN() },
		"operations":  func(c *Config) { c.OperationsPerSecond = 0 },
		"latency":     func(c *Config) { c.Latency = -1 },
	} {
		c := Baseline()
		spoil(&c)
		if _, err := New(c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
