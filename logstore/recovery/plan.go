package recovery

import (
	"errors"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
)

// Plan is the log as it is once interrupted compactions are finished. Its lists ascend.
type Plan struct {
	// Known includes what the partition's own files add.
	Known
	Dir       string
	Segments  []PlannedSegment
	Swaps     []Swap
	Snapshots []int64
	SetAside  []Range // the .damaged files
	Orphans   []int64 // base offsets of segments that have other files, but no log
	// Journals may have batches that the segments lack. The first is that of Kept, if there is one.
	Journals []journal.Partition
	// Kept is what an earlier start, which could not recover the partition, has saved of the commit journal.
	Kept *journal.Contents

	// LastDeleted is the highest base offset before the first segment that has .deleted files, or -1.
	// On a full disk no checkpoint says that retention has passed it.
	LastDeleted  int64
	StartNoted   int64   // the log start that stands in the directory itself
	LinkedBelow  int64   // the segments below it may have other names and must not be changed
	HandoverStop []int64 // see Handover.Stop

	HasDamageFile bool // see DamageName

	// Tiered says that the log may start before its first local segment. Remote is the header of kaas-remote, or
	// zero. Segments has nothing below its end. See RemoteLost and ReadRemote.
	Tiered bool
	Remote remotelog.Summary

	// Paths of files that are no part of the log. UnusedSwapFiles have no .log.swap that replaces segments.
	Leftovers, UnusedSwapFiles, StraySwaps, Foreign []string

	// Mirror is nil unless the partition has followed a source.
	Mirror *checkpoint.Mirror
	Gaps   Gaps

	// The plan was made without the files that these errors are about. See Usable.
	LogStartErr, HandoverErr, KeptErr, RemoteErr, MirrorErr, GapsErr error

	fs    vfs.FS
	files map[segmentFile]bool
}

type segmentFile struct {
	base   int64
	suffix string
}

// PlannedSegment is one .log file, or the .log.swap that takes its place.
type PlannedSegment struct {
	File       string
	Base, Next int64 // Next is the base offset of the next segment, or -1
	Swapping   bool  // the files beside it may be those of the segment that it replaces
	// Limited says that it was linked from another store, and ends at Length.
	Limited   bool
	Length    Length
	LengthErr error
}

// Limit returns how many bytes of a file of this size belong to the log.
func (g PlannedSegment) Limit(sizeBytes int64) int64 {
	if g.Limited {
		return min(sizeBytes, g.Length.SizeBytes)
	}
	return sizeBytes
}

// Range is the offsets [From, To), and the file that holds them if there is one.
type Range struct {
	From, To int64
	File     string
}

// ReadPlan lists a directory and inspects it.
func ReadPlan(fsys vfs.FS, dir string, known Known) (*Plan, error) {
	entries, err := fsys.List(dir)
	if err != nil {
		return nil, err
	}
	return Inspect(fsys, dir, entries, known)
}

// Inspect makes the plan of a directory with these entries, which are sorted by name. It opens only
// files that few directories have, and logs only to judge a swap file or to replace a damaged length.
func Inspect(fsys vfs.FS, dir string, entries []vfs.Entry, known Known) (*Plan, error) {
	p := &Plan{Known: known, Dir: dir, LastDeleted: -1, fs: fsys, files: make(map[segmentFile]bool, len(entries))}
	p.LogStart = max(p.LogStart, p.ListedStart) // the checkpoint may be damaged, or a full disk may have kept it behind
	var logs, swaps, bases, deleted []int64
	var swapFiles []segmentFile
	hasKept := false
	for _, e := range entries {
		switch kind, base, suffix := KindOf(e); kind {
		case KindForeign:
			p.Foreign = append(p.Foreign, p.path(e.Name))
		case KindLeftover:
			if p.Leftovers = append(p.Leftovers, p.path(e.Name)); strings.HasSuffix(suffix, layout.DeletedSuffix) {
				deleted = append(deleted, base)
			}
		case KindSegmentFile:
			if p.files[segmentFile{base, suffix}], bases = true, append(bases, base); suffix == layout.LogSuffix {
				logs = append(logs, base)
			}
		case KindSwapFile:
			if suffix == layout.LogSuffix+layout.SwapSuffix {
				swaps = append(swaps, base)
			} else {
				swapFiles = append(swapFiles, segmentFile{base, suffix})
			}
		case KindSnapshot:
			p.Snapshots = append(p.Snapshots, base)
		case KindDamaged:
			from, to, _ := layout.ParseDamagedFile(e.Name)
			p.SetAside = append(p.SetAside, Range{from, to, p.path(e.Name)})
		case KindStraySwap:
			p.StraySwaps = append(p.StraySwaps, p.path(e.Name))
		case KindJournal:
			hasKept = true
		case KindMetadata:
			p.readMetadata(e.Name)
		case KindRemote:
			p.Tiered = true
		}
	}
	var err error
	if p.Swaps, err = judgeSwaps(fsys, dir, swaps, logs); err != nil {
		return nil, err
	}
	p.findSegments(logs, swapFiles)
	p.Orphans = slices.DeleteFunc(slices.Compact(bases), func(base int64) bool { return p.Has(base, layout.LogSuffix) || p.replaced(base) })
	p.readRemote()
	for _, base := range deleted {
		if len(p.Segments) == 0 || base < p.Segments[0].Base {
			p.LastDeleted = base
		}
	}
	if hasKept {
		p.Kept, p.KeptErr = journal.IndexSealed(fsys, dir, entries)
	}
	for _, c := range []*journal.Contents{p.Kept, p.Journal} {
		if c != nil {
			p.Journals = append(p.Journals, c.Of(p.Key.Topic, p.Key.Partition, p.TopicID))
		}
	}
	p.noteEvidence()
	return p, nil
}

