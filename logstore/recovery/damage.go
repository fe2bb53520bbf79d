package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"

	"kaas/internal/base/atomicfile"
	"kaas/internal/base/crc32c"
	"kaas/internal/base/logscan"
	"kaas/internal/base/vfs"
	"kaas/logstore/layout"
)

// cutTail ends segment i at the position where its scan stopped. A single torn batch at the end of the
// log is what any crash leaves, and is dropped. Anything else may have been acknowledged: it is
// set aside first, under a name that keeps its offsets from being used again.
func (t *Task) cutTail(i int, reason error) error {
	g := t.log.Segments[i]
	f, err := t.open(g)
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err != nil {
		return err
	}
	end := g.EndOffset
	if !t.knownUnacknowledged(g.EndOffset) {
		if end, err = logscan.UsedEnd(f, g.SizeBytes, size, g.EndOffset); err != nil {
			return err
		}
	}
	keep := end > g.EndOffset || t.plan.Acknowledged > g.EndOffset
	if g.Sealed {
		next := t.log.Segments[i+1].BaseOffset
		keep = end > g.EndOffset || keep && next > g.EndOffset
		end = min(end, next) // a damaged base offset may claim more
	}
	attributes := []any{"file", g.path(layout.LogSuffix), "bytes", size - g.SizeBytes, "position", g.SizeBytes, "endOffset", g.EndOffset, "reason", reason}
	if keep {
		name, err := t.copyAside(f, g.SizeBytes, size, g.EndOffset, end)
		if err != nil {
			return fmt.Errorf("%s is damaged from byte %d on (%w), and the rest of it cannot be set aside: %w", g.path(layout.LogSuffix), g.SizeBytes, reason, err)
		}
		t.Logger.Error("damaged batch: the rest of the segment is set aside and not served", append(attributes, "setAside", name, "remedy", RepairAdvice)...)
	} else {
		level, what := slog.LevelWarn, "log tail truncated"
		if part, err := unfinished(f, g.SizeBytes, size, g.EndOffset); err != nil {
			return err
		} else if part {
			level, what = slog.LevelInfo, unfinishedAppend
		}
		t.Logger.Log(context.Background(), level, what, attributes...)
	}
	t.CutBytes += size - g.SizeBytes
	t.cut, t.scanned = true, true
	return f.Truncate(g.SizeBytes)
}

// knownUnacknowledged reports whether this process knows that no offset from this one on was acknowledged,
// or that it does not matter, because the same records come again.
func (t *Task) knownUnacknowledged(offset int64) bool {
	return t.Durable >= 0 && !t.Relaxed && offset >= t.Durable || t.fetchesAgain(offset)
}

// dropAfter removes the segments after i, which hold only the records of a failed commit. The newest
// goes first, so that a crash leaves no gap.
func (t *Task) dropAfter(i int) error {
	for len(t.log.Segments) > i+1 {
		g := t.log.Active()
		t.CutBytes += g.SizeBytes
		t.Logger.Warn("segment of a failed commit removed", "file", g.path(layout.LogSuffix), "bytes", g.SizeBytes)
		if err := errors.Join(g.close(), RemoveSegment(t.FS, t.Dir, g.BaseOffset, "")); err != nil {
			return err
		}
		t.log.Segments = t.log.Segments[:len(t.log.Segments)-1]
		t.cut, t.scanned = true, true
	}
	return t.unseal(t.log.Active())
}

// unseal makes a sealed segment the active one. Only sealed segments have a sums file.
func (t *Task) unseal(g *Segment) error {
	g.Sealed = false
	if !t.plan.Has(g.BaseOffset, layout.SumsSuffix) {
		return nil
	}
	t.plan.Forget(g.BaseOffset, layout.SumsSuffix)
	return t.removeFiles(g.BaseOffset, layout.SumsSuffix)
}

