package recovery

import (
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/base/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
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

// FinishSwaps completes the compactions that were interrupted in a partition's directory, and sets stray
// swap files aside. It renames and removes files, and writes none.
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
	swaps, err := JudgeSwaps(t.FS, t.Dir, entries)
	if err != nil {
		return err
	}
	changed := len(swaps) > 0
	for _, s := range swaps {
		if s.Stray != nil {
			if err := t.setSwapAside(s); err != nil {
				return err
			}
		}
	}
	swaps = slices.DeleteFunc(swaps, func(s Swap) bool { return s.Stray != nil })
	for _, e := range entries {
		t.hasKept = t.hasKept || slices.Contains(journal.Names[:], e.Name)
		t.hasHandover = t.hasHandover || e.Name == layout.HandoverName
		base, suffix, ok := layout.ParseSegmentFile(e.Name)
		sideFile := ok && strings.HasSuffix(suffix, layout.SwapSuffix) && suffix != layout.LogSuffix+layout.SwapSuffix
		if sideFile && !slices.ContainsFunc(swaps, func(s Swap) bool { return s.Base == base }) {
			if err := t.FS.Remove(filepath.Join(t.Dir, e.Name)); err != nil { // the log did not get so far
				return err
			}
			changed = true
		}
	}
	for _, s := range swaps {
		if err := t.finishSwap(s, entries); err != nil {
			return err
		}
	}
	if changed {
		return t.FS.SyncDir(t.Dir)
	}
	return nil
}

func (t *Task) setSwapAside(s Swap) error {
	sc, err := openScanner(t.FS, s.File)
	if err != nil {
		return err
	}
	sum, err := checksum(sc.File, 0, sc.Size)
	name := layout.StraySwapFile(t.Dir, s.Base, sum)
	if err = errors.Join(err, sc.File.Close()); err == nil {
		err = t.FS.Rename(s.File, name)
	}
	if err == nil {
		t.SetAsideBytes += sc.Size
		t.Logger.Error("stray swap file set aside: it replaces no segment and is not served", "file", s.File, "setAside", name, "reason", s.Stray)
	}
	return err
}

// finishSwap puts <base>.log.swap into the place of the segments that it covers. While <base>.log is there its side files
// are the old ones, because they were moved aside before it; afterwards they are new.
func (t *Task) finishSwap(s Swap, entries []vfs.Entry) error {
	replaced := 0
	for _, old := range basesWith(entries, layout.LogSuffix) {
		if !s.Replaces(old) {
			continue
		}
		replaced++
		if err := RemoveSegment(t.FS, t.Dir, old, ""); err != nil {
			return err
		}
	}
	if slices.Contains(basesWith(entries, layout.LengthSuffix), s.Base) { // it is the old file's
		if err := RemoveLength(t.FS, t.Dir, s.Base); err != nil {
			return err
		}
	}
	t.Logger.Info("finished an interrupted compaction", "file", s.File, "replaced", replaced, "endOffset", s.End)
	return RenameSegment(t.FS, t.Dir, s.Base, layout.SwapSuffix, "")
}
