//go:build linux

package filestore

import (
	"maps"
	"slices"
)

// UnreadablePaths returns the files that could not be read, sorted. It may wait for a write to the disk.
func (s *Store) UnreadablePaths() (paths []string) {
	if s.UnreadableFiles() == 0 {
		return nil
	}
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	for _, path := range slices.Sorted(maps.Keys(s.index.files)) {
		if s.index.files[path].broken != nil {
			paths = append(paths, path)
		}
	}
	return paths
}
