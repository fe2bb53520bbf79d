package backup

import (
	"context"
	"errors"
	"io"
	"path/filepath"

	"golang.org/x/sys/unix"

	"kaas/internal/archive/objstore"
	"kaas/internal/base/crc32c"
	"kaas/internal/base/vfs"
	"kaas/logstore/layout"
)

// A restore resumes by content. An earlier attempt has synced nothing, and may have had another cut
// or another backup. So it leaves no record of its progress, and its bytes count only where they
// have the checksum of an extent.

// resumeBufferBytes is the buffer of each of restoreDownloads workers.
const resumeBufferBytes = 256 << 10

// keepSegments removes all that an earlier attempt has left of a partition, except for the files
// that the download will fill.
func (p *restoredPartition) keepSegments(fsys vfs.FS) error {
	wanted := map[string]bool{}
	for _, g := range p.local() {
		wanted[layout.SegmentFile("", g.Base, layout.LogSuffix)] = g.SizeBytes > 0
	}
	entries, err := fsys.List(p.dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if wanted[e.Name] && !e.Dir && !e.Link {
			continue
		}
		if err := fsys.RemoveAll(filepath.Join(p.dir, e.Name)); err != nil {
			return err
		}
	}
	return nil
}

// findPresent is given all pieces of one segment, and notes how much of each the file has. It cuts
// off what follows the last of them.
func (d *download) findPresent(ctx context.Context, pieces []downloadPiece) (err error) {
	f, err := d.fs.OpenFile(pieces[0].path(), 0)
	if err != nil {
		return ignoreAbsent(err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	// After a failed write-back, the page cache has bytes that the disk lacks.
	if err := f.Datasync(); err != nil {
		return err
	}
	_ = unix.Fadvise(f.FD(), 0, 0, unix.FADV_DONTNEED) // not every file system has a cache
	var end int64
	buffer := make([]byte, min(pieces[0].segment.SizeBytes+1, resumeBufferBytes))
	for i := range pieces {
		p, sum := &pieces[i], crc32c.New()
		n, err := io.CopyBuffer(sum, io.NewSectionReader(f, p.at, p.extent.SizeBytes), buffer)
		if err := errors.Join(err, context.Cause(ctx)); err != nil {
			return err
		}
		whole := n == p.extent.SizeBytes && sum.Sum32() == p.extent.CRC
		if !whole && d.goOn {
			break // if its object is missing, nothing would overwrite another backup's bytes
		}
		if whole || 0 < n && n < p.extent.SizeBytes {
			p.presentBytes, p.presentCRC = n, sum.Sum32()
			end = p.at + n
		}
	}
	return f.Truncate(end)
}

// completePiece downloads the rest of an extent whose beginning is in the file. It returns false if
// the two do not have the extent's checksum, or the backup is damaged.
func (d *download) completePiece(ctx context.Context, records storedRecords, p downloadPiece) (_ bool, err error) {
	w := &pieceWriter{ctx: ctx, download: d, piece: p}
	w.piece.at += p.presentBytes
	defer func() { err = errors.Join(err, w.close()) }()
	sum, buffer := p.presentCRC, make([]byte, resumeBufferBytes)
	for at := p.presentBytes; at < p.extent.SizeBytes; at += resumeBufferBytes {
		part := buffer[:min(p.extent.SizeBytes-at, resumeBufferBytes)]
		if _, err := records.readAt(ctx, *p.extent, part, at); err != nil {
			if err == io.EOF || errors.Is(err, objstore.ErrNotFound) || records.isDamage(err) {
				return false, nil
			}
			return false, err
		}
		if _, err := w.Write(part); err != nil {
			return false, err
		}
		sum = crc32c.Update(sum, part)
	}
	return sum == p.extent.CRC, nil
}
