package segment

import (
	"kaas/internal/vfs"
	"kaas/logstore/journal"
)

// The newest bytes of an active segment may be in memory and not yet in its file; package
// logstore/segment has the rules. ReadAt of the files that Open and OpenAgain return covers
// those bytes. The descriptor, a map and Size do not.

// ReadAt reads the log, including what is buffered.
func (f *openFile) ReadAt(p []byte, at int64) (int, error) {
	return f.buffer.Load().ReadAt(f.File, p, at)
}

// secondFile is another descriptor of an active segment.
type secondFile struct {
	vfs.File
	segment *Segment
}

func (f secondFile) ReadAt(p []byte, at int64) (int, error) {
	return f.segment.Buffer().ReadAt(f.File, p, at)
}

// Buffer returns the end of the log in memory. It is nil, and so empty, before OpenBuffer.
func (g *Segment) Buffer() *Tail { return g.opened.buffer.Load() }

// OpenBuffer returns the buffer for an append at a position, or nil if the file is not open or a
// failed write has left its end in doubt. Caller: Log.mu.
func (g *Segment) OpenBuffer(w *TailWriter, owner TailOwner, at int64) *Tail {
	if g.tail.unsure || g.file.Load() == nil {
		return nil
	}
	b := g.Buffer()
	if b == nil {
		b = w.NewBuffer(g.opened.File, owner)
		g.opened.buffer.Store(b)
		g.tail.witness.CompareAndSwap(0, at+magicAt)
	}
	return b
}

// RestoreBuffer buffers the end of a recovered segment, which its file lacks. Nobody else has g yet.
func (g *Segment) RestoreBuffer(w *TailWriter, owner TailOwner, rest *journal.UnwrittenError) error {
	if _, err := g.Open(); err != nil {
		return err
	}
	g.Unsynced = true
	g.writtenTo.Store(rest.Position)
	g.OpenBuffer(w, owner, rest.Position).Restore(rest.Position, rest.Batches)
	return nil
}

// Flush writes the buffered bytes to the file, without a sync. The caller holds a reference.
func (g *Segment) Flush() error { return g.Buffer().Flush() }
