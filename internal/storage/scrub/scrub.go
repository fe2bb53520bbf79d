// Package scrub verifies the checksums of sealed segments in the background. It changes nothing.
//
// It keeps no file. The interval is divided into slots of wall-clock time, and a hash gives each
// segment one of them. So a restarted broker, or a partition's next holder, goes on where the clock
// is, and the reads are spread over the interval.
package scrub

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync/atomic"
	"time"

	"kaas/internal/base/crc32c"
	"kaas/internal/base/logscan"
	"kaas/internal/base/millis"
	"kaas/internal/base/vfs"
	"kaas/internal/storage/locallog"
	"kaas/logstore/cleaner"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/segment"
)

const (
	// slots is the number of parts into which the interval and the segments are divided.
	slots = 64
	// startDelay keeps the scrub away from the start, when consumers catch up.
	startDelay = 5 * time.Minute
)

var errGone = errors.New("the segment has left the log")

// Scrubber scrubs the logs of a store. Set the exported fields, and call Run once.
type Scrubber struct {
	Env  *locallog.Env
	Logs func() []*locallog.Log
	// Found is called for a log with a damaged segment.
	Found func(*locallog.Log)
	// ReadBytes and Passes are totals. DamagedSegments counts those that are still in use.
	ReadBytes, Passes, DamagedSegments *atomic.Int64

	throttle *cleaner.Throttle
	walker   logscan.Walker
	damaged  map[segmentID]bool
}

// segmentID identifies a segment's content. Its Segment value is replaced when it is idle, and
// compaction changes its size.
type segmentID struct {
	log                              *locallog.Log
	baseOffset, endOffset, sizeBytes int64
}

// Run verifies every sealed segment once per interval, until ctx ends.
func (s *Scrubber) Run(ctx context.Context, interval time.Duration, bytesPerSecond int64) {
	s.throttle = cleaner.NewThrottle(float64(bytesPerSecond))
	s.damaged = map[segmentID]bool{}
	slotMs := max(interval.Milliseconds()/slots, 1)
	slotLength := millis.Duration(slotMs)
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
		timer.Reset(min(millis.Duration((slot+1)*slotMs-s.Env.NowMs()), slotLength))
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
			g, next := all[i], all[i+1]
			key = fmt.Appendf(key[:0], "%s %d %d", l.Topic, l.Partition, g.BaseOffset)
			if crc32c.Sum(key)%slots == turn {
				s.scrubSegment(ctx, segmentID{l, g.BaseOffset, next.BaseOffset, g.SizeBytes.Load()})
			}
		}
	}
	maps.DeleteFunc(s.damaged, func(id segmentID, _ bool) bool { return id.find() == nil })
	s.DamagedSegments.Store(int64(len(s.damaged)))
}

// find returns nil if the segment was deleted or compacted, or its log was closed.
func (id segmentID) find() *segment.Segment {
	list := id.log.Segments()
	i := list.Find(id.baseOffset)
	if i < 0 || i+1 >= len(list.All) {
		return nil
	}
	g := list.All[i]
	if id != (segmentID{id.log, g.BaseOffset, list.All[i+1].BaseOffset, g.SizeBytes.Load()}) {
		return nil
	}
	return g
}

// open bypasses the page cache, which may hide what is on the disk and which consumers need.
func (s *Scrubber) open(id segmentID) (f vfs.File, name string, err error) {
	edit := id.log.BeginEditAnyway() // the file keeps its name meanwhile
	defer edit.End()
	g := id.find()
	if g == nil {
		return nil, "", errGone
	}
	name = g.Path(layout.LogSuffix)
	if f, err = s.Env.FS.OpenFile(name, vfs.ReadOnly|vfs.Direct); vfs.Refused(err) {
		f, err = s.Env.FS.OpenFile(name, vfs.ReadOnly)
	}
	return f, name, err
}

func (s *Scrubber) scrubSegment(ctx context.Context, id segmentID) {
	var damage *logscan.Damage
	f, name, err := s.open(id)
	if err == nil {
		damage, err = s.firstDamage(&reader{ctx, s, id, f})
		err = errors.Join(err, f.Close())
	}
	switch {
	case ctx.Err() != nil || id.find() == nil:
	case damage != nil:
		s.damaged[id] = true
		s.Found(id.log)
		s.DamagedSegments.Store(int64(len(s.damaged)))
		id.log.Logger().Error("the scrub found a damaged segment: "+recovery.RepairAdvice,
			"file", name, "position", damage.Position, "offset", damage.FromOffset, "reason", damage.Reason)
	case err != nil:
		s.Env.Logger.Warn("the scrub cannot read a segment", "file", name, "error", err)
	default:
		delete(s.damaged, id)
	}
}

func (s *Scrubber) firstDamage(r *reader) (first *logscan.Damage, err error) {
	note := func(d logscan.Damage) {
		if first == nil {
			first = &d
		}
	}
	source := logscan.Segment{
		File:       r,
		SizeBytes:  r.id.sizeBytes,
		BaseOffset: r.id.baseOffset,
		NextOffset: r.id.endOffset,
	}
	_, err = s.walker.Walk(source, func(b logscan.Batch) {
		if b.Corrected != "" {
			reason := "the batch's " + b.Corrected + " is wrong"
			note(logscan.Damage{Position: b.Position, FromOffset: b.Header.BaseOffset(), Reason: reason})
		}
	}, note)
	return first, err
}

// reader throttles reads. It ends them when the segment is deleted, so that its space is freed.
type reader struct {
	ctx      context.Context
	scrubber *Scrubber
	id       segmentID
	file     vfs.File
}

func (r *reader) ReadAt(p []byte, at int64) (int, error) {
	if err := r.scrubber.throttle.Wait(r.ctx, len(p)); err != nil {
		return 0, err
	}
	if r.id.find() == nil {
		return 0, errGone
	}
	n, err := r.file.ReadAt(p, at)
	r.scrubber.ReadBytes.Add(int64(n))
	return n, err
}
