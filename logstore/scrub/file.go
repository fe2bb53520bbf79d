package scrub

import (
	"errors"
	"io/fs"
	"path/filepath"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/logfile"
	"kaas/logstore/recovery"
	"kaas/logstore/segment"
)

const fileVersion = "1\n"

// damageFile is the content of kaas-damage. docs/dev/formats/damage.md describes it.
type damageFile struct {
	// Segments is keyed by base offset.
	Segments map[int64][]logfile.DamagedRange `json:"segments"`
}

// readFile returns what the file in a partition's directory names.
func readFile(fsys vfs.FS, dir string) (f damageFile, err error) {
	content, err := vfs.ReadFile(fsys, filepath.Join(dir, recovery.DamageName), limits.StoreFileBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return f, nil
	}
	if err == nil {
		err = checkpoint.Unseal(content, fileVersion, &f)
	}
	return f, err
}

// writeFile stores the damage that a log's segments have, and removes the file if they have none.
func writeFile(fsys vfs.FS, dir string, segments []*segment.Segment) error {
	f := damageFile{Segments: map[int64][]logfile.DamagedRange{}}
	for _, g := range segments {
		if ranges := g.Damage(); ranges != nil {
			f.Segments[g.BaseOffset] = ranges
		}
	}
	name := filepath.Join(dir, recovery.DamageName)
	if len(f.Segments) > 0 {
		return vfs.WriteFileAtomic(fsys, name, dir, checkpoint.Seal(fileVersion, f))
	}
	// The removal needs no sync, since Restore checks what a file says.
	return vfs.RemoveIfExists(fsys, name)
}
