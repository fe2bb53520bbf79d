package backup

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"

	"kaas/archive/bucket"
	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/logfile"
)

// backupProbeBytes is the first read at the end of a log, which mostly finds nothing.
const backupProbeBytes = 512

// openSegment is a segment as far as it has been read. Its descriptor keeps the bytes readable
// after compaction or retention has removed the file.
type openSegment struct {
	segment
	path string
	next int64    // base offset of the next segment; math.MaxInt64 for the active one
	file vfs.File // nil while it is closed

	memory readMemory
}

func (g *openSegment) active() bool { return g.next == math.MaxInt64 }

// unsaved returns how many bytes were read and not stored.
func (g *openSegment) unsaved() int64 { return g.SizeBytes - g.storedBytes() }

// continues reports whether the file begins with the bytes that old describes. Compaction moves the
// last batch, and recovery may put another in its place. A takeover may end the segment earlier than it was read.
func (g *openSegment) continues(old segment) bool {
	if old.End > g.next || len(old.LastHeader) == 0 {
		return old.SizeBytes == 0
	}
	header := make([]byte, len(old.LastHeader))
	n, _ := g.file.ReadAt(header, old.LastAt) // an error shows when the segment is read from its start
	return bytes.Equal(header[:n], old.LastHeader)
}

// salvage continues after the last of the extents that the file still has in its place.
func (g *openSegment) salvage(ctx context.Context, extents []bucket.Extent) {
	for n, end := len(extents), extentBytes(extents); n > 0 && ctx.Err() == nil; n-- {
		last := extents[n-1]
		probe, sum := *g, uint32(0)
		probe.SizeBytes, probe.extents = end-last.SizeBytes, extents[:n]
		err := probe.advance(ctx, end, func(batches []byte) error {
			sum = crc32c.Update(sum, batches)
			return nil
		})
		if err == nil && probe.SizeBytes == end && sum == last.CRC {
			*g = probe
			g.salvagedTo = g.End
			return
		}
		end -= last.SizeBytes
	}
}

// batchSize returns the size that the batch at the start of b claims, or 0 if there is no header.
func batchSize(b []byte) int64 {
	if len(b) < batch.HeaderBytes {
		return 0
	}
	return max(int64(int32(binary.BigEndian.Uint32(b[8:])))+batch.LogOverheadBytes, 0)
}

// toEnd is the position with which advance reads all batches.
const toEnd = math.MaxInt64

// advance reads on to the end of the valid batches, or to a position, and passes them to use in runs.
// Bytes with the offsets of the next segment are a deposed leader's and are left out.
func (g *openSegment) advance(ctx context.Context, limitBytes int64, use func(batches []byte) error) error {
	stopBytes, want := limitBytes, int64(backupProbeBytes)
	if stopBytes != toEnd {
		want = limits.BackupReadBytes
	}
	buffer := g.memory.buffer()
	defer buffer.release()
	if err := buffer.resize(ctx, max(min(want, stopBytes-g.SizeBytes), 0)); err != nil {
		return err
	}
	for g.End < g.next && g.SizeBytes < limitBytes {
		read := buffer.bytes[:min(int64(len(buffer.bytes)), stopBytes-g.SizeBytes)]
		n, err := g.file.ReadAt(read, g.SizeBytes)
		if err != nil && err != io.EOF {
			return whileReading(err)
		}
		short := n < len(read)
		read = read[:n]
		valid, last, _ := logfile.ValidPrefix(read, g.End, g.next) // checkEnd judges the rest
		claimed := batchSize(read[valid:])
		if valid > 0 {
			if err := errors.Join(context.Cause(ctx), use(read[:valid])); err != nil {
				return err
			}
			g.compacted = g.compacted || lacksRecords(read[:valid], g.End)
			g.SizeBytes += int64(valid)
			g.End, g.LastAt, g.LastHeader = last.LastOffset()+1, g.SizeBytes-int64(len(last)), bytes.Clone(last[:batch.HeaderBytes])
		} else if g.active() && claimed <= batch.LogOverheadBytes {
			return nil // the end of the file, or zeros that an earlier release or a crash left
		}
		if limitBytes == toEnd { // without a limit, a throttled copy could follow a producer for ever
			if limitBytes, err = g.file.Size(); err != nil {
				return whileReading(err)
			}
		}
		if valid == 0 && (claimed <= int64(n) || short || claimed > limitBytes-g.SizeBytes) {
			return g.checkEnd(ctx, &buffer, read, claimed)
		}
		rest := limitBytes - g.SizeBytes
		if claimed > rest || g.End >= g.next { // no such batch will be read
			claimed = 0
		}
		if want := min(max(claimed, min(16*int64(len(buffer.bytes)), limits.BackupReadBytes)), rest); want > int64(len(buffer.bytes)) {
			if err := buffer.resize(ctx, want); err != nil {
				return fmt.Errorf("%s at offset %d: %w", g.path, g.End, err)
			}
		}
	}
	return nil
}

// checkEnd tells a batch that is being written, or was torn by a crash, from damage.
func (g *openSegment) checkEnd(ctx context.Context, buffer *readBuffer, rest []byte, claimed int64) error {
	if g.active() {
		following := make([]byte, batch.HeaderBytes)
		n, _ := g.file.ReadAt(following, g.SizeBytes+claimed) // short at the end of the file
		if n < len(following) || batch.View(following).Magic() != 2 {
			return nil
		}
		if err := buffer.resize(ctx, min(claimed, int64(g.memory.fileBytes()))); err != nil {
			return err
		}
		again := buffer.bytes
		n, _ = g.file.ReadAt(again, g.SizeBytes)
		if valid, _, _ := logfile.ValidPrefix(again[:n], g.End, g.next); valid > 0 { // the broker was faster than this reader
			return nil
		}
	} else if len(bytes.Trim(rest, "\x00")) == 0 {
		return nil
	}
	err := fmt.Errorf("%s has a damaged batch at byte %d, after offset %d; check it with kaas doctor", g.path, g.SizeBytes, g.End-1)
	return transient{damagedBatch{err, g.End, g.End + 1}}
}

// readUnsaved passes the bytes that were read and not stored to use, and no later ones.
func (g *openSegment) readUnsaved(ctx context.Context, use func(batches []byte) error) error {
	again := &openSegment{segment: segment{End: g.Base, SizeBytes: g.storedBytes()}, path: g.path, next: g.End, file: g.file, memory: g.memory}
	if err := again.advance(ctx, g.SizeBytes, use); err != nil {
		return err
	}
	if again.SizeBytes != g.SizeBytes || !bytes.Equal(again.LastHeader, g.LastHeader) {
		return transient{fmt.Errorf("the broker truncated %s while it was copied, as it does after a failed write; run the backup again", g.path)}
	}
	return nil
}
