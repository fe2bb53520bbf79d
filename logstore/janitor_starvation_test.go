package logstore

import (
	"strings"
	"sync/atomic"
	"testing"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// One partition rolls a new segment whenever the janitor writes out the last one.
func TestRetentionRunsBesideEndlessRolls(t *testing.T) {
	t.Parallel()
	const maxRolls = 200
	var busy, retained *Partition
	var rolls atomic.Int64
	starved := make(chan bool, 1)
	fillSegment := func(p *Partition) {
		r, err := p.AppendRecords(records(strings.Repeat("x", 120)), AppendOptions{})
		if err == nil && p == retained {
			err = awaitAppend(p, r)
		}
		if err != nil {
			t.Error(err)
		}
	}
	fsys := &vfs.Faulty{FS: memoryVolume(t), Before: func(op vfs.Op) error {
		if op.Kind != vfs.OpCreate || !strings.Contains(op.Name, "/busy-0/") || !strings.Contains(op.Name, layout.SumsSuffix) || rolls.Load() < 0 {
			return nil
		}
		n := rolls.Add(1)
		if n <= 2 {
			fillSegment(retained)
		}
		if retained.LogStartOffset() > 0 || n == maxRolls {
			rolls.Store(-1)
			starved <- n == maxRolls
			return nil
		}
		fillSegment(busy)
		return nil
	}}
	h := start(t, func(o *Options) {
		o.FS, o.Dirs, o.InitialDelayMs, o.RetentionCheckIntervalMs = fsys, []string{"/data"}, 1, 1
	})
	busy = h.partition("busy", func(c *Config) { c.SegmentBytes, c.RetentionMs = 200, -1 })
	retained = h.partition("retained", func(c *Config) { c.SegmentBytes, c.RetentionMs, c.RetentionBytes = 200, -1, 1 })
	fillSegment(busy)
	fillSegment(busy)
	if <-starved {
		t.Errorf("retention did not run during %d rolls of another partition", maxRolls)
	}
}
