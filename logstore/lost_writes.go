package logstore

import (
	"path/filepath"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/segment"
)

// The journal lets a log go without a sync for a minute. This file finds writes that are lost
// meanwhile, before a consumer reads what is in their place.

// shareErrors returns fsys with vfs.ShareErrors, unless the kernel does that for all log directories.
func (s *Store) shareErrors(fsys vfs.FS) vfs.FS {
	local, network, halfCreates := true, false, false
	for _, dir := range s.options.Dirs {
		if vfs.IsOS(s.options.FS) {
			dir = vfs.NearestExisting(dir)
		}
		local = local && vfs.VolumeAt(s.options.FS, dir).Local
		network = network || s.options.FS.OnNetwork(dir)
		halfCreates = halfCreates || vfs.HalfCreates(s.options.FS, dir)
	}
	if !network && (local || s.options.InMemory) {
		return fsys
	}
	if halfCreates {
		fsys = vfs.ReplaceHalfCreated(fsys)
	}
	return vfs.ShareErrors(fsys, network, func(name string) {
		if p := s.ownerOf(name); p != nil && p.Err() == nil {
			go p.Files().Sync() // it fails if records are at stake; the caller may hold any lock
		}
	})
}

// ownerOf returns the partition in whose directory a file is, or nil.
func (s *Store) ownerOf(name string) *Partition {
	topic, partition, ok := layout.ParsePartitionDir(filepath.Base(filepath.Dir(name)))
	if !ok {
		return nil
	}
	return s.Get(topic, partition)
}

// checkWriteBack is Files.CheckWriteBack for the log of g.
func (s *Store) checkWriteBack(g *segment.Segment) error {
	if p := s.ownerOf(g.Path(layout.LogSuffix)); p != nil {
		return p.Files().CheckWriteBack(g)
	}
	return nil
}
