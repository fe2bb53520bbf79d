package recovery

import (
	"log/slog"
	"slices"

	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// maxOpenLogs bounds the descriptors of a recovery. A partition may have 20,000 segments.
const maxOpenLogs = 8

// directory is a partition's directory during a recovery. Its methods read and change single
// files, and know nothing of the mode.
type directory struct {
	fs     vfs.FS
	logger *slog.Logger
	path   string

	plan   *Plan             // of the last inspection
	kept   *journal.Contents // plan.Kept, open for its replay; nil: there is none
	opened []*Segment        // oldest first; some may have been closed since
	stats  Stats
}

func (d *directory) file(base int64, suffix string) string {
	return layout.SegmentFile(d.path, base, suffix)
}

// inspectAgain makes a new plan after a repair. It keeps the evidence that the repair has removed.
func (d *directory) inspectAgain() error {
	plan, err := ReadPlan(d.fs, d.path, d.plan.Known)
	if err != nil {
		return err
	}
	plan.LastDeleted = max(plan.LastDeleted, d.plan.LastDeleted)
	plan.LinkedBelow = max(plan.LinkedBelow, d.plan.LinkedBelow)
	d.plan = plan
	return plan.Usable(slog.New(slog.DiscardHandler)) // begin has logged the warnings
}

// open returns the .log file. It stays open until maxOpenLogs others have been opened.
func (d *directory) open(g *Segment) (vfs.File, error) {
	if g.file != nil {
		return g.file, nil
	}
	if len(d.opened) == maxOpenLogs {
		oldest := d.opened[0]
		d.opened = append(d.opened[:0], d.opened[1:]...)
		if err := oldest.close(); err != nil {
			return nil, err
		}
	}
	f, err := d.fs.OpenFile(g.path(layout.LogSuffix), 0)
	if err != nil {
		return nil, err
	}
	g.file = f
	d.opened = append(d.opened, g)
	return f, nil
}

// close closes the .log file, if it is open.
func (g *Segment) close() error {
	f := g.file
	g.file = nil
	if f == nil {
		return nil
	}
	return f.Close()
}

// lastHeader walks from a position to the end of the segment and returns the last header, or nil, and its position.
func (d *directory) lastHeader(g *Segment, from int64) (last batch.View, position int64, err error) {
	f, err := d.open(g)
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

// hasIndexes reports whether both index files exist.
func (d *directory) hasIndexes(g *Segment) bool {
	return d.plan.Has(g.BaseOffset, layout.IndexSuffix) && d.plan.Has(g.BaseOffset, layout.TimeIndexSuffix)
}

// sums returns the checksums of the index files, or nil if they are not known.
func (d *directory) sums(g *Segment) *index.Sums {
	if g.Sealed && d.plan.Has(g.BaseOffset, layout.SumsSuffix) {
		return index.ReadSums(d.fs, g.path(layout.SumsSuffix))
	}
	return g.Sums
}

func (d *directory) readIndexes(g *Segment) (offsets, times []byte, err error) {
	return index.ReadFiles(d.fs, g.path(layout.IndexSuffix), g.path(layout.TimeIndexSuffix), g.SizeBytes, d.sums(g))
}

func (d *directory) warnIndexRebuilt(g *Segment, reason any) {
	d.logger.Warn("index rebuilt", "file", g.path(layout.IndexSuffix), "reason", reason)
}

// checkIndexEntry fails unless the batch for an offset is at the position that an index gives.
func (d *directory) checkIndexEntry(g *Segment, at, offset int64) error {
	f, err := d.open(g)
	if err != nil {
		return err
	}
	return logfile.NamesBatch(f, g.BaseOffset, g.SizeBytes, at, offset)
}

// unseal makes a sealed segment the active one. Only sealed segments have a sums file.
func (d *directory) unseal(g *Segment) error {
	g.Sealed = false
	if !d.plan.Has(g.BaseOffset, layout.SumsSuffix) {
		return nil
	}
	d.plan.Forget(g.BaseOffset, layout.SumsSuffix)
	return d.removeFiles(g.BaseOffset, layout.SumsSuffix)
}

// removeFiles removes those of a segment's files that exist.
func (d *directory) removeFiles(base int64, suffixes ...string) error {
	for _, suffix := range suffixes {
		if err := vfs.RemoveIfExists(d.fs, d.file(base, suffix)); err != nil {
			return err
		}
	}
	return nil
}

// removeOrphans removes the files of segments that have no log. The lossCheck needs them first.
func (d *directory) removeOrphans() (removed bool, err error) {
	for _, base := range d.plan.Orphans {
		suffixes := append([]string{layout.LengthSuffix}, layout.SegmentSuffixes...)
		suffixes = slices.DeleteFunc(suffixes, func(s string) bool { return !d.plan.Has(base, s) })
		if err := d.removeFiles(base, suffixes...); err != nil {
			return false, err
		}
	}
	return len(d.plan.Orphans) > 0, nil
}
