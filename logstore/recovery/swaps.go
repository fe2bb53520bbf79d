package recovery

import (
	"errors"
	"io/fs"
	"log/slog"

	"kaas/internal/base/vfs"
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
	plan, err := ReadPlan(fsys, dir, Known{})
	if err == nil {
		_, err = (&Task{FS: fsys, Logger: logger, Dir: dir}).finishSwaps(plan)
	}
	return err
}

// finishSwaps carries out the verdicts on the swap files. Each step can be done again.
func (t *Task) finishSwaps(plan *Plan) (changed bool, err error) {
	if len(plan.Swaps)+len(plan.UnusedSwapFiles) == 0 {
		return false, nil
	}
	for _, s := range plan.Swaps {
		if s.Stray != nil && err == nil {
			err = t.setSwapAside(s)
		}
	}
	for _, name := range plan.UnusedSwapFiles {
		if err == nil {
			err = t.FS.Remove(name)
		}
	}
	for _, s := range plan.Swaps {
		if s.Stray == nil && err == nil {
			err = t.finishSwap(s, plan.Has(s.Base, layout.LengthSuffix))
		}
	}
	if err != nil {
		return false, err
	}
	return true, t.FS.SyncDir(t.Dir)
}

func (t *Task) setSwapAside(s Swap) error {
	sc, err := OpenScanner(t.FS, s.File)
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
func (t *Task) finishSwap(s Swap, hasLength bool) error {
	for _, old := range s.Old {
		if err := RemoveSegment(t.FS, t.Dir, old, ""); err != nil {
			return err
		}
	}
	if hasLength { // it is the old file's
		if err := RemoveLength(t.FS, t.Dir, s.Base); err != nil {
			return err
		}
	}
	t.Logger.Info("finished an interrupted compaction", "file", s.File, "replaced", len(s.Old), "endOffset", s.End)
	return RenameSegment(t.FS, t.Dir, s.Base, layout.SwapSuffix, "")
}
