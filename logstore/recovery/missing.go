package recovery

import (
	"bytes"
	"errors"
	"slices"

	"kaas/codec/batch"
	"kaas/internal/base/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// gap is a range of offsets that no segment holds.
type gap struct {
	from, to int64
	before   *Segment
}

// fillGaps reports the offsets that the log has lost and puts a placeholder segment in their place.
// filled says that files have changed.
func (t *Task) fillGaps() (filled bool, err error) {
	if err := t.checkFirstSegment(); err != nil {
		return false, err
	}
	all := t.log.Segments
	var gaps []gap
	missing := func(from, to int64, before *Segment) {
		for _, r := range t.plan.Gaps.Outside(from, to) {
			gaps = append(gaps, gap{r.From, r.To, before})
		}
	}
	for i, g := range all[:len(all)-1] {
		next := all[i+1].BaseOffset
		if t.plan.MayEndEarly(g.BaseOffset, next) {
			continue
		}
		missing(t.sealedEnd(g, t.plan.Gaps.Before(next)), next, g)
	}
	for _, h := range gaps {
		if err := t.refuseLoss(h.from, h.to); err != nil {
			return false, err
		}
	}
	floor := t.plan.Acknowledged
	if !t.knownUnacknowledged(t.log.EndOffset) {
		floor = t.plan.EndFloor()
	}
	if t.log.EndOffset < t.plan.Acknowledged && floor > t.log.EndOffset {
		if err := t.noteUnknownEnd(); err != nil {
			return false, err
		}
	}
	if floor > t.log.EndOffset {
		// The name of the new active segment keeps the log end, whatever happens to the rest.
		if err := vfs.WriteFileAtomic(t.FS, layout.SegmentFile(t.Dir, floor, layout.LogSuffix), t.Dir, nil); err != nil {
			return false, err
		}
		missing(t.log.EndOffset, floor, t.log.Active())
	} else if err := t.checkLastSegment(); err != nil {
		return false, err
	}
	for _, h := range gaps {
		if err := t.StopCopy(h.from, h.to); err != nil {
			return false, err
		}
		if err := checkpoint.NoteLost(t.FS, t.Dir, h.from, h.to); err != nil {
			return false, err
		}
		if h.from < t.plan.Acknowledged {
			if err := t.noteLost(h.from, h.to); err != nil {
				return false, err
			}
		}
		if err := t.keepJournaled(h); err != nil {
			return false, err
		}
		if err := t.writePlaceholder(h); err != nil {
			return false, err
		}
		t.Gaps++
		t.Logger.Error("records are missing from the log: consumers skip their offsets, which are not used again",
			"dir", t.Dir, "firstOffset", h.from, "lastOffset", h.to-1, "remedy", RepairAdvice)
	}
	return len(gaps) > 0 || floor > t.log.EndOffset, nil
}

func (t *Task) noteLost(from, to int64) error {
	if t.Lost == nil {
		return nil
	}
	return t.Lost(t.plan.TopicID, from, to)
}

// checkFirstSegment reports segments that are missing at the start of the log.
func (t *Task) checkFirstSegment() error {
	first := t.log.Segments[0].BaseOffset
	if err := t.refuseLoss(t.plan.MissingFrom(first), first); err != nil {
		return err
	}
	if err := t.noteLostStart(first); err != nil {
		return err
	}
	if from := t.plan.MissingFrom(first); from < first {
		if err := t.StopCopy(from, first); err != nil {
			return err
		}
		if err := t.noteLost(from, first); err != nil {
			return err
		}
		t.Gaps++
		t.Logger.Error("the first segments of the log are missing: it starts after them",
			"dir", t.Dir, "firstOffset", from, "lastOffset", first-1, "remedy", LostStartAdvice)
	}
	return nil
}

// checkLastSegment reports a last segment that is missing when nothing tells how many records it had.
func (t *Task) checkLastSegment() error {
	g, end := t.log.Active(), t.log.EndOffset
	rolled := t.plan.Has(g.BaseOffset, layout.SumsSuffix) && slices.Contains(t.plan.Snapshots, end) && g.SizeBytes > 0
	if rolled || slices.Contains(t.plan.Orphans, end) {
		if err := t.noteUnknownEnd(); err != nil {
			return err
		}
		t.Gaps++
		t.Logger.Error("the last segment of the log is missing, and it is unknown whether it held records",
			"file", layout.SegmentFile(t.Dir, end, layout.LogSuffix))
	}
	return t.unseal(g)
}

// sealedEnd is the offset after the last batch of a sealed segment. As a rule it reads only the headers
// after the last index entry. A segment that cannot be read is reported and left as it is.
func (t *Task) sealedEnd(g *Segment, next int64) int64 {
	if g.walked {
		return g.EndOffset
	}
	_, at, _ := t.plan.LastIndexEntry(g.BaseOffset)
	if last, _, err := t.lastHeader(g, at); err == nil && last != nil && last.LastOffset()+1 == next {
		return next
	}
	last, at, err := t.lastHeader(g, 0)
	if err == nil && last == nil {
		return g.BaseOffset
	}
	intactBytes, offset := at, g.BaseOffset
	if err != nil && last != nil {
		intactBytes, offset = at+int64(last.SizeBytes()), last.LastOffset()+1
	} else if last != nil {
		offset = last.BaseOffset()
	}
	if err == nil && last.LastOffset()+1 < next { // a flipped bit in the header must not pass for a gap
		last = make(batch.View, last.SizeBytes())
		if _, err = g.file.ReadAt(last, at); err == nil {
			err = last.Validate()
		}
	}
	if err != nil {
		t.Gaps++
		t.log.Damaged = append(t.log.Damaged, g.BaseOffset)
		t.Logger.Error("the end of a segment cannot be read, and consumers stop there: "+RepairAdvice,
			"file", g.path(layout.LogSuffix), "intactBytes", intactBytes, "offset", offset, "error", err)
		return next
	}
	return last.LastOffset() + 1
}

// lastHeader walks from a position to the end of the segment and returns the last header, or nil, and its position.
func (t *Task) lastHeader(g *Segment, from int64) (last batch.View, position int64, err error) {
	f, err := t.open(g)
	if err != nil {
		return nil, 0, err
	}
	sc := logfile.Scanner{File: f, At: from, Size: g.SizeBytes, HeadersOnly: true}
	defer sc.Close()
	for end := g.BaseOffset; ; end = last.LastOffset() + 1 {
		v, at, err := sc.Next()
		if v == nil || err != nil {
			return last, position, err
		}
		if v.BaseOffset() < end {
			return last, position, logfile.ErrTorn
		}
		last, position = append(last[:0], v...), at
	}
}

// keepJournaled sets aside the batches of a gap that the commit journal holds, because the journal is
// removed after the start.
func (t *Task) keepJournaled(h gap) error {
	var errs []error
	for _, source := range t.plan.Journals {
		errs = append(errs, t.SetJournaledAside(source, h.from, h.to))
	}
	return errors.Join(errs...)
}

// SetJournaledAside copies what a commit journal holds of the offsets [from, to) into a .damaged file.
func (t *Task) SetJournaledAside(source journal.Partition, from, to int64) error {
	records, err := source.Records(from, to)
	if err != nil || len(records) == 0 {
		return err
	}
	name, err := t.copyAside(bytes.NewReader(records), 0, int64(len(records)), batch.View(records).BaseOffset(), to)
	if err == nil {
		t.Logger.Error("records of the commit journal have no segment to go into: set aside and not served", "bytes", len(records), "setAside", name)
	}
	return err
}
