package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// RenameSegment renames a segment's files from one suffix to another, the log last: it is what counts.
func RenameSegment(fsys vfs.FS, dir string, baseOffset int64, from, to string) error {
	for _, s := range layout.SegmentSuffixes {
		name := layout.SegmentFile(dir, baseOffset, s)
		if err := fsys.Rename(name+from, name+to); err != nil && (s == layout.LogSuffix || !errors.Is(err, fs.ErrNotExist)) {
			return err
		}
	}
	return nil
}

// RemoveSegment removes a segment's files under a temporary suffix.
func RemoveSegment(fsys vfs.FS, dir string, baseOffset int64, suffix string) error {
	var errs []error
	for _, s := range layout.SegmentSuffixes {
		if err := fsys.Remove(layout.SegmentFile(dir, baseOffset, s) + suffix); err != nil && !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}

// FinishSwaps completes the compactions that were interrupted in a partition's directory. It renames and
// removes files, and writes none.
func FinishSwaps(fsys vfs.FS, logger *slog.Logger, dir string) error {
	return (&Task{FS: fsys, Logger: logger, Dir: dir}).finishSwaps()
}

// finishSwaps brings swaps to their end that a crash interrupted. Each step can be done again.
func (t *Task) finishSwaps() error {
	entries, err := t.FS.List(t.Dir)
	if err != nil {
		return err
	}
	entries = slices.DeleteFunc(entries, func(e vfs.Entry) bool { return e.Dir })
	names := map[string]bool{}
	var bases, logs []int64
	for _, e := range entries {
		names[e.Name] = true
		t.hasKept = t.hasKept || slices.Contains(journal.Names[:], e.Name)
		t.hasHandover = t.hasHandover || e.Name == layout.HandoverName
		base, suffix, ok := layout.ParseSegmentFile(e.Name)
		switch {
		case ok && suffix == layout.LogSuffix+layout.SwapSuffix:
			bases = append(bases, base)
		case ok && suffix == layout.LogSuffix:
			logs = append(logs, base)
		}
	}
	changed := false
	for _, e := range entries {
		base, suffix, ok := layout.ParseSegmentFile(e.Name)
		if ok && strings.HasSuffix(suffix, layout.SwapSuffix) && !slices.Contains(bases, base) {
			if err := t.FS.Remove(filepath.Join(t.Dir, e.Name)); err != nil { // the log did not get so far
				return err
			}
			changed = true
		}
	}
	for _, base := range bases {
		if err := t.finishSwap(base, logs, names); err != nil {
			return err
		}
		changed = true
	}
	if changed {
		return t.FS.SyncDir(t.Dir)
	}
	return nil
}

// finishSwap puts <base>.log.swap into the place of the segments that it covers. While <base>.log is there its side files
// are the old ones, because they were moved aside before it; afterwards they are new.
func (t *Task) finishSwap(base int64, logs []int64, names map[string]bool) error {
	swap := layout.SegmentFile(t.Dir, base, layout.LogSuffix) + layout.SwapSuffix
	end, err := SwapEnd(t.FS, t.Dir, base, logs)
	if errors.Is(err, ErrKeepOldSegments) {
		t.Logger.Warn("compacted segment unreadable, the old ones are kept", "file", swap, "error", err)
		return RemoveSegment(t.FS, t.Dir, base, layout.SwapSuffix)
	}
	if err != nil {
		return err
	}
	replaced := 0
	for _, old := range logs {
		if old < base || old >= end {
			continue
		}
		replaced++
		if err := RemoveSegment(t.FS, t.Dir, old, ""); err != nil {
			return err
		}
	}
	if names[filepath.Base(layout.SegmentFile(t.Dir, base, layout.LengthSuffix))] { // it is the old file's
		if err := RemoveLength(t.FS, t.Dir, base); err != nil {
			return err
		}
	}
	t.Logger.Info("finished an interrupted compaction", "file", swap, "replaced", replaced, "endOffset", end)
	return RenameSegment(t.FS, t.Dir, base, layout.SwapSuffix, "")
}

// ErrKeepOldSegments says that a compacted segment is unusable, and that those it would replace are still there.
var ErrKeepOldSegments = errors.New("the compaction cannot be finished")

// SwapEnd returns the end offset of <base>.log.swap. It replaces the segments from base up to there.
// logs are the base offsets of the directory's .log files.
func SwapEnd(fsys vfs.FS, dir string, base int64, logs []int64) (int64, error) {
	swap := layout.SegmentFile(dir, base, layout.LogSuffix) + layout.SwapSuffix
	end, err := logfile.EndOffset(fsys, swap) // the cleaner keeps the last batch of all that it replaces
	oldThere := slices.Contains(logs, base)
	if err == nil && oldThere {
		err = checkSwap(fsys, swap, base, end, logs)
	}
	switch {
	case err != nil && oldThere:
		return 0, fmt.Errorf("%w: %w", ErrKeepOldSegments, err)
	case err != nil:
		return 0, fmt.Errorf("%s: %w", swap, err)
	case len(logs) > 0 && end > slices.Max(logs) && base < slices.Max(logs):
		return 0, fmt.Errorf("%s ends at offset %d, beyond the start of the active segment: it is damaged; restore it from a copy, or move it away to give up its records", swap, end)
	}
	return end, nil
}

// checkSwap reads a compacted segment before it replaces segments that are all still there. It must be
// intact and end where one of them begins; a shorter one would drop records.
func checkSwap(fsys vfs.FS, name string, base, end int64, logs []int64) error {
	if end <= base || !slices.Contains(logs, end) {
		return fmt.Errorf("it ends at offset %d, where no later segment begins", end)
	}
	f, err := fsys.OpenFile(name, vfs.ReadOnly)
	if err != nil {
		return err
	}
	defer func() { _ = f.Close() }() // only read from
	size, err := f.Size()
	if err != nil {
		return err
	}
	sc := logfile.Scanner{File: f, Size: size}
	defer sc.Close()
	for {
		v, _, err := sc.Next()
		if v == nil || err != nil {
			return err
		}
		if v.BaseOffset() < base {
			return fmt.Errorf("it has a batch at offset %d, before its segment", v.BaseOffset())
		}
		if err := v.Validate(); err != nil {
			return err
		}
	}
}
