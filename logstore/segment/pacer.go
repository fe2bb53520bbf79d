package segment

import (
	"path/filepath"

	"kaas/internal/base/vfs"
)

// Pacer keeps the reads and index writes of segments from delaying the commits of their volume.
type Pacer interface {
	// ReadBytes is the size of a read from the volume, or 0 if reads need no pacing now.
	ReadBytes() int64
	// Read calls read when it is its turn.
	Read(bytes int64, read func() error) error
	// SyncFile is f.Datasync after a write of the bytes from..to.
	SyncFile(f vfs.File, from, to int64) error
}

// SetPacer sets the pacer of a log directory. Call it before the store is open.
func (e *Env) SetPacer(logDir string, pacer Pacer) {
	if e.pacers == nil {
		e.pacers = map[string]Pacer{}
	}
	e.pacers[filepath.Clean(logDir)] = pacer
}

// pacer is nil for a segment outside the log directories.
func (g *Segment) pacer() Pacer { return g.env.pacers[filepath.Dir(g.dir)] }

func (g *Segment) syncIndexFile(f vfs.File, from, to int64) error {
	if pacer := g.pacer(); pacer != nil {
		return pacer.SyncFile(f, from, to)
	}
	return f.Datasync()
}
