package recovery

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"log/slog"
	"math"

	"kaas/codec/batch"
	"kaas/internal/base/limits"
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
		if end, err = walkDamaged(f, g.SizeBytes, size, g.EndOffset, nil); err != nil {
			return err
		}
	}
	keep := end > g.EndOffset || t.acknowledged > g.EndOffset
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

// knownUnacknowledged reports whether this process knows that no offset from this one on was acknowledged.
func (t *Task) knownUnacknowledged(offset int64) bool {
	return t.Durable >= 0 && !t.Relaxed && offset >= t.Durable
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
	if !t.files[g.BaseOffset][layout.SumsSuffix] {
		return nil
	}
	delete(t.files[g.BaseOffset], layout.SumsSuffix)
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
	end, err := walkDamaged(f, 0, g.SizeBytes, g.BaseOffset, nil)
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
	if _, err = io.Copy(io.NewOffsetWriter(out, 0), io.NewSectionReader(f, at, size-at)); err == nil {
		err = out.Datasync()
	}
	if err = errors.Join(err, out.Close()); err != nil {
		return "", errors.Join(err, t.FS.Remove(temporary)) // a full disk needs the space back
	}
	if err := t.FS.Rename(temporary, name); err != nil {
		return "", err
	}
	t.SetAsideBytes += size - at
	t.setAside = append(t.setAside, offsetRange{from, to, name})
	return name, t.FS.SyncDir(t.Dir)
}

// asideName includes a checksum of the bytes: a recovery that is repeated after a crash writes the same
// file again, and other bytes of the same offsets do not replace it.
func (t *Task) asideName(f io.ReaderAt, at, size, from, to int64) (string, error) {
	sum, err := checksum(f, at, size)
	return layout.DamagedFile(t.Dir, from, to, sum), err
}

func checksum(f io.ReaderAt, at, size int64) (uint32, error) {
	sum := crc32.New(crc32.MakeTable(crc32.Castagnoli))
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
	logs, _, err := listLogs(fsys, dir)
	if err != nil || len(logs) == 0 {
		return 0, err
	}
	base := logs[len(logs)-1]
	f, err := fsys.OpenFile(layout.SegmentFile(dir, base, layout.LogSuffix), vfs.ReadOnly)
	if err != nil {
		return 0, err
	}
	defer func() { _ = f.Close() }() // only read from
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	return walkDamaged(f, 0, size, base, nil)
}

// walkDamaged searches the bytes [start, size) of f for batches and returns the offset after the last
// one. The bytes begin where the batch of offset end should be. That first batch counts only if it is
// intact; later ones count if they are intact or if their header continues the previous one.
// visit, which may be nil, gets the intact batches.
func walkDamaged(f io.ReaderAt, start, size, end int64, visit func(batch.View)) (int64, error) {
	w := window{file: f, size: size}
	claimed, firstEnd := int64(-1), start // the offset that the last header leads to; where the first batch says it ends
	budget := 4 * (size - start)          // for checksums that fail: record values can imitate any number of headers
	for at := start; at+batch.HeaderBytes <= size; at++ {
		v, err := w.read(at, batch.HeaderBytes)
		if err != nil {
			return 0, err
		}
		if v.Magic() != 2 || v.SizeBytes() < batch.HeaderBytes || v.SizeBytes() > limits.RecoveryBatchBytes || v.LastOffsetDelta() < 0 {
			continue
		}
		base, count, bytes := v.BaseOffset(), int64(v.LastOffsetDelta())+1, int64(v.SizeBytes())
		inRange := base >= end && base-end <= math.MaxInt32
		if at > start && (!inRange || at < firstEnd && base != claimed) {
			continue
		}
		consistent := count == int64(v.RecordCount())
		if at+bytes <= size && budget > 0 {
			if v, err = w.read(at, int(bytes)); err != nil {
				return 0, err
			}
			if v.VerifyCRC() {
				if !inRange { // the checksum does not cover the base offset
					base = end
				}
				if visit != nil {
					visit(v)
				}
				end, claimed, firstEnd = base+count, base+count, start
				at += bytes - 1
				continue
			}
			budget -= bytes
		}
		switch {
		case !consistent:
		case at == start && base == end:
			claimed, firstEnd = base+count, at+bytes
		case at > start && base == claimed:
			end, claimed = base+count, base+count
		}
	}
	return end, nil
}

// window reads a file forwards through one buffer.
type window struct {
	file  io.ReaderAt
	size  int64
	start int64
	bytes []byte
}

// read returns n bytes that lie within the file. They are valid until the next call.
func (w *window) read(at int64, n int) (batch.View, error) {
	if at < w.start || at+int64(n) > w.start+int64(len(w.bytes)) {
		length := int(min(int64(max(n, limits.RecoveryChunkBytes)), w.size-at))
		if cap(w.bytes) < length {
			w.bytes = make([]byte, length)
		}
		w.start, w.bytes = at, w.bytes[:length]
		if _, err := w.file.ReadAt(w.bytes, at); err != nil {
			return nil, err
		}
	}
	return w.bytes[at-w.start:][:n], nil
}
