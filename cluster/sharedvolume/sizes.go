package sharedvolume

import (
	"encoding/json"
	"fmt"
	"path/filepath"

	"kaas/cluster/assignment"
	"kaas/internal/limits"
	"kaas/internal/vfs"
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

// WriteSizes replaces the report of an incarnation.
//
// The report is only advice for balancing, but it is synced before it gets its name. On CephFS, a
// reader on another node makes the writer flush what it has buffered. If an OSD hangs, the writer
// cannot, and the MDS evicts its node.
func (p *Pool) WriteSizes(id assignment.IncarnationID, sizes Sizes) error {
	content, err := json.Marshal(sizesFile{sizesVersion, sizes})
	if err != nil {
		return err
	}
	dir := p.Home().dir(id)
	return vfs.WriteFileAtomic(p.Home().files.FS, filepath.Join(dir, layout.SizesName), dir, content)
}

// ReadSizes returns the last report of an incarnation, or nil if it has written none.
func (p *Pool) ReadSizes(id assignment.IncarnationID) (Sizes, error) {
	name := filepath.Join(p.Home().dir(id), layout.SizesName)
	content, err := p.Home().files.ReadFile(name, limits.AssignmentEntryBytes)
	// Earlier releases do not sync it, so a power failure may have left it empty.
	if vfs.IsAbsent(err) || err == nil && len(content) == 0 {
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
