package backup

import (
	"context"
	"io"
	"slices"

	"kaas/archive/bucket"
	"kaas/codec/batch"
	"kaas/internal/crc32c"
	"kaas/logstore/layout"
)

// The cleaner removes a tombstone or a transaction marker only after the earlier records that
// depend on it. A backup that mixed its output with older copies of earlier segments would bring
// deleted keys and aborted records back. This file has the checks that prevent such a mix:
//
//   - New bytes from which records were removed enter a cut only with all segments before them.
//   - A file that the cleaner may have replaced is compared with its copy by checksum.
//   - The cleaner's offset in a cut covers only segments that the cut has in their cleaned form.

// lacksRecords reports whether valid batches, which follow an offset, leave out any offset.
func lacksRecords(batches []byte, offset int64) bool {
	for len(batches) > 0 {
		v := batch.View(batches[:batchSize(batches)])
		offset += int64(v.RecordCount())
		if offset != v.LastOffset()+1 {
			return true
		}
		batches = batches[len(v):]
	}
	return false
}

// outrunByCleaner reports whether the log was compacted beyond what the bucket has of it, and
// the segments before those that were read have not been compared with the bucket's.
func (l *partitionLog) outrunByCleaner() bool {
	if l.tail == nil || l.tail.from <= max(l.tail.floor, l.head.first) {
		return false
	}
	return slices.ContainsFunc(l.segments, func(g *openSegment) bool { return g.compacted && !g.active() })
}

// mayBeCleaned reports whether the cleaner may have replaced the file since old was read of it. A
// delete horizon makes a batch larger, so the last batch can keep its position although records
// have gone. File systems also reuse inodes.
func (g *openSegment) mayBeCleaned(old segment) bool {
	if g.active() || g.cleanedTo < 0 {
		return false
	}
	return g.Inode != old.Inode || g.cleanedTo > max(old.cleanedTo, g.Base)
}

// matchingExtents returns how many of the extents a file has from a position on, and the checksum
// of their bytes. An extent that cannot be read does not match.
func matchingExtents(ctx context.Context, f io.ReaderAt, at int64, extents []bucket.Extent) (n int, sum uint32) {
	buffer := make([]byte, min(extentBytes(extents), streamBytes))
	for i, e := range extents {
		own, all := uint32(0), sum
		for end := at + e.SizeBytes; at < end; {
			part := buffer[:min(int64(len(buffer)), end-at)]
			if read, _ := f.ReadAt(part, at); read < len(part) || ctx.Err() != nil {
				return i, sum
			}
			own, all = crc32c.Update(own, part), crc32c.Update(all, part)
			at += int64(len(part))
		}
		if own != e.CRC {
			return i, sum
		}
		sum = all
	}
	return len(extents), sum
}

// hasBytesOf reports whether a file can be read and begins with a stored segment.
func (l *partitionLog) hasBytesOf(ctx context.Context, path string, s *bucket.Segment) bool {
	f, err := l.openFile(path)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // only read from
	n, _ := matchingExtents(ctx, f, 0, s.Extents)
	return n == len(s.Extents)
}

// cleanedIn returns the cleaner's offset for an entry that had the offset before, while the volume
// has onVolume. A restored cleaner does not look for keys below it. If it were too high, a
// tombstone would expire there without removing its key's records.
func (l *partitionLog) cleanedIn(e *bucket.Partition, before, onVolume int64) int64 {
	if onVolume <= before {
		return onVolume
	}
	for _, s := range e.Segments[:headLength(e.Segments, onVolume)] {
		if s.SizeBytes == 0 || s.End <= max(e.LogStart, l.head.remote.to) {
			continue
		}
		file := stampOf(l.volume, layout.SegmentFile(l.path, s.Base, layout.LogSuffix))
		if file.inode != s.Inode || int64(file.sizeBytes) < s.SizeBytes {
			return max(before, s.Base)
		}
	}
	return onVolume
}
