package volume

import (
	"log/slog"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
)

// ReadListed returns the partitions that a log directory should hold. It takes no lock and writes nothing.
func ReadListed(fsys vfs.FS, logger *slog.Logger, path string) map[checkpoint.Key]Listed {
	d := &Dir{Path: path, fs: fsys, logger: logger, inventory: new(inventory)}
	return d.readInventory(&State{})
}
