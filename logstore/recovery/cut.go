package recovery

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"

	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// This file takes out of the log what follows its last valid batch.

// paddingBytes bounds the zeros that earlier releases kept after the end of a busy log.
const paddingBytes = 128 << 10

// unfinishedAppend is no loss. A batch is acknowledged after its sync, or with flush.messages
// above 1 after its write, which only a power failure undoes.
const unfinishedAppend = "truncated an unfinished append that was never acknowledged as durable"

// trimEnd removes zeros and preallocated blocks after the position at which a scan has stopped. It
// returns the scan's reason again, unless zeros explain it.
func (s *scanner) trimEnd(f vfs.File, g *Segment, at, end int64, reason error) (other, err error) {
	if reason != nil && end >= s.log.RecoveryPoint {
		if g.zerosCut, err = s.cutZeros(f, g, at); g.zerosCut || err != nil {
			return nil, err
		}
	}
	return reason, freeAhead(f, g.SizeBytes)
}

// cutZeros truncates the file at a position if only zeros follow, and reports whether it did.
func (s *scanner) cutZeros(f vfs.File, g *Segment, at int64) (bool, error) {
	n := g.SizeBytes - at
	if zeros, err := allZeros(f, at, g.SizeBytes); !zeros || err != nil {
		return false, err
	}
	if n <= paddingBytes {
		s.dir.logger.Debug("zero padding after the end of the log truncated",
			"file", g.path(layout.LogSuffix), "bytes", n, "position", at)
	} else { // too many for padding: a batch was going to be written over them
		s.dir.stats.CutBytes += n
		s.dir.logger.Info(unfinishedAppend, "file", g.path(layout.LogSuffix), "bytes", n, "position", at,
			"endOffset", g.EndOffset, "reason", "it holds only zeros where data was expected")
	}
	return true, f.Truncate(at)
}

func allZeros(f vfs.File, from, to int64) (bool, error) {
	b := make([]byte, min(to-from, limits.RecoveryChunkBytes))
	for ; from < to; from += int64(len(b)) {
		b = b[:min(to-from, int64(len(b)))]
		if _, err := f.ReadAt(b, from); err != nil || len(bytes.TrimLeft(b, "\x00")) > 0 {
			return false, err
		}
	}
	return true, nil
}

// freeAhead frees the blocks that were allocated beyond the end of a file.
func freeAhead(f vfs.File, sizeBytes int64) error {
	allocated, err := f.AllocatedBytes()
	if err != nil || allocated < sizeBytes+limits.AllocateLeastBytes {
		return err
	}
	return f.Truncate(sizeBytes)
}

// cutTail ends segment i at the position where its scan stopped. A single torn batch at the end of the
// log is what any crash leaves, and is dropped. Anything else may have been acknowledged: it is
// set aside first, under a name that keeps its offsets from being used again.
func (s *scanner) cutTail(i int, reason error) error {
	if err := s.log.syncReplayed(); err != nil {
		return err
	}
	g := s.log.Segments[i]
	f, err := s.dir.open(g)
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err != nil {
		return err
	}
	end := g.EndOffset
	if !s.in.mayDiscard(s.dir.plan, g.EndOffset) {
		if end, err = logfile.UsedEnd(f, g.SizeBytes, size, g.EndOffset); err != nil {
			return err
		}
	}
	keep := end > g.EndOffset || s.dir.plan.Acknowledged > g.EndOffset
	if g.Sealed {
		next := s.log.Segments[i+1].BaseOffset
		keep = end > g.EndOffset || keep && next > g.EndOffset
		end = min(end, next) // a damaged base offset may claim more
	}
	attributes := []any{"file", g.path(layout.LogSuffix), "bytes", size - g.SizeBytes,
		"position", g.SizeBytes, "endOffset", g.EndOffset, "reason", reason}
	if keep {
		name, err := s.dir.copyAside(f, g.SizeBytes, size, g.EndOffset, end)
		if err != nil {
			return fmt.Errorf("%s is damaged from byte %d on (%w), and the rest of it cannot be set aside: %w",
				g.path(layout.LogSuffix), g.SizeBytes, reason, err)
		}
		s.dir.logger.Error("damaged batch: the rest of the segment is set aside and not served",
			append(attributes, "setAside", name, "remedy", RepairAdvice)...)
	} else {
		partial, err := unfinished(f, g.SizeBytes, size, g.EndOffset)
		if err != nil {
			return err
		}
		level, what := slog.LevelWarn, "log tail truncated"
		if partial {
			level, what = slog.LevelInfo, unfinishedAppend
		}
		s.dir.logger.Log(context.Background(), level, what, attributes...)
	}
	s.dir.stats.CutBytes += size - g.SizeBytes
	s.log.repaired, s.log.unsynced = true, true
	return f.Truncate(g.SizeBytes)
}