// setAsideAfter sets aside the segments after i that hold batches, and reports whether there were any.
//
// It is for a gap whose records are not known to have been acknowledged. A power failure during a roll
// leaves one, and producers then send the missing batches again. If the later batches were served, a
// producer's records would be reordered or duplicated.
func (t *Task) setAsideAfter(i int) (moved bool, err error) {
	for _, g := range t.log.Segments[i+1:] {
		name, err := t.renameAside(g)
		if err != nil {
			return false, err
		}
		if name != "" {
			moved = true
			t.CutBytes += g.SizeBytes
			t.Logger.Error("segment after a gap set aside and not served: nothing shows that the log was complete up to it",
				"file", g.path(layout.LogSuffix), "bytes", g.SizeBytes, "gapFrom", t.log.Segments[i].EndOffset, "setAside", name)
		}
	}
	if !moved {
		return false, nil
	}
	return true, t.FS.SyncDir(t.Dir)
}

// renameAside sets a whole log file aside. It returns "" and leaves the file if it holds no batch.
func (t *Task) renameAside(g *Segment) (name string, err error) {
	f, err := t.open(g)
	if err != nil {
		return "", err
	}
	end, err := logscan.UsedEnd(f, 0, g.SizeBytes, g.BaseOffset)
	if err != nil || end == g.BaseOffset {
		return "", err
	}
	if name, err = t.asideName(f, 0, g.SizeBytes, g.BaseOffset, end); err != nil {
		return "", err
	}
	if err := errors.Join(f.Datasync(), g.close()); err != nil {
		return "", err
	}
	t.SetAsideBytes += g.SizeBytes
	return name, t.FS.Rename(g.path(layout.LogSuffix), name)
}

// copyAside durably copies the bytes [at, size) of f, which held the offsets [from, to), into a file of their own.
func (t *Task) copyAside(f io.ReaderAt, at, size, from, to int64) (name string, err error) {
	if name, err = t.asideName(f, at, size, from, to); err != nil {
		return "", err
	}
	temporary := name + layout.TemporarySuffix
	out, err := t.FS.OpenFile(temporary, vfs.Create|vfs.Truncate)
	if err != nil {
		return "", err
	}
	options := atomicfile.Options{Cleanup: atomicfile.RemoveIfIncomplete}
	err = atomicfile.Replace(t.FS, temporary, name, options, func() error {
		_, err := io.Copy(io.NewOffsetWriter(out, 0), io.NewSectionReader(f, at, size-at))
		if err == nil {
			err = out.Datasync()
		}
		return errors.Join(err, out.Close())
	})
	if err != nil {
		return "", err
	}
	t.SetAsideBytes += size - at
	t.plan.SetAside = append(t.plan.SetAside, Range{From: from, To: to, File: name})
	return name, t.FS.SyncDir(t.Dir)
}

// asideName includes a checksum of the bytes: a recovery that is repeated after a crash writes the same
// file again, and other bytes of the same offsets do not replace it.
func (t *Task) asideName(f io.ReaderAt, at, size, from, to int64) (string, error) {
	sum, err := checksum(f, at, size)
	return layout.DamagedFile(t.Dir, from, to, sum), err
}

func checksum(f io.ReaderAt, at, size int64) (uint32, error) {
	sum := crc32c.New()
	_, err := io.Copy(sum, io.NewSectionReader(f, at, size-at))
	return sum.Sum32(), err
}

// removeFiles removes those of a segment's files that exist.
func (t *Task) removeFiles(base int64, suffixes ...string) error {
	for _, suffix := range suffixes {
		if err := t.FS.Remove(layout.SegmentFile(t.Dir, base, suffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}

// FindEndOffset is the offset after the last batch of a partition's directory. It changes nothing.
func FindEndOffset(fsys vfs.FS, dir string) (int64, error) {
	plan, err := ReadPlan(fsys, dir, Known{})
	if err != nil || len(plan.Segments) == 0 {
		return 0, err
	}
	g := plan.Segments[len(plan.Segments)-1]
	sc, err := OpenScanner(fsys, g.File)
	if err != nil {
		return 0, err
	}
	defer func() { _ = sc.File.Close() }() // only read from
	return logscan.UsedEnd(sc.File, 0, g.Limit(sc.Size), g.Base)
}
