package server

import (
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/volume"
	"kaas/meta/lineage"
)

// noteCopiedVolume treats a log directory that is a copy as a restore from the time of its last start,
// so that the registry skips the schema ids that may have been given out since. The log store leaves
// the gaps in the offsets.
func (s *Server) noteCopiedVolume() error {
	var startedMs int64
	for _, dir := range s.earlierLogDirs() {
		copied, err := volume.FindCopy(vfs.OS, dir)
		if err != nil { // it may be on a volume that has failed, which need not stop this broker
			s.logger.Warn("cannot check a log directory for lost schema ids", "dir", dir, "error", err)
		}
		if copied != nil {
			startedMs = max(startedMs, copied.StartedMs)
		}
	}
	if startedMs == 0 {
		return nil
	}
	home, dir := s.homeVolume()
	name := filepath.Join(dir, layout.RestoreNoteName)
	// Another broker may have found the copy already. A damaged note is replaced.
	if earlier, _ := lineage.ReadRestoreNote(home, name); earlier != nil && earlier.RestoredMs > startedMs {
		return nil
	}
	note := lineage.RestoreNote{RestoredMs: max(time.Now().UnixMilli(), startedMs+1), CutMs: startedMs}
	// The brokers of a cluster may start at once, so each has its own temporary file.
	temporary := filepath.Join(s.store.Known().Home(), layout.RestoreNoteName+layout.TemporarySuffix)
	err := vfs.Replace(home.FS, temporary, name, vfs.ReplaceOptions{SyncDir: dir}, func() error {
		return home.WriteSynced(temporary, vfs.Create|vfs.Truncate, note.Encode())
	})
	if err != nil {
		return fmt.Errorf("cannot note that the volume is a copy, which keeps schema ids unique: %w", err)
	}
	return nil
}

// earlierLogDirs returns the usable log directories of this broker, or those of a cluster's incarnations.
func (s *Server) earlierLogDirs() (dirs []string) {
	i := s.incarnation
	if i == nil {
		return slices.DeleteFunc(slices.Clone(s.store.Dirs()), s.store.Known().Unused)
	}
	for id := range i.log.Current().Incarnations {
		dirs = append(dirs, i.pool.Dirs(id)...)
	}
	return dirs
}
