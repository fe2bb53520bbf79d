package segment

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

const (
	endCheckMs   = 1000 // the least time between two checks of an active segment
	witnessBytes = 64   // how much of the end of a log is searched for a witness
	magicAt      = 16   // the position in a batch of its magic byte, which is never zero
)

// fileEnd checks that the .log file of a segment ends where its batches do.
//
// If another process truncates the file, the next append restores its length and leaves zeros in
// the gap. So the length proves little, and syncs also read back a byte that was not zero.
type fileEnd struct {
	// unsure says that the file may not end where the log does. It belongs to the Writer, and after
	// that to the goroutine that calls SyncEnd.
	unsure   bool
	unsynced atomic.Bool  // the file was cut since its last sync began
	witness  atomic.Int64 // the position of a byte that is not zero; 0: nothing was appended
	dueMs    atomic.Int64 // of the next check
	segment  *Segment
}

var errShortened = errors.New("the file was truncated externally")

// IsShortened says that somebody has cut a log file, and acknowledged batches with it.
func IsShortened(err error) bool { return errors.Is(err, errShortened) }

// complete lets the file end where the log does before the segment is sealed. A recovery takes
// anything more for damage.
func (e *fileEnd) complete() error {
	g := e.segment
	f, err := g.Open()
	if err != nil {
		return err
	}
	if err := g.Buffer().Drain(); err != nil {
		return err
	}
	if e.unsure {
		return e.cut(f, g.SizeBytes.Load())
	}
	if e.watched() {
		return e.checkLength(f, g.SizeBytes.Load())
	}
	return nil
}

// cut truncates the file to size. It never makes the file longer, which would hide a loss.
func (e *fileEnd) cut(f vfs.File, size int64) error {
	if err := e.checkLength(f, size); err != nil {
		return err
	}
	if err := f.Truncate(size); err != nil {
		return err
	}
	e.unsure = false
	e.unsynced.Store(true)
	return nil
}

// watched reports whether syncs and the roll look for a truncation. On a network volume that would
// cost round trips, and zeros have another cause there.
func (e *fileEnd) watched() bool { return e.witness.Load() != 0 && !e.segment.env.network }

// checkLength fails if the file is shorter than size. It avoids fstat: once a file's times were
// asked for, Linux has to update the inode at the next write.
func (e *fileEnd) checkLength(f vfs.File, size int64) error {
	has, err := unix.Seek(f.FD(), 0, io.SeekEnd)
	if err != nil {
		e.segment.shareError(err)
		return &fs.PathError{Op: "lseek", Path: e.segment.Path(layout.LogSuffix), Err: err}
	}
	if has < size {
		return e.shortened(fmt.Sprintf("has %d bytes and its log %d", has, size))
	}
	return nil
}

// check fails if the file is shorter than size, or has lost what the last check saw.
func (e *fileEnd) check(f vfs.File, size int64) error {
	g := e.segment
	witness := e.witness.Load()
	if !e.watched() || witness >= size {
		return nil
	}
	nowMs := g.env.clock().UnixMilli()
	if nowMs < e.dueMs.Load() && !g.Sealed.Load() {
		return nil
	}
	if err := e.checkLength(f, size); err != nil {
		return err
	}
	// The next witness is read before the old one, so that no truncation falls between the two.
	from := max(size-witnessBytes, witness)
	last, old := make([]byte, size-from), make([]byte, 1)
	_, err := f.ReadAt(last, from)
	if err == nil {
		_, err = f.ReadAt(old, witness)
	}
	if err != nil { // the sync has succeeded, and a bad sector is no reason to refuse appends
		g.env.logger.Warn("cannot check the end of the log", "file", g.Path(layout.LogSuffix), "error", err)
	} else if old[0] == 0 {
		return e.shortened(fmt.Sprintf("has zeros in place of its data at position %d", witness))
	}
	if n := len(bytes.TrimRight(last, "\x00")); n > 0 {
		e.witness.Store(from + int64(n) - 1)
	}
	e.dueMs.Store(nowMs + endCheckMs)
	return nil
}

func (e *fileEnd) shortened(finding string) error {
	g := e.segment
	if g.env.network {
		return fmt.Errorf("the volume has lost writes, or %w: %s %s",
			errShortened, g.Path(layout.LogSuffix), finding)
	}
	return fmt.Errorf("%w: %s %s; the rest is lost, and recovery continues with what is left. "+
		"Find out what truncates files in the log directories", errShortened, g.Path(layout.LogSuffix), finding)
}
