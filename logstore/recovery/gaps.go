package recovery

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"kaas/codec/offsetgap"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
)

// A log that has lost its end does not know which offsets it had given out. So that none of them
// names a second record, it goes on behind a gap:
//
//  1. Whoever finds or causes the loss calls NoteGap.
//  2. The next recovery places the gap, from the log end past what can have been lost, and raises
//     the leader epoch. The log end stays, so an idle partition shows no lag.
//  3. A consumer that shows a higher offset meanwhile widens the gap.
//  4. The first append of records begins a segment at the end of the gap.
//
// docs/dev/formats/gaps.md has the format.

// GapsName is the file of a partition that has gaps.
const GapsName = "kaas-gaps"

// Gaps is the content of kaas-gaps. Its methods do not change it.
type Gaps struct {
	// Due says that a gap has yet to be placed.
	Due bool
	// OnlyUnsynced says of that gap that the log has lost only records that were never synced.
	OnlyUnsynced bool
	// LeaderEpoch is the least epoch of the log.
	LeaderEpoch int32
	// Ranges ascend, and are the offsets that need not be in any segment. Only transaction markers
	// and a batch without records can be at the start of one.
	Ranges []Range
}

// Placed returns the gaps with one that begins at the log end and exceeds the loss. The lost records
// began at the end of a gap that the log has not passed, if there is one.
func (g Gaps) Placed(log KeptLog, nowMs int64) (Gaps, error) {
	size, err := log.gapOffsets(g, nowMs)
	if err != nil {
		return g, err
	}
	g.Due, g.OnlyUnsynced = false, false
	return g.With(log.LogStart, log.EndOffset, max(log.EndOffset, g.ResumeAt())+size), nil
}

// With returns the gaps with one from the log end to an offset. It replaces a gap that the log has
// not passed, and leaves out those that no consumer can be in any more.
func (g Gaps) With(logStart, logEnd, to int64) Gaps {
	added := Range{From: logEnd, To: to}
	var kept []Range
	for _, r := range g.Ranges {
		if r.To > logEnd {
			added.From = min(added.From, r.From)
		} else if r.To >= logStart {
			kept = append(kept, r)
		}
	}
	g.Ranges = append(kept, added)
	return g
}

// Including returns the gaps with offsets in the middle of the log that no segment has.
func (g Gaps) Including(from, to int64) Gaps {
	at, _ := slices.BinarySearchFunc(g.Ranges, from, func(r Range, from int64) int {
		return cmp.Compare(r.From, from)
	})
	g.Ranges = slices.Insert(slices.Clone(g.Ranges), at, Range{From: from, To: to})
	return g
}

// ResumeAt is the end of the last gap, or 0. No new record gets a lower offset.
func (g Gaps) ResumeAt() int64 {
	if n := len(g.Ranges); n > 0 {
		return g.Ranges[n-1].To
	}
	return 0
}

// Past returns the first offset from this one on that is in no gap.
func (g Gaps) Past(offset int64) int64 {
	for _, r := range g.Ranges {
		if r.From <= offset && offset < r.To {
			offset = r.To
		}
	}
	return offset
}

// Before returns the offset that the segments before next must reach. That is next itself, unless
// a gap ends there.
func (g Gaps) Before(next int64) int64 {
	for _, r := range g.Ranges {
		if r.From < next && next <= r.To {
			return r.From
		}
	}
	return next
}

// Outside returns the parts of the offsets [from, to) that are in no gap.
func (g Gaps) Outside(from, to int64) (parts []Range) {
	for _, r := range g.Ranges {
		if end := min(r.From, to); from < end {
			parts = append(parts, Range{From: from, To: end})
		}
		from = max(from, r.To)
	}
	if from < to {
		parts = append(parts, Range{From: from, To: to})
	}
	return parts
}

// List returns the ranges.
func (g Gaps) List() (list offsetgap.List) {
	for _, r := range g.Ranges {
		list = append(list, offsetgap.Range{From: r.From, To: r.To})
	}
	return list
}

// Encode returns the contents of the file.
func (g Gaps) Encode() []byte {
	numbers := []int64{0, int64(g.LeaderEpoch)}
	switch {
	case g.Due && g.OnlyUnsynced:
		numbers[0] = 2
	case g.Due:
		numbers[0] = 1
	}
	for _, r := range g.Ranges {
		numbers = append(numbers, r.From, r.To)
	}
	return encodeNumbers(numbers...)
}

// DecodeGaps reads what Encode has returned. A damaged file may have announced a gap, so one is due.
func DecodeGaps(content []byte) (Gaps, error) {
	n, err := decodeNumbers(GapsName, content, 2)
	if err != nil {
		return Gaps{Due: true}, err
	}
	g := Gaps{Due: n[0] != 0, OnlyUnsynced: n[0] == 2, LeaderEpoch: int32(n[1])}
	for rest := n[2:]; len(rest) >= 2; rest = rest[2:] {
		g.Ranges = append(g.Ranges, Range{From: rest[0], To: rest[1]})
	}
	return g, nil
}

