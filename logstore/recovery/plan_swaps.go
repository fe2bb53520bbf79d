package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"slices"

	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// This file decides what a <base>.log.swap is.
//
// Batches alone cannot tell a compacted segment from a stray copy, because compaction may drop any of
// them. But the cleaners of kaas and Kafka write a time index with the file, and it has a temporary
// name until the last old segment is gone. docs/dev/formats/operations.md has the rules.

// errStraySwap says that a swap file is stray or unusable, and replaces no segment.
var errStraySwap = errors.New("it is not the output of a compaction that can be finished")

// Swap is the verdict on one <base>.log.swap.
type Swap struct {
	File string
	// It replaces the segments that begin in [Base, End), unless Stray says why not.
	Base, End int64
	Stray     error
	Old       []int64 // the base offsets of those that are still there
}

// Replaces reports whether the file takes the place of the segment with a base offset.
func (s Swap) Replaces(base int64) bool {
	return s.Stray == nil && (base == s.Base || base > s.Base && base < s.End)
}

// judgeSwaps returns the verdicts on the swap files with these base offsets.
func judgeSwaps(fsys vfs.FS, dir string, bases, logs []int64) (swaps []Swap, err error) {
	covered := int64(0)
	for _, base := range bases {
		s := Swap{File: layout.SegmentFile(dir, base, layout.LogSuffix+layout.SwapSuffix), Base: base}
		if base < covered {
			s.Stray = stray("it begins inside another swap file")
		} else if s.End, err = swapEnd(fsys, dir, base, logs); errors.Is(err, errStraySwap) {
			s.Stray = err
		} else if err != nil {
			return nil, err
		}
		s.Old = slices.DeleteFunc(slices.Clone(logs), func(old int64) bool { return !s.Replaces(old) })
		swaps, covered = append(swaps, s), max(covered, s.End)
	}
	return swaps, nil
}

func stray(format string, args ...any) error {
	return fmt.Errorf("%w: %s", errStraySwap, fmt.Sprintf(format, args...))
}

// swapEnd returns the end offset of <base>.log.swap. It replaces the segments from base up to there.
// logs are the base offsets of the directory's .log files.
func swapEnd(fsys vfs.FS, dir string, base int64, logs []int64) (int64, error) {
	j := &judge{fs: fsys, dir: dir, base: base, logs: slices.Sorted(slices.Values(logs)), oldThere: slices.Contains(logs, base)}
	if len(logs) > 0 && base >= slices.Max(logs) {
		return 0, stray("no sealed segment can begin at offset %d", base)
	}
	if err := j.checkPlace(); err != nil {
		return 0, err
	}
	if err := j.readTimeIndex(); err != nil {
		return 0, err
	}
	defer j.old.close()
	if err := j.compare(); err != nil {
		return 0, err
	}
	return j.end, nil
}

type judge struct {
	fs       vfs.FS
	dir      string
	base     int64
	logs     []int64
	oldThere bool // <base>.log exists, so no old segment has been removed yet

	hasIndex bool
	newest   *index.TimeEntry // the last entry of the swap file's time index
	end      int64
	old      logCursor
}

// logCursor reads the batch headers of consecutive segments.
type logCursor struct {
	fs      vfs.FS
	dir     string
	bases   []int64 // of the current segment and the later ones
	scanner logfile.Scanner
	header  batch.View // nil after the last one
}

// seek moves to the first batch that ends at or after an offset, in the segments that begin below limit.
func (c *logCursor) seek(offset, limit int64) (err error) {
	for c.header == nil || c.header.LastOffset() < offset {
		if c.header = nil; len(c.bases) == 0 || c.bases[0] >= limit {
			return nil
		}
		if c.scanner.File == nil {
			if c.scanner, err = OpenScanner(c.fs, layout.SegmentFile(c.dir, c.bases[0], layout.LogSuffix)); err != nil {
				return err
			}
		}
		if c.header, _, err = c.scanner.Next(); err != nil && !errors.Is(err, logfile.ErrTorn) {
			return err
		}
		// A segment also ends at zeros, at damage, and where a deposed leader went on writing.
		if c.header == nil || len(c.bases) > 1 && c.header.LastOffset() >= c.bases[1] {
			c.close()
			c.bases, c.header = c.bases[1:], nil
		}
	}
	return nil
}

func (c *logCursor) close() {
	if c.scanner.File != nil {
		_ = c.scanner.File.Close() // only read from
	}
	c.scanner = logfile.Scanner{}
}

// OpenScanner opens a log for a walk over its headers. The caller closes its File.
func OpenScanner(fsys vfs.FS, name string) (logfile.Scanner, error) {
	f, err := fsys.OpenFile(name, vfs.ReadOnly)
	if err != nil {
		return logfile.Scanner{}, err
	}
	size, err := f.Size()
	if err != nil {
		return logfile.Scanner{}, errors.Join(err, f.Close())
	}
	return logfile.Scanner{File: f, Size: size, HeadersOnly: true}, nil
}