// unfinished reports whether the bytes from a position on are one partly written batch with the
// base offset end. Either the file ends inside it, or it has only zeros from one of its pages on.
func unfinished(f vfs.File, at, size, end int64) (bool, error) {
	header := make([]byte, min(size-at, batch.HeaderBytes))
	if _, err := f.ReadAt(header, at); err != nil {
		return false, err
	}
	if len(header) >= 8 && int64(binary.BigEndian.Uint64(header)) != end {
		return false, nil
	}
	if len(header) < batch.HeaderBytes {
		return true, nil
	}
	length := int64(int32(binary.BigEndian.Uint32(header[8:])))
	if header[16] != 2 || length < batch.HeaderBytes-batch.LogOverheadBytes || length > limits.RecoveryBatchBytes {
		return false, nil
	}
	whole := at + batch.LogOverheadBytes + length
	if whole > size {
		return true, nil
	}
	const page = 4096 // a write that is interrupted ends at one
	if last := (whole - 1) &^ (page - 1); last > at {
		return allZeros(f, last, size)
	}
	return false, nil
}

// dropAfter removes the segments after i, which hold only the records of a failed commit. The newest
// goes first, so that a crash leaves no gap.
func (s *scanner) dropAfter(i int) error {
	for len(s.log.Segments) > i+1 {
		g := s.log.Active()
		s.dir.stats.CutBytes += g.SizeBytes
		s.dir.logger.Warn("segment of a failed commit removed",
			"file", g.path(layout.LogSuffix), "bytes", g.SizeBytes)
		if err := errors.Join(g.close(), RemoveSegment(s.dir.fs, s.dir.path, g.BaseOffset, "")); err != nil {
			return err
		}
		s.log.Segments = s.log.Segments[:len(s.log.Segments)-1]
		s.log.repaired, s.log.unsynced = true, true
	}
	return s.dir.unseal(s.log.Active())
}

// setAsideAfter sets aside the segments after i that hold batches, and reports whether there were any.
//
// It is for a gap whose records are not known to have been acknowledged. A power failure during a roll
// leaves one, and producers then send the missing batches again. If the later batches were served, a
// producer's records would be reordered or duplicated.
func (s *scanner) setAsideAfter(i int) (moved bool, err error) {
	if err := s.log.syncReplayed(); err != nil {
		return false, err
	}
	for _, g := range s.log.Segments[i+1:] {
		name, err := s.dir.renameAside(g)
		if err != nil {
			return false, err
		}
		if name != "" {
			moved = true
			s.dir.stats.CutBytes += g.SizeBytes
			s.dir.logger.Error("segment after a gap set aside and not served: nothing shows that the log was complete up to it",
				"file", g.path(layout.LogSuffix), "bytes", g.SizeBytes, "gapFrom", s.log.Segments[i].EndOffset, "setAside", name)
		}
	}
	if !moved {
		return false, nil
	}
	return true, s.dir.fs.SyncDir(s.dir.path)
}

// renameAside sets a whole log file aside. It returns "" and leaves the file if it holds no batch.
func (d *directory) renameAside(g *Segment) (name string, err error) {
	f, err := d.open(g)
	if err != nil {
		return "", err
	}
	end, err := logfile.UsedEnd(f, 0, g.SizeBytes, g.BaseOffset)
	if err != nil || end == g.BaseOffset {
		return "", err
	}
	if name, err = d.asideName(f, 0, g.SizeBytes, g.BaseOffset, end); err != nil {
		return "", err
	}
	if err := errors.Join(f.Datasync(), g.close()); err != nil {
		return "", err
	}
	d.stats.SetAsideBytes += g.SizeBytes
	return name, d.fs.Rename(g.path(layout.LogSuffix), name)
}

// copyAside durably copies the bytes [at, size) of f, which held the offsets [from, to), into a file of their own.
func (d *directory) copyAside(f io.ReaderAt, at, size, from, to int64) (name string, err error) {
	if name, err = d.asideName(f, at, size, from, to); err != nil {
		return "", err
	}
	temporary := name + layout.TemporarySuffix
	out, err := d.fs.OpenFile(temporary, vfs.Create|vfs.Truncate)
	if err != nil {
		return "", err
	}
	options := vfs.ReplaceOptions{Cleanup: vfs.RemoveIfIncomplete}
	err = vfs.Replace(d.fs, temporary, name, options, func() error {
		_, err := io.Copy(io.NewOffsetWriter(out, 0), io.NewSectionReader(f, at, size-at))
		if err == nil {
			err = out.Datasync()
		}
		return errors.Join(err, out.Close())
	})
	if err != nil {
		return "", err
	}
	d.stats.SetAsideBytes += size - at
	d.plan.SetAside = append(d.plan.SetAside, Range{From: from, To: to, File: name})
	return name, d.fs.SyncDir(d.path)
}

// asideName includes a checksum of the bytes: a recovery that is repeated after a crash writes the same
// file again, and other bytes of the same offsets do not replace it.
func (d *directory) asideName(f io.ReaderAt, at, size, from, to int64) (string, error) {
	sum, err := checksum(f, at, size)
	return layout.DamagedFile(d.path, from, to, sum), err
}

func checksum(f io.ReaderAt, at, size int64) (uint32, error) {
	sum := crc32c.New()
	_, err := io.Copy(sum, io.NewSectionReader(f, at, size-at))
	return sum.Sum32(), err
}
