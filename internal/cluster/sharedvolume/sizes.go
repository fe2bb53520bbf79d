package sharedvolume

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"

	"kaas/internal/base/atomicfile"
	"kaas/internal/base/limits"
	"kaas/internal/base/uncached"
	"kaas/internal/base/vfs"
	"kaas/internal/cluster/assignment"
	"kaas/logstore/layout"
	"kaas/meta"
)

// Sizes are bytes by topic id and partition.
type Sizes map[meta.UUID]map[int32]int64

const sizesVersion = 1

type sizesFile struct {
	Version int   `json:"version"`
	Topics  Sizes `json:"topics"`
}

// WriteSizes replaces the report of an incarnation. It is advice for balancing and is not synced.
func (p *Pool) WriteSizes(id assignment.IncarnationID, sizes Sizes) error {
	content, err := json.Marshal(sizesFile{sizesVersion, sizes})
	if err != nil {
		return err
	}
	fsys, name := p.Home().files.FS, filepath.Join(p.Home().dir(id), SizesName)
	file, err := fsys.OpenFile(name+layout.TemporarySuffix, vfs.Create|vfs.Truncate)
	if err != nil {
		return err
	}
	options := atomicfile.Options{Cleanup: atomicfile.Keep}
	return atomicfile.Replace(fsys, name+layout.TemporarySuffix, name, options, func() error {
		_, err := file.WriteAt(content, 0)
		return errors.Join(err, file.Close())
	})
}

// ReadSizes returns the last report of an incarnation, or nil if it has written none.
func (p *Pool) ReadSizes(id assignment.IncarnationID) (Sizes, error) {
	name := filepath.Join(p.Home().dir(id), SizesName)
	content, err := p.Home().files.ReadFile(name, limits.AssignmentEntryBytes)
	if uncached.IsAbsent(err) || err == nil && len(content) == 0 { // a power failure may leave it empty
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var file sizesFile
	if err := json.Unmarshal(content, &file); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	if file.Version != sizesVersion {
		return nil, fmt.Errorf("%s has version %d, and this kaas reads version %d", name, file.Version, sizesVersion)
	}
	return file.Topics, nil
}
