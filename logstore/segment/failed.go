package segment

import (
	"sync"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// This file is for segments of which a write has failed, or may have.

// CloseFailed closes the file of a segment whose log is offline, unless somebody is using it. A
// later reader opens it again, read-only. The buffer is stopped. lock is Log.mu.
func (g *Segment) CloseFailed(lock sync.Locker) (closed bool) {
	lock.Lock()
	// Without a reference nobody can acquire the segment, so nobody sees its file go.
	if !g.refs.CompareAndSwap(1, 0) {
		lock.Unlock()
		return g.refs.Load() == 0
	}
	g.mu.Lock() // until the file is closed, so that the next descriptor does not overlap with it
	defer g.mu.Unlock()
	f := g.file.Swap(nil)
	g.openFlag = vfs.ReadOnly
	g.tail.unsure = false // the end of the file is the recovery's concern
	g.aheadMu.Lock()
	g.forgetAhead()
	g.aheadMu.Unlock()
	g.refs.Store(1)
	lock.Unlock()
	if f == nil {
		return true
	}
	g.env.files.open.Add(-1)
	if err := f.Close(); err != nil { // the recovery trusts nothing that was not synced
		g.env.logger.Debug("close of a failed log", "file", g.Path(layout.LogSuffix), "error", err)
	}
	return true
}

// Detach replaces the slice's bytes with a copy in memory, which ends before the first damaged
// batch. It fails if that is the first one, or if w has no memory. It blocks.
func (s *Slice) Detach(w *TailWriter) error {
	if s.inMemory() {
		return nil
	}
	c, err := w.ReadChunk(s.Offset, s.Len, s.CopyIntact)
	if err != nil {
		return err
	}
	s.releaseChunk()
	s.Cut(0, int(c.End()-c.Base()))
	s.chunk, s.chunkAt, s.Mem = c, uint32(s.Offset), nil
	return nil
}

// OnColdRead names a check for reads of an active segment that has lost pages from the cache. Its
// error fails the read. Call it before the first segment is made.
func (e *Env) OnColdRead(check func(*Segment) error) { e.checkColdRead = check }

func (g *Segment) checkColdRead() error {
	if g.env.checkColdRead == nil || g.Sealed.Load() || !g.isCold(g.missedMs.Load()) {
		return nil
	}
	return g.env.checkColdRead(g)
}

// shareError is given the error of a system call that used the file's descriptor directly.
func (g *Segment) shareError(err error) {
	if f := g.file.Load(); f != nil {
		vfs.ShareError(f.File, err)
	}
}
