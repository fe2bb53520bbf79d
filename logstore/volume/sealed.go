package volume

import (
	"log/slog"
	"path/filepath"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// ReadCheckpoints reads the checkpoints and the inventory of a log directory that belongs to another
// process, and changes nothing. Unreadable ones count as missing.
func ReadCheckpoints(fsys vfs.FS, logger *slog.Logger, path string) (st State) {
	for name, into := range map[string]*map[checkpoint.Key][]int64{
		layout.RecoveryPointName: &st.RecoveryPoints, layout.LogStartName: &st.LogStarts, layout.CleanedToName: &st.CleanedTo,
	} {
		var err error
		if *into, err = checkpoint.ReadOffsets(fsys, filepath.Join(path, name), 1); err != nil {
			logger.Warn("checkpoint ignored", "file", filepath.Join(path, name), "reason", err)
		}
	}
	d := &Dir{Path: path, fs: fsys, logger: logger, inventory: new(inventory)}
	st.Listed = d.readInventory(&st)
	return st
}
