package partition

import (
	"errors"
	"fmt"

	"kaas/logstore/layout"
	"kaas/logstore/logfile"
	"kaas/logstore/segment"
)

// A batch header may lack a timestamp: its records have none, or an earlier release of kaas stored
// the header as the client sent it. Such an untimed batch counts from the segment's last append
// (Segment.NewestMs). No index says whether a file has one, so that is assumed until its headers are
// read. They are read only where it matters: the timestamps say that the segment is old, and its
// last append does not.

// ResolveAges reads the headers of the segments that a retention time would otherwise keep for
// that assumption alone. Call it before retention.Rules decide, and outside an edit.
func (r Reader) ResolveAges(nowMs, retentionMs int64) error {
	if retentionMs < 0 || r.log.Err() != nil {
		return nil
	}
	for g := range r.Segments(0) {
		if old, err := r.olderThan(g, nowMs-retentionMs); err != nil || !old {
			return err
		}
	}
	return nil
}

// Times returns the time of a sealed segment's first batch, and its newest time as exactly as a
// comparison with compareMs needs it. The caller holds a reference.
func (r Reader) Times(g *segment.Segment, compareMs int64) (firstMs, newestMs int64, err error) {
	if err := g.Index.Load(); err != nil { // before the append lock is taken
		return 0, 0, err
	}
	if _, err := r.olderThan(g, compareMs); err != nil {
		return 0, 0, err
	}
	firstMs, err = g.FirstTimestampMs()
	if err != nil {
		return 0, 0, err
	}
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	if firstMs < 0 {
		return g.Age.AppendedMs, g.NewestMs(), nil
	}
	return firstMs, g.NewestMs(), nil
}

// LastAppendMs returns when a segment was last appended to.
func (r Reader) LastAppendMs(g *segment.Segment) int64 {
	r.log.mu.Lock()
	defer r.log.mu.Unlock()
	return g.Age.AppendedMs
}

// olderThan reports whether all of a segment is older than a time, and reads its batch headers if
// that depends on them. The caller holds a reference.
func (r Reader) olderThan(g *segment.Segment, ms int64) (bool, error) {
	l := r.log
	l.mu.Lock()
	err := g.LoadMaxTimestamp()
	newest, largest, age, size := g.NewestMs(), g.MaxTimestampMs, g.Age, g.SizeBytes.Load()
	l.mu.Unlock()
	if err != nil {
		return false, err
	}
	if newest < ms || largest < 0 || largest >= ms || age.SomeUntimed {
		return newest < ms, nil
	}
	untimed, err := hasUntimedBatch(g, size)
	if err != nil {
		return false, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	g.Age.SomeUntimed = g.Age.SomeUntimed || untimed // appends have gone on meanwhile
	g.Age.AllTimed = !g.Age.SomeUntimed
	return g.NewestMs() < ms, nil
}

// hasUntimedBatch reads the batch headers in the first size bytes. It is true after a damaged one,
// behind which there may be such a batch.
func hasUntimedBatch(g *segment.Segment, size int64) (untimed bool, err error) {
	f, err := g.OpenAgain()
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	scanner := logfile.Scanner{File: f, Size: size, HeadersOnly: true}
	defer scanner.Close()
	for {
		switch v, at, err := scanner.Next(); {
		case errors.Is(err, logfile.ErrTorn):
			return true, nil
		case err != nil:
			return false, fmt.Errorf("%s at %d: %w", g.Path(layout.LogSuffix), at, err)
		case v == nil || segment.IsUntimed(v):
			return v != nil, nil
		}
	}
}
