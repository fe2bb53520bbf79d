package backup

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"kaas/codec/batch"
	"kaas/internal/base/limits"
	"kaas/internal/base/vfs"
	"kaas/logstore/logfile"
)

// openSegment is a segment as far as it has been read. Its descriptor keeps the bytes readable
// after compaction or retention has removed the file.
type openSegment struct {
	segment
	path string
	next int64    // base offset of the next segment; math.MaxInt64 for the active one
	file vfs.File // nil if nothing more is needed of it
}

func (g *openSegment) active() bool { return g.next == math.MaxInt64 }

func (g *openSegment) close() {
	if g.file != nil {
		_ = g.file.Close() // only read from
		g.file = nil
	}
}

// continues reports whether the file begins with the bytes that old describes. Compaction writes a
// new file and moves the last batch. A takeover may end the segment earlier than it was read.
func (g *openSegment) continues(old segment) bool {
	if old.Inode != g.Inode || old.End > g.next || len(old.LastHeader) == 0 {
		return false
	}
	header := make([]byte, len(old.LastHeader))
	n, _ := g.file.ReadAt(header, old.LastAt) // an error shows when the segment is read from its start
	return bytes.Equal(header[:n], old.LastHeader)
}

// batchSize returns the size that the batch at the start of b claims, or 0 if there is no header.
func batchSize(b []byte) int64 {
	if len(b) < batch.HeaderBytes {
		return 0
	}
	return max(int64(int32(binary.BigEndian.Uint32(b[8:])))+batch.LogOverheadBytes, 0)
}

// advance reads on to the end of the valid batches, and passes them to use in runs. Bytes with the
// offsets of the next segment are a deposed leader's and are left out.
func (g *openSegment) advance(ctx context.Context, use func(batches []byte) error) error {
	var small [512]byte
	buffer, limitBytes := small[:], int64(math.MaxInt64)
	for g.End < g.next && g.SizeBytes < limitBytes {
		n, err := g.file.ReadAt(buffer, g.SizeBytes)
		if err != nil && err != io.EOF {
			return whileReading(err)
		}
		read := buffer[:n]
		valid, last, _ := logfile.ValidPrefix(read, g.End, g.next) // checkEnd judges the rest
		claimed := batchSize(read[valid:])
		if valid > 0 {
			if err := errors.Join(context.Cause(ctx), use(read[:valid])); err != nil {
				return err
			}
			g.SizeBytes += int64(valid)
			g.End, g.LastAt, g.LastHeader = last.LastOffset()+1, g.SizeBytes-int64(len(last)), bytes.Clone(last[:batch.HeaderBytes])
		} else if g.active() && claimed <= batch.LogOverheadBytes {
			return nil // the end of the file, or the zeros of mapped appends
		}
		if limitBytes == math.MaxInt64 { // without a limit, a throttled copy could follow a producer for ever
			if limitBytes, err = g.file.Size(); err != nil {
				return whileReading(err)
			}
		}
		if valid == 0 && (claimed <= int64(n) || n < len(buffer) || claimed > limitBytes-g.SizeBytes) {
			return g.checkEnd(read, claimed)
		}
		rest := limitBytes - g.SizeBytes
		if want := min(max(claimed, min(16*int64(len(buffer)), limits.BackupReadBytes)), rest); want > int64(len(buffer)) {
			buffer = make([]byte, want)
		}
	}
	return nil
}

// checkEnd tells a batch that is being written, or was torn by a crash, from damage.
func (g *openSegment) checkEnd(rest []byte, claimed int64) error {
	if g.active() {
		following := make([]byte, batch.HeaderBytes)
		n, _ := g.file.ReadAt(following, g.SizeBytes+claimed) // short at the end of the file
		if n < len(following) || batch.View(following).Magic() != 2 {
			return nil
		}
	} else if len(bytes.Trim(rest, "\x00")) == 0 {
		return nil
	}
	return transient{fmt.Errorf("%s has a damaged batch at byte %d, after offset %d; check it with kaas doctor", g.path, g.SizeBytes, g.End-1)}
}

// copyNew reads on and stores what it reads. All that was read before must be stored.
func (g *openSegment) copyNew(ctx context.Context, s *store, m *meter) error {
	w := &chunkWriter{store: s}
	err := g.advance(ctx, func(batches []byte) error {
		if err := w.write(batches); err != nil {
			return err
		}
		return m.add(ctx, len(batches))
	})
	if finishErr := w.finish(&g.segment); finishErr != nil {
		return finishErr
	}
	return err
}

// copyRead stores the bytes that were read and not stored, and no later ones.
func (g *openSegment) copyRead(ctx context.Context, s *store, m *meter) error {
	storedBytes := g.storedBytes()
	if storedBytes == g.SizeBytes {
		return nil
	}
	again := &openSegment{segment: segment{End: g.Base, SizeBytes: storedBytes, Chunks: g.Chunks}, path: g.path, next: g.End, file: g.file}
	if err := again.copyNew(ctx, s, m); err != nil {
		return err
	}
	if again.SizeBytes != g.SizeBytes || !bytes.Equal(again.LastHeader, g.LastHeader) {
		return fmt.Errorf("the broker truncated %s while it was copied, as it does after a failed write; run the backup again", g.path)
	}
	g.Chunks = again.Chunks
	return nil
}
