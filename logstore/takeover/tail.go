package takeover

import (
	"bufio"
	"errors"
	"io"
	"path/filepath"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// copyTail rewrites what follows the linked part into segments of our own, and syncs them. A sync of
// the linked file would not do: on NFS it commits nothing that another client has written.
func (st *staging) copyTail(tail []piece) error {
	end := st.handover.Point
	for i, p := range tail {
		name := layout.SegmentFile("", p.base, layout.LogSuffix)
		final := filepath.Join(st.path, name)
		c := &tailCopy{staging: st, piece: p, end: p.base, target: final}
		if st.names[name] || i > 0 && tail[i-1].base == p.base { // the name is taken
			c.target = filepath.Join(st.path, layout.SpareName+layout.TemporarySuffix)
		}
		err := st.withLog(p.source, c.copy)
		// NFS and FUSE keep a file under a hidden name if it is unlinked while it is open.
		if err = errors.Join(err, c.finish(), st.closeLog()); err != nil {
			return err
		}
		// A rename over a link makes ceph-fuse 16 drop the file's other name from its cached listing.
		if p.position == 0 {
			for _, suffix := range append([]string{layout.LengthSuffix}, layout.SegmentSuffixes...) {
				err = errors.Join(err, st.unlink(p.source.name(suffix)))
			}
		}
		switch {
		case err != nil:
		case c.out != nil && c.target == final:
		case c.out != nil:
			err = st.fs.Rename(c.target, final)
		case i > 0 && p.base > max(end, st.handover.Acknowledged):
			// The owner rolled, and the records before the roll never reached the volume.
		default:
			err = st.write(name, nil)
		}
		if err != nil {
			return err
		}
		st.result.CopiedBytes += c.size
		end = c.end
	}
	return nil
}

// tailCopy writes one segment.
type tailCopy struct {
	*staging
	piece
	target string
	out    vfs.File // nil until there is something to write
	size   int64
	end    int64 // offset behind the batches that were written
}

// WriteAt takes a position in the source.
func (c *tailCopy) WriteAt(p []byte, position int64) (n int, err error) {
	if c.out == nil {
		if c.out, err = c.fs.OpenFile(c.target, vfs.Create|vfs.Exclusive); err != nil {
			return 0, err
		}
	}
	at := position - c.position
	c.size = max(c.size, at+int64(len(p)))
	return c.out.WriteAt(p, at)
}

func (c *tailCopy) finish() error {
	if c.out == nil {
		return nil
	}
	return errors.Join(c.out.Datasync(), c.out.Close())
}

// copy writes the valid batches of the file, what follows them, and over both the journal's batches.
//
// What follows the valid batches is for recovery to judge: it drops a torn batch, and sets aside batches
// behind damage. If the owner was only in the middle of an append, the batch is valid on a second look.
func (c *tailCopy) copy(sc *logfile.Scanner) error {
	for at, first := c.position, true; ; first = false {
		valid, err := c.copyBatches(sc.File, at, sc.Size)
		if err != nil {
			return err
		}
		if valid == at && !first {
			break
		}
		if c.plan.HasSums(c.source.Base) && c.end == c.source.Next {
			return nil // the journal's positions may be those of a file that compaction has replaced
		}
		rest, err := c.copyRest(sc.File, valid, sc.Size)
		if err != nil {
			return err
		}
		if at = valid; !rest {
			break
		}
	}
	for _, j := range c.plan.Journals {
		err := j.EachRun(c.source.Base, c.handover.Point, limits.RecoveryChunkBytes, c.copyRun)
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *tailCopy) copyRun(r journal.Run) error {
	skip := max(c.position-r.Position, 0)
	if skip >= int64(len(r.Bytes)) {
		return nil
	}
	c.end = max(c.end, r.EndOffset)
	_, err := c.WriteAt(r.Bytes[skip:], r.Position+skip)
	return err
}

// copyBatches copies the valid batches from a position on and returns where they end.
func (c *tailCopy) copyBatches(f vfs.File, at, size int64) (int64, error) {
	if at >= size {
		return at, nil
	}
	chunk := int(min(size-at, limits.RecoveryChunkBytes))
	sc := logfile.Scanner{File: f, At: at, Size: size, ChunkBytes: chunk}
	w := bufio.NewWriterSize(io.NewOffsetWriter(c, at), chunk)
	for {
		v, at, err := sc.Next()
		if err != nil && !errors.Is(err, logfile.ErrTorn) {
			return 0, err
		}
		if v == nil || v.BaseOffset() < c.end || v.Validate() != nil {
			return at, w.Flush()
		}
		if _, err := w.Write(v); err != nil {
			return 0, err
		}
		if c.end = v.LastOffset() + 1; c.ctx.Err() != nil {
			return 0, c.ctx.Err()
		}
	}
}

// copyRest copies the bytes from a position on, and reports whether there were others than zeros.
func (c *tailCopy) copyRest(f vfs.File, at, size int64) (found bool, err error) {
	b := make([]byte, max(min(size-at, limits.RecoveryChunkBytes), 0))
	for ; at < size; at += int64(len(b)) {
		n, err := f.ReadAt(b[:min(int64(len(b)), size-at)], at)
		if err != nil && err != io.EOF { // the owner may have cut the file
			return false, err
		}
		if index.AllZero(b[:n]) {
			continue
		}
		if _, err := c.WriteAt(b[:n], at); err != nil {
			return false, err
		}
		found = true
	}
	return found, nil
}
