package backup

import (
	"context"
	"errors"
	"io"
	"path/filepath"

	"golang.org/x/sys/unix"

	"kaas/internal/crc32c"
	"kaas/internal/vfs"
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
	fileBytes, err := f.Size()
	if err != nil {
		return err
	}
	var end int64
	buffer := make([]byte, min(pieces[0].segment.SizeBytes+1, resumeBufferBytes))
	for i := range pieces {
		p, sum := &pieces[i], crc32c.New()
		n, err := io.CopyBuffer(sum, io.NewSectionReader(f, p.at, bytesBeforeHole(f, p, fileBytes)), buffer)
		firstCRC := sum.Sum32()
		// Some file systems store zeros as holes, so the piece may still be whole.
		more, moreErr := io.CopyBuffer(sum, io.NewSectionReader(f, p.at+n, p.extent.SizeBytes-n), buffer)
		if err := errors.Join(err, moreErr, context.Cause(ctx)); err != nil {
			return err
		}
		whole := n+more == p.extent.SizeBytes && sum.Sum32() == p.extent.CRC
		if whole {
			n, firstCRC = p.extent.SizeBytes, p.extent.CRC
		}
		if !whole && d.goOn {
			break // if its object is missing, nothing would overwrite another backup's bytes
		}
		if whole || 0 < n && n < p.extent.SizeBytes {
			p.presentBytes, p.presentCRC = n, firstCRC
			end = p.at + n
		}
	}
	return f.Truncate(end)
}

// bytesBeforeHole returns how much of a piece lies before the first range that an earlier attempt has
// left unfinished behind later ones. That range shows as a hole in the file. On a file system that
// reports none, the checksum fails later, and the whole extent is downloaded.
func bytesBeforeHole(f vfs.File, p *downloadPiece, fileBytes int64) int64 {
	hole, err := unix.Seek(f.FD(), p.at, unix.SEEK_HOLE)
	if err != nil || hole >= min(fileBytes, p.at+p.extent.SizeBytes) {
		return p.extent.SizeBytes
	}
	return (hole - p.at) / restoreRangeBytes * restoreRangeBytes
}
