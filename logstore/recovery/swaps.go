package recovery

import (
	"errors"
	"io/fs"
	"log/slog"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// RenameSegment renames a segment's files from one suffix to another. The log goes last, because
// its name decides what the segment is.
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
		errs = append(errs, vfs.RemoveIfExists(fsys, layout.SegmentFile(dir, baseOffset, s)+suffix))
	}
	return errors.Join(errs...)
}

// FinishSwaps completes the compactions that were interrupted in a partition's directory, and sets
// stray swap files aside. It renames and removes files, and writes none.
func FinishSwaps(fsys vfs.FS, logger *slog.Logger, dir string) error {
	plan, err := ReadPlan(fsys, dir, Known{})
	if err != nil {
		return err
	}
	d := directory{fs: fsys, logger: logger, path: dir, plan: plan}
	_, err = d.finishSwaps()
	return err
}

// finishSwaps carries out the verdicts on the swap files. Each step can be done again.
func (d *directory) finishSwaps() (changed bool, err error) {
	if len(d.plan.Swaps)+len(d.plan.UnusedSwapFiles) == 0 {
		return false, nil
	}
	for _, s := range d.plan.Swaps {
		if s.Stray != nil && err == nil {
			err = d.setSwapAside(s)
		}
	}
	for _, name := range d.plan.UnusedSwapFiles {
		if err == nil {
			err = d.fs.Remove(name)
		}
	}
	for _, s := range d.plan.Swaps {
		if s.Stray == nil && err == nil {
			err = d.finishSwap(s, d.plan.Has(s.Base, layout.LengthSuffix))
		}
	}
	if err != nil {
		return false, err
	}
	return true, d.fs.SyncDir(d.path)
}

func (d *directory) setSwapAside(s Swap) error {
	sc, err := OpenScanner(d.fs, s.File)
	if err != nil {
		return err
	}
	sum, err := checksum(sc.File, 0, sc.Size)
	name := layout.StraySwapFile(d.path, s.Base, sum)
	if err = errors.Join(err, sc.File.Close()); err == nil {
		err = d.fs.Rename(s.File, name)
	}
	if err == nil {
		d.stats.SetAsideBytes += sc.Size
		d.logger.Error("stray swap file set aside: it replaces no segment and is not served",
			"file", s.File, "setAside", name, "reason", s.Stray)
	}
	return err
}

// finishSwap puts <base>.log.swap in the place of the segments that it covers. While <base>.log
// exists, the files beside it are the old ones. Afterwards they are the new ones.
func (d *directory) finishSwap(s Swap, hasLength bool) error {
	for _, old := range s.Old {
		if err := RemoveSegment(d.fs, d.path, old, ""); err != nil {
			return err
		}
	}
	if hasLength { // it is the old file's
		if err := RemoveLength(d.fs, d.path, s.Base); err != nil {
			return err
		}
	}
	d.logger.Info("finished an interrupted compaction", "file", s.File, "replaced", len(s.Old), "endOffset", s.End)
	return RenameSegment(d.fs, d.path, s.Base, layout.SwapSuffix, "")
}
