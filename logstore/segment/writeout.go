package segment

import "os"

var pageBytes = int64(os.Getpagesize())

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

// SyncWritten is Sync for the bytes that WriteOut has sent.
func (g *Segment) SyncWritten() error {
	f, err := g.Open()
	if err != nil {
		return err
	}
	if err := f.SyncWritten(); err != nil {
		return err
	}
	if err := g.checkTail(f, g.writtenTo.Load()); err != nil {
		return err
	}
	return g.SyncTxnIndex()
}