func (p *Plan) path(name string) string { return filepath.Join(p.Dir, name) }

// Has reports whether the directory has a file of a segment.
func (p *Plan) Has(base int64, suffix string) bool { return p.files[segmentFile{base, suffix}] }

// Forget notes that a file of a segment was removed.
func (p *Plan) Forget(base int64, suffix string) { delete(p.files, segmentFile{base, suffix}) }

// HasSums reports whether kaas has finished a sealed segment, which is synced then.
func (p *Plan) HasSums(base int64) bool {
	return p.Has(base, layout.SumsSuffix) || p.Has(base, layout.SumsSuffix+layout.SwapSuffix)
}

func (p *Plan) replaced(base int64) bool {
	return slices.ContainsFunc(p.Swaps, func(s Swap) bool { return s.Replaces(base) })
}

// readMetadata adds what the partition has brought along. The files of the log directory may be
// lost, and do not name a partition that is set aside or incoming.
func (p *Plan) readMetadata(name string) {
	switch name {
	case DamageName:
		p.HasDamageFile = true
	case layout.LogStartName:
		var starts map[checkpoint.Key][]int64
		starts, p.LogStartErr = checkpoint.ReadOffsets(p.fs, p.path(name), 1)
		for _, start := range starts { // one
			p.StartNoted, p.LogStart = start[0], max(p.LogStart, start[0])
		}
	case checkpoint.MirrorName:
		p.Mirror, p.MirrorErr = checkpoint.ReadMirror(p.fs, p.Dir)
	case GapsName:
		p.Gaps, p.GapsErr = ReadGaps(p.fs, p.Dir)
	case layout.HandoverName:
		var h Handover
		h, p.HandoverErr = ReadHandover(p.fs, p.Dir)
		p.Point, p.LogStart, p.CleanedTo = max(p.Point, h.Point), max(p.LogStart, h.LogStart), max(p.CleanedTo, h.CleanedTo)
		p.Acknowledged, p.LinkedBelow, p.HandoverStop = max(p.Acknowledged, h.Acknowledged), h.LinkedBelow, h.Stop
	}
}

func (p *Plan) findSegments(logs []int64, swapFiles []segmentFile) {
	swapping := func(base int64) bool {
		return slices.ContainsFunc(p.Swaps, func(s Swap) bool { return s.Base == base && s.Stray == nil })
	}
	for _, f := range swapFiles {
		if swapping(f.base) {
			p.files[f] = true
		} else {
			p.UnusedSwapFiles = append(p.UnusedSwapFiles, layout.SegmentFile(p.Dir, f.base, f.suffix))
		}
	}
	bases := slices.DeleteFunc(logs, p.replaced)
	for _, s := range p.Swaps {
		if s.Stray == nil {
			bases = append(bases, s.Base)
		}
	}
	slices.Sort(bases)
	p.Segments = make([]PlannedSegment, len(bases))
	for i, base := range bases {
		g := &p.Segments[i]
		*g = PlannedSegment{File: layout.SegmentFile(p.Dir, base, layout.LogSuffix), Base: base, Next: -1, Swapping: swapping(base)}
		if i+1 < len(bases) {
			g.Next = bases[i+1]
		}
		if g.Swapping { // a length is the old file's
			g.File += layout.SwapSuffix
		} else if p.Has(base, layout.LengthSuffix) {
			g.Length, g.LengthErr = readLength(p.fs, p.Dir, base, g.Next)
			g.Limited, p.LinkedBelow = g.LengthErr == nil, max(p.LinkedBelow, g.Length.EndOffset)
		}
	}
}

// Usable returns an error if the log cannot be read by this plan. It logs the checkpoints that count as missing.
func (p *Plan) Usable(logger *slog.Logger) error {
	if p.LogStartErr != nil {
		logger.Warn("checkpoint ignored", "file", p.path(layout.LogStartName), "reason", p.LogStartErr)
	}
	if errors.Is(p.HandoverErr, checkpoint.ErrDamaged) {
		logger.Warn("checkpoint ignored", "file", p.path(layout.HandoverName), "reason", p.HandoverErr)
	} else if p.HandoverErr != nil {
		return p.HandoverErr
	}
	if errors.Is(p.GapsErr, checkpoint.ErrDamaged) {
		logger.Warn("checkpoint ignored", "file", p.path(GapsName), "reason", p.GapsErr)
	} else if p.GapsErr != nil {
		return p.GapsErr
	}
	if p.MirrorErr != nil { // without the file, a copy could become writable
		return p.MirrorErr
	}
	if p.RemoteErr != nil && !remotelog.IsLost(p.RemoteErr) {
		return p.RemoteErr
	}
	for _, g := range p.Segments {
		if g.LengthErr != nil {
			return g.LengthErr
		}
	}
	return p.KeptErr
}
