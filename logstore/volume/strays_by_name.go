package volume

import (
	"errors"
	"io/fs"
	"slices"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// First returns the path of a directory of this partition that was set aside, whatever its topic id, or "".
// It skips directories that an operator has removed since the start.
func (s *Strays) First(fsys vfs.FS, key checkpoint.Key) string {
	s.mu.Lock()
	candidates := slices.Clone(s.byName[layout.StrayStem(key.Topic, key.Partition)])
	s.mu.Unlock()
	for _, c := range candidates {
		if _, err := fsys.Stat(c.Path); !errors.Is(err, fs.ErrNotExist) {
			return c.Path
		}
	}
	return ""
}
