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
	tailCheckMs = 1000 // the least time between two checks of an active segment
	tailBytes   = 64   // how much of the end of a log is searched for a witness
	magicAt     = 16   // the position in a batch of its magic byte, which is never zero
)

// tail is what a segment knows about the end of its file.
//
// If another process truncates the file, the next append restores its length and leaves zeros in
// the gap. So the length proves little, and syncs also read back a byte that was not zero.
type tail struct {
	// unsure: the file may not end where the log does. Owner: Log.mu, or whoever has the
	// segment when nobody appends any more.
	unsure  bool
	witness atomic.Int64 // the position of a byte that is not zero; 0: nothing was appended
	dueMs   atomic.Int64 // of the next check
}

var errShortened = errors.New("the file was truncated externally")

// IsShortened says that somebody has cut a log file, and acknowledged batches with it.
func IsShortened(err error) bool { return errors.Is(err, errShortened) }

// Append writes batches at the end of the log, which stays where it is. After an error, call
// TakeBack. The Buffer must be drained. Caller: Log.mu.
func (g *Segment) Append(f vfs.File, b []byte, at int64) error {
	if g.tail.unsure {
		if err := g.checkLength(f, at); err != nil {
			return err
		}
	}
	if g.tail.witness.Load() == 0 {
		g.tail.witness.Store(at + magicAt)
	}
	_, err := f.WriteAt(b, at)
	return err
}

// TakeBack removes what a failed write has left. If that fails too, the next write goes to the same
// place, and the roll or a recovery cuts the rest. IsShortened of the result means that the log has
// lost batches and needs a recovery. Caller: Log.mu.
func (g *Segment) TakeBack(f vfs.File, size int64, cause error) error {
	if IsShortened(cause) {
		return cause
	}
	g.tail.unsure = true
	return errors.Join(cause, g.cut(f, size))
}

// endFile lets the file end where the log does before the segment is sealed: a recovery takes
// anything more for damage. Caller: Log.mu.
func (g *Segment) endFile() error {
	f, err := g.Open()
	if err != nil {
		return err
	}
	if err := g.Buffer().Drain(); err != nil {
		return err
	}
	if g.tail.unsure {
		return g.cut(f, g.SizeBytes.Load())
	}
	if g.watched() {
		return g.checkLength(f, g.SizeBytes.Load())
	}
	return nil
}

// cut truncates the file to size. It never makes the file longer, which would hide a loss.
func (g *Segment) cut(f vfs.File, size int64) error {
	if err := g.checkLength(f, size); err != nil {
		return err
	}
	if err := f.Truncate(size); err != nil {
		return err
	}
	g.tail.unsure = false
	g.endUnsynced.Store(true)
	return nil
}

// watched reports whether syncs and the roll look for a truncation. On a network volume that would
// cost round trips, and zeros have another cause there.
func (g *Segment) watched() bool { return g.tail.witness.Load() != 0 && !g.env.network }

// checkLength fails if the file is shorter than size. It avoids fstat: once a file's times were
// asked for, Linux has to update the inode at the next write.
func (g *Segment) checkLength(f vfs.File, size int64) error {
	has, err := unix.Seek(f.FD(), 0, io.SeekEnd)
	if err != nil {
		g.shareError(err)
		return &fs.PathError{Op: "lseek", Path: g.Path(layout.LogSuffix), Err: err}
	}
	if has < size {
		return g.shortened(fmt.Sprintf("has %d bytes and its log %d", has, size))
	}
	return nil
}

// checkTail fails if the file is shorter than size, or has lost what the last check saw.
func (g *Segment) checkTail(f vfs.File, size int64) error {
	witness := g.tail.witness.Load()
	if !g.watched() || witness >= size {
		return nil
	}
	nowMs := g.env.clock().UnixMilli()
	if nowMs < g.tail.dueMs.Load() && !g.Sealed.Load() {
		return nil
	}
	if err := g.checkLength(f, size); err != nil {
		return err
	}
	// The next witness is read before the old one, so that no truncation falls between the two.
	from := max(size-tailBytes, witness)
	last, old := make([]byte, size-from), make([]byte, 1)
	_, err := f.ReadAt(last, from)
	if err == nil {
		_, err = f.ReadAt(old, witness)
	}
	if err != nil { // the sync has succeeded, and a bad sector is no reason to refuse appends
		g.env.logger.Warn("cannot check the end of the log", "file", g.Path(layout.LogSuffix), "error", err)
	} else if old[0] == 0 {
		return g.shortened(fmt.Sprintf("has zeros in place of its data at position %d", witness))
	}
	if n := len(bytes.TrimRight(last, "\x00")); n > 0 {
		g.tail.witness.Store(from + int64(n) - 1)
	}
	g.tail.dueMs.Store(nowMs + tailCheckMs)
	return nil
}

func (g *Segment) shortened(finding string) error {
	if g.env.network {
		return fmt.Errorf("the volume has lost writes, or %w: %s %s",
			errShortened, g.Path(layout.LogSuffix), finding)
	}
	return fmt.Errorf("%w: %s %s; the rest is lost, and recovery continues with what is left. "+
		"Find out what truncates files in the log directories", errShortened, g.Path(layout.LogSuffix), finding)
}
