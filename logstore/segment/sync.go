package segment

import (
	"os"

	"kaas/internal/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

var pageBytes = int64(os.Getpagesize())

// Sync makes the .log, with what is buffered, and the transaction index durable. The caller holds a
// reference.
func (g *Segment) Sync() error {
	var f vfs.File
	var err error
	if opened := g.cached.file.Load(); opened != nil { // not by Open: a sync is no reason to keep the file open
		f = opened.File
	} else if f, err = g.Open(); err != nil {
		return err
	}
	size := g.SizeBytes.Load()
	if err := g.Flush(); err != nil {
		return err
	}
	g.end.unsynced.Store(false)
	if err := f.Datasync(); err != nil {
		return err
	}
	if err := g.Buffer().Err(); err != nil {
		return err
	}
	if err := g.checkReplayed(); err != nil {
		return err
	}
	g.writtenTo.Store(size)
	if err := g.end.check(f, size); err != nil {
		return err
	}
	return g.Txns.Sync()
}

// NoteReplayed says that a recovery has left the end of a segment unsynced. Nobody uses g yet.
func (g *Segment) NoteReplayed(r *journal.Replayed) {
	g.Unsynced = true
	g.writtenTo.Store(r.Position)
	g.replayed.Store(new(r.Expected))
}

// checkReplayed follows a sync. The previous process may have met a failed write-back, after which
// the sync of the same pages can succeed without writing them. An error is that of a failed sync.
func (g *Segment) checkReplayed() error {
	expected := g.replayed.Load()
	if expected == nil {
		return nil
	}
	if err := vfs.CheckOnDisk(g.env.fs, g.Path(layout.LogSuffix), *expected); err != nil {
		return err
	}
	g.replayed.Store(nil)
	return nil
}

// SyncEnd lets the file end where the log does, and makes that and the transaction index durable.
// synced says that the batches are durable already; otherwise their sync will cover the end too. It
// must not be repeated after an error, because a failed sync loses pages. The caller holds a
// reference, and nobody else appends or syncs.
func (g *Segment) SyncEnd(synced bool) error {
	if err := g.Preallocated.Free(); err != nil {
		return err
	}
	if synced && g.end.unsynced.Swap(false) {
		if err := g.cached.file.Load().Datasync(); err != nil {
			return err
		}
	}
	return g.Txns.Sync()
}

// UnwrittenBytes is how much of the log has been neither synced nor sent by WriteOut.
func (g *Segment) UnwrittenBytes() int64 {
	written := g.writtenTo.Load()
	return g.SizeBytes.Load() - written
}

// WrittenTo reports whether the bytes before a position have been synced or sent by WriteOut.
func (g *Segment) WrittenTo(position int64) bool {
	return g.writtenTo.Load() >= min(position, g.SizeBytes.Load())
}

// WriteOut sends about maxBytes of the unwritten bytes to the volume, and returns how many. It
// leaves out a partial last page, unless that has bytes before the position needed. An error is
// that of a failed sync. The caller holds a reference, and nobody else syncs.
func (g *Segment) WriteOut(needed, maxBytes int64) (int64, error) {
	from, size := g.writtenTo.Load(), g.SizeBytes.Load()
	to := max(size/pageBytes*pageBytes, min(needed, size))
	to = min(to, from/pageBytes*pageBytes+max(maxBytes, pageBytes))
	if to <= from {
		return 0, nil
	}
	f, err := g.Open()
	if err != nil {
		return 0, err
	}
	if g.Buffer().InFile(to) < to {
		if err := g.Flush(); err != nil {
			return 0, err
		}
	}
	if err := f.WriteOut(from, to); err != nil {
		return 0, err
	}
	g.writtenTo.Store(to)
	return to - from, nil
}

// SyncTo is Sync for the bytes before a position, up to which the segment is WrittenTo.
func (g *Segment) SyncTo(position int64) error {
	f, err := g.Open()
	if err != nil {
		return err
	}
	if err := f.SyncTo(position); err != nil {
		return err
	}
	if err := g.checkReplayed(); err != nil {
		return err
	}
	if err := g.end.check(f, g.writtenTo.Load()); err != nil {
		return err
	}
	return g.Txns.Sync()
}