// ReadGaps is DecodeGaps for the file of a partition's directory. Without one there are no gaps.
func ReadGaps(fsys vfs.FS, dir string) (Gaps, error) {
	content, err := vfs.ReadFile(fsys, filepath.Join(dir, GapsName), limits.StoreFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return Gaps{}, nil
	}
	if err != nil {
		return Gaps{}, err
	}
	return DecodeGaps(content)
}

// Write durably replaces the file of a partition's directory.
func (g Gaps) Write(fsys vfs.FS, dir string) error {
	if err := vfs.WriteFileAtomic(fsys, filepath.Join(dir, GapsName), dir, g.Encode()); err != nil {
		return fmt.Errorf("cannot write %s, which keeps lost offsets from being used again: %w",
			GapsName, err)
	}
	return nil
}

// NoteGap durably makes the next recovery of a partition's directory place a gap. Call it before
// the evidence of the loss is gone.
//
// The coordinators' logs get none, because no client keeps a position in them.
func NoteGap(fsys vfs.FS, dir, topic string) error { return noteDue(fsys, dir, topic, false) }

// NoteUnsyncedGap is NoteGap for a log that has lost only records that were never synced. That
// bounds the gap, however long the log was idle or the broker away.
func NoteUnsyncedGap(fsys vfs.FS, dir, topic string) error { return noteDue(fsys, dir, topic, true) }

func noteDue(fsys vfs.FS, dir, topic string, onlyUnsynced bool) error {
	if slices.Contains(coordinatorTopics, topic) {
		return nil
	}
	g, err := ReadGaps(fsys, dir)
	if err != nil && !errors.Is(err, checkpoint.ErrDamaged) {
		return err
	}
	g.OnlyUnsynced = onlyUnsynced && (g.OnlyUnsynced || !g.Due)
	g.Due = true
	return g.Write(fsys, dir)
}

// StartGapAbove makes the gap that is due in an empty log count its size from an offset.
func StartGapAbove(fsys vfs.FS, dir string, offset int64) error {
	g, err := ReadGaps(fsys, dir)
	if err != nil || !g.Due {
		return err
	}
	return g.With(0, 0, offset).Write(fsys, dir)
}

var coordinatorTopics = []string{"__consumer_offsets", "__transaction_state", "__share_group_state"}

// firstClockEpoch is the leader epoch of March 2022. Only checkpoint.SkippedEpoch gets that high.
const firstClockEpoch = 1 << 26

// firstClockOffset is the lowest end of a gap that v0.7.0 has placed.
const firstClockOffset = 1 << 48

// placeGap places a gap that is due, once the log's end and its epochs are known. A copy of another
// cluster's partition gives out no offsets, so its gap waits for the promotion.
func (l *draft) placeGap(nowMs int64) error {
	if l.lacksGap() {
		if err := l.dir.noteGap(); err != nil {
			return err
		}
	}
	gaps := l.dir.plan.Gaps
	l.Gaps = gaps
	if l.Mirror.Following() {
		return nil
	}
	resumeAt := gaps.ResumeAt()
	if gaps.Due || l.EndOffset < gaps.Before(resumeAt) {
		known := max(l.Epochs.Latest(), gaps.LeaderEpoch, 0)
		if l.Mirror != nil {
			known = max(known, l.Mirror.ServingEpoch)
		}
		kept := KeptLog{
			FS: l.dir.fs, Dir: l.dir.path, Segments: l.Segments, LogStart: l.LogStart, EndOffset: l.EndOffset,
		}
		gaps, err := gaps.Placed(kept, nowMs)
		if err != nil {
			return err
		}
		gaps.LeaderEpoch = checkpoint.SkippedEpoch(known, time.UnixMilli(nowMs))
		if err := gaps.Write(l.dir.fs, l.dir.path); err != nil {
			return err
		}
		l.dir.logger.Debug("new records will follow a gap", "dir", l.dir.path,
			"endOffset", l.EndOffset, "nextOffset", gaps.ResumeAt(), "leaderEpoch", gaps.LeaderEpoch)
		l.Gaps = gaps
	}
	if l.Gaps.LeaderEpoch > 0 {
		l.Epochs.Assign(l.Gaps.LeaderEpoch, l.EndOffset)
	}
	return nil
}

// lacksGap reports whether the leader epochs show a loss that kaas-gaps does not: the epoch was
// raised by the clock, and no batch has been written since. A promotion raises it too, with or
// without a gap, so the epochs of a mirrored partition show nothing.
func (l *draft) lacksGap() bool {
	gaps, latest := l.dir.plan.Gaps, l.Epochs.Latest()
	if gaps.Due || gaps.LeaderEpoch > 0 || l.Mirror != nil || latest < firstClockEpoch {
		return false
	}
	before := int32(firstClockEpoch - 1)
	// Without the file, an earlier gap shows as a loss or by its size. The batches behind it have
	// its epoch.
	if l.dir.stats.Losses > 0 || l.EndOffset >= firstClockOffset {
		before = latest - 1
	}
	_, raisedAt := l.Epochs.EndOffset(before, l.EndOffset)
	return raisedAt == l.EndOffset
}

func (d *directory) noteGap() (err error) {
	if err := NoteGap(d.fs, d.path, d.plan.Key.Topic); err != nil {
		return err
	}
	d.plan.Gaps, err = ReadGaps(d.fs, d.path)
	return err
}
