package recovery

import (
	"errors"
	"slices"

	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// RepairAdvice is the remedy for damaged records. Replacing or truncating the file would lose intact ones.
const RepairAdvice = "stop all brokers and run kaas doctor --repair, with --from BACKUP if you have a backup"

// LostStartAdvice is the remedy once a log begins after its lost records. No repair puts them back.
const LostStartAdvice = "a backup that has these records keeps them; to read them, run kaas restore into a spare directory"

// lossCheck looks for offsets that the log should have, and that no segment holds.
type lossCheck struct {
	in   *Input
	dir  *directory
	log  *draft
	done bool // the segments are checked only once
}

// hole is a range of lost offsets.
type hole struct {
	from, to int64
	before   *Segment
}

// run follows each search for the end of the log. changed says that it has written files.
func (c *lossCheck) run() (changed bool, err error) {
	arrived := c.in.Mode == OnArrival
	if arrived && c.log.clean { // its previous holder has served these segments until now
		c.done = true
	}
	switch {
	case !c.done:
		c.done = true
		return c.fillHoles()
	case arrived: // all brokers may have been down meanwhile
		return false, c.noteLostStart(c.log.Segments[0].BaseOffset)
	}
	return false, nil
}

// fillHoles reports the offsets that the log has lost, and puts placeholders in their place.
func (c *lossCheck) fillHoles() (changed bool, err error) {
	if err := c.checkFirstSegment(); err != nil {
		return false, err
	}
	all := c.log.Segments
	var holes []hole
	missing := func(from, to int64, before *Segment) {
		for _, r := range c.dir.plan.Gaps.Outside(from, to) {
			holes = append(holes, hole{r.From, r.To, before})
		}
	}
	for i, g := range all[:len(all)-1] {
		next := all[i+1].BaseOffset
		if c.dir.plan.MayEndEarly(g.BaseOffset, next) {
			continue
		}
		missing(c.sealedEnd(g, c.dir.plan.Gaps.Before(next)), next, g)
	}
	for _, h := range holes {
		if err := c.in.refuseLoss(c.log, h.from, h.to); err != nil {
			return false, err
		}
	}
	floor := c.dir.plan.Acknowledged
	if !c.in.mayDiscard(c.dir.plan, c.log.EndOffset) {
		floor = c.dir.plan.EndFloor()
	}
	if c.log.EndOffset < c.dir.plan.Acknowledged && floor > c.log.EndOffset {
		if err := c.noteUnknownEnd(); err != nil {
			return false, err
		}
	}
	if floor > c.log.EndOffset {
		// The name of the new active segment keeps the log end, whatever happens to the rest.
		if err := vfs.WriteFileAtomic(c.dir.fs, c.dir.file(floor, layout.LogSuffix), c.dir.path, nil); err != nil {
			return false, err
		}
		missing(c.log.EndOffset, floor, c.log.Active())
	} else if err := c.checkLastSegment(); err != nil {
		return false, err
	}
	for _, h := range holes {
		if err := c.fill(h); err != nil {
			return false, err
		}
	}
	return len(holes) > 0 || floor > c.log.EndOffset, nil
}

// fill records a loss everywhere before its placeholder removes the evidence.
func (c *lossCheck) fill(h hole) error {
	d := c.dir
	if err := d.stopCopy(h.from, h.to); err != nil {
		return err
	}
	if err := checkpoint.NoteLost(d.fs, d.path, h.from, h.to); err != nil {
		return err
	}
	if h.from < d.plan.Acknowledged {
		if err := c.noteLost(h.from, h.to); err != nil {
			return err
		}
	}
	var errs []error
	for _, source := range d.plan.Journals { // they are removed after the start
		errs = append(errs, d.setJournaledAside(source, h.from, h.to))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	p := placeholder{hole: h, dir: d, log: c.log}
	if err := p.write(c.in.NowMs); err != nil {
		return err
	}
	d.stats.Losses++
	d.logger.Error("records are missing from the log: consumers skip their offsets, which are not used again",
		"dir", d.path, "firstOffset", h.from, "lastOffset", h.to-1, "remedy", RepairAdvice)
	return nil
}

// checkFirstSegment reports segments that are missing at the start of the log.
func (c *lossCheck) checkFirstSegment() error {
	first := c.log.Segments[0].BaseOffset
	if err := c.in.refuseLoss(c.log, c.dir.plan.MissingFrom(first), first); err != nil {
		return err
	}
	if err := c.noteLostStart(first); err != nil {
		return err
	}
	if from := c.dir.plan.MissingFrom(first); from < first {
		if err := c.dir.stopCopy(from, first); err != nil {
			return err
		}
		if err := c.noteLost(from, first); err != nil {
			return err
		}
		c.dir.stats.Losses++
		c.dir.logger.Error("the first segments of the log are missing: it starts after them",
			"dir", c.dir.path, "firstOffset", from, "lastOffset", first-1, "remedy", LostStartAdvice)
	}
	return nil
}

// checkLastSegment reports a last segment that is missing when nothing tells how many records it had.
func (c *lossCheck) checkLastSegment() error {
	g, end := c.log.Active(), c.log.EndOffset
	rolled := c.dir.plan.Has(g.BaseOffset, layout.SumsSuffix) && slices.Contains(c.dir.plan.Snapshots, end) && g.SizeBytes > 0
	if rolled || slices.Contains(c.dir.plan.Orphans, end) {
		if err := c.noteUnknownEnd(); err != nil {
			return err
		}
		c.dir.stats.Losses++
		c.dir.logger.Error("the last segment of the log is missing, and it is unknown whether it held records",
			"file", c.dir.file(end, layout.LogSuffix))
	}
	return c.dir.unseal(g)
}

// sealedEnd is the offset after the last batch of a sealed segment. As a rule it reads only the headers
// after the last index entry. A segment that cannot be read is reported and left as it is.
func (c *lossCheck) sealedEnd(g *Segment, next int64) int64 {
	if g.scanned {
		return g.EndOffset
	}
	_, at, _ := c.dir.plan.LastIndexEntry(g.BaseOffset)
	if last, _, err := c.dir.lastHeader(g, at); err == nil && last != nil && last.LastOffset()+1 == next {
		return next
	}
	last, at, err := c.dir.lastHeader(g, 0)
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
		c.dir.stats.Losses++
		c.log.Damaged = append(c.log.Damaged, g.BaseOffset)
		c.dir.logger.Error("the end of a segment cannot be read, and consumers stop there: "+RepairAdvice,
			"file", g.path(layout.LogSuffix), "intactBytes", intactBytes, "offset", offset, "error", err)
		return next
	}
	return last.LastOffset() + 1
}

func (c *lossCheck) noteLost(from, to int64) error {
	if c.in.Lost == nil {
		return nil
	}
	return c.in.Lost(c.dir.plan.TopicID, from, to)
}

// noteLostStart tells mirrors of the offsets before the first segment that nobody is known to have
// deleted.
func (c *lossCheck) noteLostStart(first int64) error {
	from := c.dir.plan.UndeletedFrom(first, c.in.Mode == OnArrival)
	if from < c.dir.plan.MissingFrom(first) {
		c.dir.logger.Warn("no deletion is on record for the offsets before the first segment; a standby keeps them",
			"dir", c.dir.path, "from", from, "logStartOffset", first)
	}
	err := checkpoint.NoteLost(c.dir.fs, c.dir.path, from, first)
	if vfs.IsFull(err) { // the log must open, or retention could not make room
		c.log.UnrecordedLoss = checkpoint.LostRange{From: from, To: first}
		return nil
	}
	return err
}

// noteUnknownEnd is called before a log goes on that has lost its newest records. Only a clean stop,
// or this process, can say how many there were.
func (c *lossCheck) noteUnknownEnd() error {
	if c.dir.plan.Stop != nil || c.in.Mode == InPlace {
		return nil
	}
	return c.dir.noteGap()
}
