package segment

import (
	"path/filepath"

	"kaas/internal/vfs"
)

// Pacer keeps the reads and index writes of segments from delaying the commits of their volume.
type Pacer interface {
	// ReadBytes is the size of a read from the volume, or 0 if reads need no pacing now.
	ReadBytes() int64
	// Read calls read when it is its turn.
	Read(bytes int64, read func() error) error
	// ChoreFS is the file system for files that no producer waits for.
	ChoreFS() vfs.FS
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

func (g *Segment) choreFS() vfs.FS {
	if pacer := g.pacer(); pacer != nil {
		return pacer.ChoreFS()
	}
	return g.env.fs
}
