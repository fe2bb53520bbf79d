package logstore

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"time"

	"kaas/internal/base/crc32c"
	"kaas/internal/base/logscan"
	"kaas/internal/base/millis"
	"kaas/internal/base/vfs"
	"kaas/logstore/cleaner"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/segment"
)

const (
	// scrubSlots is the number of parts into which the scrub divides its interval and the segments.
	scrubSlots = 64
	// scrubStartDelay keeps the scrub away from the start, when consumers catch up.
	scrubStartDelay = 5 * time.Minute
)

// scrubber verifies closed segments in the background.
//
// It keeps no file. The interval is divided into slots of wall-clock time, and a hash gives each
// segment one of them. So a restarted broker, or a partition's next holder, goes on where the clock
// is, and the reads are spread over the interval.
type scrubber struct {
	store    *Store
	throttle *cleaner.Throttle
	walker   logscan.Walker
	damaged  map[scrubbed]bool
}

// scrubbed identifies a segment. Its Segment value is replaced when it is idle, and compaction changes its size.
type scrubbed struct {
	partition                        *Partition
	baseOffset, endOffset, sizeBytes int64
}

var errNotScrubbed = errors.New("the segment has left the log")

// Scrub verifies every closed segment once per interval, reading at most bytesPerSecond, until ctx
// ends. It returns at once if either is 0 or the store is in memory. Damage is logged and counted
// in Counters, and nothing is changed. ScrubFoundDamage tells the partitions that have some.
func (s *Store) Scrub(ctx context.Context, interval time.Duration, bytesPerSecond int64) {
	if interval <= 0 || bytesPerSecond <= 0 || s.options.InMemory {
		return
	}
	c := &scrubber{store: s, throttle: cleaner.NewThrottle(float64(bytesPerSecond)), damaged: map[scrubbed]bool{}}
	slotMs := max(interval.Milliseconds()/scrubSlots, 1)
	slotLength := millis.Duration(slotMs)
	timer := time.NewTimer(min(slotLength, scrubStartDelay))
	defer timer.Stop()
	for slot, done := s.nowMs()/slotMs, 1; ; slot, done = slot+1, done+1 {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		c.scrubSlot(ctx, slot)
		if done%scrubSlots == 0 && ctx.Err() == nil {
			s.counters.ScrubPasses.Add(1)
		}
		// A scrub that is late, or whose clock was set, skips only whole intervals.
		slot += (s.nowMs()/slotMs - slot) / scrubSlots * scrubSlots
		timer.Reset(min(millis.Duration((slot+1)*slotMs-s.nowMs()), slotLength))
	}
}

func (c *scrubber) scrubSlot(ctx context.Context, slot int64) {
	// The turns shift with each interval, or a broker that is always down at one time of the week would always miss the same segments.
	turn := uint32((slot + slot/scrubSlots) % scrubSlots)
	var key []byte
	for _, p := range c.store.All() {
		all := p.segments.Load().All
		for i := 0; i+1 < len(all) && ctx.Err() == nil; i++ {
			key = fmt.Appendf(key[:0], "%s %d %d", p.topic, p.id, all[i].BaseOffset)
			if crc32c.Sum(key)%scrubSlots == turn {
				c.scrubSegment(ctx, scrubbed{p, all[i].BaseOffset, all[i+1].BaseOffset, all[i].SizeBytes.Load()})
			}
		}
	}
	maps.DeleteFunc(c.damaged, func(id scrubbed, _ bool) bool { return id.find() == nil })
	c.store.counters.ScrubDamagedSegments.Store(int64(len(c.damaged)))
}

// find returns nil if the segment was deleted or replaced, or its partition was closed.
func (id scrubbed) find() *segment.Segment {
	list := id.partition.segments.Load()
	i := list.Find(id.baseOffset)
	if i < 0 || i+1 >= len(list.All) {
		return nil
	}
	if g := list.All[i]; g.BaseOffset == id.baseOffset && g.SizeBytes.Load() == id.sizeBytes && list.All[i+1].BaseOffset == id.endOffset {
		return g
	}
	return nil
}

// open bypasses the page cache, which may hide what is on the disk and which consumers need.
func (c *scrubber) open(id scrubbed) (f vfs.File, name string, err error) {
	id.partition.headMu.Lock() // compaction and moves rename files under it
	defer id.partition.headMu.Unlock()
	g := id.find()
	if g == nil {
		return nil, "", errNotScrubbed
	}
	name = g.Path(layout.LogSuffix)
	if f, err = c.store.fs.OpenFile(name, vfs.ReadOnly|vfs.Direct); vfs.Refused(err) {
		f, err = c.store.fs.OpenFile(name, vfs.ReadOnly)
	}
	return f, name, err
}

func (c *scrubber) scrubSegment(ctx context.Context, id scrubbed) {
	var first *logscan.Damage
	note := func(d logscan.Damage) {
		if first == nil {
			first = &d
		}
	}
	f, name, err := c.open(id)
	if err == nil {
		source := logscan.Segment{File: &scrubReader{ctx, c, id, f}, SizeBytes: id.sizeBytes, BaseOffset: id.baseOffset, NextOffset: id.endOffset}
		_, err = c.walker.Walk(source, func(b logscan.Batch) {
			if b.Corrected != "" {
				note(logscan.Damage{Position: b.Position, FromOffset: b.Header.BaseOffset(), Reason: "the batch's " + b.Corrected + " is wrong"})
			}
		}, note)
		err = errors.Join(err, f.Close())
	}
	switch {
	case ctx.Err() != nil || id.find() == nil:
	case first != nil:
		c.damaged[id] = true
		id.partition.scrubFoundDamage.Store(true)
		c.store.counters.ScrubDamagedSegments.Store(int64(len(c.damaged)))
		c.store.logger.Error("the scrub found a damaged segment: "+recovery.RepairAdvice,
			"topic", id.partition.topic, "partition", id.partition.id, "file", name, "position", first.Position, "offset", first.FromOffset, "reason", first.Reason)
	case err != nil:
		c.store.logger.Warn("the scrub cannot read a segment", "file", name, "error", err)
	default:
		delete(c.damaged, id)
	}
}

// ScrubFoundDamage reports whether the scrub has found a damaged segment since the log was opened.
func (p *Partition) ScrubFoundDamage() bool { return p.scrubFoundDamage.Load() }

// scrubReader throttles reads. It ends them when the segment is deleted, so that its space is freed.
type scrubReader struct {
	ctx      context.Context
	scrubber *scrubber
	id       scrubbed
	file     vfs.File
}

func (r *scrubReader) ReadAt(p []byte, at int64) (int, error) {
	if err := r.scrubber.throttle.Wait(r.ctx, len(p)); err != nil {
		return 0, err
	}
	if r.id.find() == nil {
		return 0, errNotScrubbed
	}
	n, err := r.file.ReadAt(p, at)
	r.scrubber.store.counters.ScrubReadBytes.Add(int64(n))
	return n, err
}