// checkPlace refuses a file that begins inside the segment before it.
func (j *judge) checkPlace() error {
	i, _ := slices.BinarySearch(j.logs, j.base)
	j.old = logCursor{fs: j.fs, dir: j.dir, bases: j.logs[i:]}
	if j.oldThere || i == 0 {
		return nil
	}
	next := int64(-1)
	if i < len(j.logs) {
		next = j.logs[i]
	}
	if l, err := readLength(j.fs, j.dir, j.logs[i-1], next); err == nil && l.EndOffset <= j.base {
		return nil // what a linked segment holds beyond its length is not part of the log
	}
	before := logCursor{fs: j.fs, dir: j.dir, bases: j.logs[i-1:]}
	defer before.close()
	if err := before.seek(j.base, j.base); err != nil || before.header == nil {
		return err
	}
	return stray("offset %d belongs to the segment %d", j.base, j.logs[i-1])
}

// readTimeIndex finds the index that a cleaner has written with the file. Kafka renames the log before
// its indexes, and kaas after them.
func (j *judge) readTimeIndex() error {
	suffixes := []string{layout.CleanedSuffix, layout.SwapSuffix}
	if !j.oldThere {
		suffixes = append(suffixes, "")
	}
	for _, suffix := range suffixes {
		b, err := index.ReadFile(j.fs, layout.SegmentFile(j.dir, j.base, layout.TimeIndexSuffix+suffix), index.TimeEntryBytes)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if j.hasIndex = true; err == nil && len(b) >= index.TimeEntryBytes {
			j.newest = &index.Decode(nil, b[len(b)-index.TimeEntryBytes:]).Times.View()[0]
		}
		return err
	}
	return nil
}

// compare reads the file beside the segments that it would replace.
func (j *judge) compare() error {
	name := layout.SegmentFile(j.dir, j.base, layout.LogSuffix+layout.SwapSuffix)
	sc, err := OpenScanner(j.fs, name)
	if err != nil {
		return err
	}
	defer func() { _ = sc.File.Close() }() // only read from
	sc.HeadersOnly = !j.oldThere           // damage in the only copy is for a repair to deal with
	firstOld := int64(math.MaxInt64)
	if len(j.old.bases) > 0 {
		firstOld = j.old.bases[0]
	}
	var timed, indexed, fillsGap bool
	for j.end = j.base; ; {
		v, at, err := sc.Next()
		if err != nil && !errors.Is(err, logfile.ErrTorn) {
			return fmt.Errorf("%s: %w", name, err)
		}
		if v != nil && j.oldThere {
			err = v.Validate()
		}
		if v != nil && err == nil && v.BaseOffset() < j.end {
			err = fmt.Errorf("offset %d is out of order", v.BaseOffset())
		}
		switch {
		case err != nil && j.hasIndex && !j.oldThere:
			return fmt.Errorf("%s is damaged at byte %d, and the segment that it replaces is gone: %w; "+
				"remove .swap from its name, then %s", name, at, err, RepairAdvice)
		case err != nil:
			return stray("at byte %d: %v", at, err)
		case v == nil:
			return j.decide(j.hasIndex && (indexed || j.newest == nil && !timed), fillsGap)
		}
		j.end = v.LastOffset() + 1
		timed = timed || v.MaxTimestamp() > 0 && v.RecordCount() > 0
		if e := j.newest; e != nil && e.TimestampMs == v.MaxTimestamp() {
			offset := j.base + int64(e.RelativeOffset)
			indexed = indexed || offset >= v.BaseOffset() && offset < j.end
		}
		if j.end <= firstOld {
			fillsGap = true
		} else if err := j.old.seek(v.BaseOffset(), j.end); err != nil {
			return err
		} else if j.old.header != nil && !CompactedFrom(v, j.old.header) {
			return stray("its batch at offset %d is not the log's", v.BaseOffset())
		}
	}
}

// decide is the verdict on a file whose batches fit. ofCleaner says that it has its own time index,
// and fillsGap that it has batches from before the first remaining segment.
func (j *judge) decide(ofCleaner, fillsGap bool) error {
	if len(j.logs) > 0 && j.end > j.logs[len(j.logs)-1] {
		return stray("it ends at offset %d, beyond the start of the active segment", j.end)
	}
	if err := j.old.seek(j.end, max(j.end, j.base+1)); err != nil {
		return err
	}
	// Kafka's cleaner drops the last batches too, so a short file counts once the old ones have begun to go.
	short := j.old.header != nil
	switch {
	case short && (j.oldThere || !ofCleaner):
		return stray("it ends at offset %d, inside a segment", j.end)
	case !ofCleaner && !(fillsGap && (len(j.logs) == 0 || slices.Contains(j.logs, j.end))):
		return stray("no time index was written with it")
	}
	return nil
}

// CompactedFrom reports whether the batch v is the batch original, or what compaction may have left
// of it. It reads only their headers.
func CompactedFrom(v, original batch.View) bool {
	if v.BaseOffset() != original.BaseOffset() || v.LastOffset() != original.LastOffset() || v.ProducerID() != original.ProducerID() ||
		v.ProducerEpoch() != original.ProducerEpoch() || v.BaseSequence() != original.BaseSequence() || v.IsControl() != original.IsControl() {
		return false
	}
	if v.RecordCount() == original.RecordCount() && v.RecordCount() > 0 && v.Attributes() == original.Attributes() {
		return v.CRC() == original.CRC()
	}
	_, hasHorizon := v.DeleteHorizonMs()
	return v.RecordCount() < original.RecordCount() || v.RecordCount() == original.RecordCount() && (hasHorizon || v.RecordCount() == 0)
}
