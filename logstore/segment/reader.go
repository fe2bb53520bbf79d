package segment

import (
	"fmt"
	"sync/atomic"

	"kaas/internal/base/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/logfile"
)

// Code that only reads a segment uses a vfs.Readable. A vfs.File is for writing, and for the sendfile path: the
// descriptor and map of a Slice, and the reads that find its range without blocking an event loop.

// remote is where a sealed segment is read from when its files are not on the volume.
type remote struct {
	open vfs.Opener
	log  atomic.Pointer[vfs.Readable] // nil until first use; set under Segment.mu
}

// SetOpener makes a sealed segment read its log and indexes through open, by the names that Path returns.
// Call it before the segment is shared. Such a segment has no descriptor: a read that may not wait gets
// logfile.ErrWouldBlock, slices must be copied, and Open and OpenAgain fail.
func (g *Segment) SetOpener(open vfs.Opener) { g.remote = &remote{open: open} }

func (g *Segment) errNoDescriptor() error {
	return fmt.Errorf("%s is not on the volume and can only be read by copying", g.Path(layout.LogSuffix))
}

func (g *Segment) opener() vfs.Opener {
	if g.remote != nil {
		return g.remote.open
	}
	return vfs.OpenerOf(g.env.fs)
}

func (g *Segment) indexReader() index.Reader { return index.Reader{Open: g.opener()} }

// OpenReader opens the log for one long read, so that the segment does not keep it open afterwards. The caller
// holds a reference, and closes the result.
func (g *Segment) OpenReader() (vfs.Readable, error) {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.opener()(g.name(layout.LogSuffix))
}

// reader returns the log, which stays open as long as the segment lives. The caller holds a reference.
func (g *Segment) reader() (vfs.Readable, error) {
	if g.remote == nil {
		return g.Open()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.readerLocked()
}

// +checklocks:g.mu
func (g *Segment) readerLocked() (vfs.Readable, error) {
	if g.remote == nil {
		return g.openLocked()
	}
	g.opened.use()
	if r := g.openedReader(); r != nil {
		return r, nil
	}
	r, err := g.remote.open(g.name(layout.LogSuffix))
	if err != nil {
		return nil, err
	}
	g.remote.log.Store(&r)
	g.env.fileOpened()
	return r, nil
}

// openedReader returns the log if it is open, else nil.
func (g *Segment) openedReader() vfs.Readable {
	if f := g.file.Load(); f != nil {
		return f.File
	}
	if g.remote != nil {
		if r := g.remote.log.Load(); r != nil {
			return *r
		}
	}
	return nil
}

// openForWalk gives the walk the log's descriptor, or its reader if it has none.
func (g *Segment) openForWalk(walk *logfile.HeaderWalk) error {
	if walk.NoWait {
		return logfile.ErrWouldBlock
	}
	r, err := g.reader()
	if err != nil {
		return fmt.Errorf("%w: %w", ErrStorage, err)
	}
	if f := g.file.Load(); f != nil {
		walk.FD = f.FD()
	} else {
		walk.FD, walk.From = -1, r
	}
	return nil
}
