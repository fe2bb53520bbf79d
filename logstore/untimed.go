package logstore

import (
	"errors"
	"fmt"

	"kaas/codec/batch"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/segment"
)

// A batch header may lack a timestamp: its records have none, or an earlier release of kaas stored the
// header as the client sent it. Such a batch counts from the segment's last append (Segment.NewestMs).
// No index says whether an existing file has one, so until its headers are read it is assumed to. They
// are read only where it matters: the timestamps say that the segment is old, and the file is not.

// findUntimedForRetention reads the headers of the segments that retention.ms would otherwise keep for
// that assumption alone. The caller holds no lock.
func (p *Partition) findUntimedForRetention(nowMs int64) error {
	c := p.config.Load()
	if !c.CleanupDelete {
		return nil
	}
	return p.findUntimed(nowMs, c.RetentionMs)
}

func (p *Partition) findUntimed(nowMs, retentionMs int64) error {
	if retentionMs < 0 || p.failure.Load() != nil {
		return nil
	}
	for g := range p.held(0) {
		if old, err := p.olderThan(g, nowMs-retentionMs); err != nil || !old {
			return err
		}
	}
	return nil
}

// olderThan says whether all of the segment is older than a time, and reads its batch headers if that
// depends on them. The caller holds a reference and no lock.
func (p *Partition) olderThan(g *segment.Segment, ms int64) (bool, error) {
	p.mu.Lock()
	err := g.LoadMaxTimestamp()
	newest, largest, age, size := g.NewestMs(), g.MaxTimestampMs, g.Age, g.SizeBytes.Load()
	p.mu.Unlock()
	if err != nil || newest < ms || largest < 0 || largest >= ms || age.SomeUntimed {
		return err == nil && newest < ms, err
	}
	untimed, err := hasUntimedBatch(g, size)
	if err != nil {
		return false, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	g.Age.SomeUntimed = g.Age.SomeUntimed || untimed // appends have gone on meanwhile
	g.Age.AllTimed = !g.Age.SomeUntimed
	return g.NewestMs() < ms, nil
}

// hasUntimedBatch reads the batch headers in the first size bytes. Behind a damaged one there may be
// such a batch, too.
func hasUntimedBatch(g *segment.Segment, size int64) (untimed bool, err error) {
	f, err := g.OpenAgain()
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	sc := logfile.Scanner{File: f, Size: size, HeadersOnly: true}
	defer sc.Close()
	for {
		switch v, at, err := sc.Next(); {
		case errors.Is(err, logfile.ErrTorn):
			return true, nil
		case err != nil:
			return false, fmt.Errorf("%s at %d: %w", g.Path(layout.LogSuffix), at, err)
		case v == nil || isUntimed(v):
			return v != nil, nil
		}
	}
}

func isUntimed(v batch.View) bool { return v.MaxTimestamp() < 0 && v.RecordCount() > 0 }
