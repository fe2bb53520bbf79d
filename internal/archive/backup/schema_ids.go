package backup

import (
	"kaas/internal/base/schemaids"
	"kaas/internal/base/uncached"
	"kaas/internal/base/vfs"
)

// readSchemaIDs adds the marks of the highest schema ids, because the records may outlive _schemas.
func readSchemaIDs(home string, into *[]file) error {
	marks, err := schemaids.At(uncached.At(vfs.OS, home), home).Read()
	for _, path := range marks.Paths() {
		*into = append(*into, file{Path: path, Mode: 0o644})
	}
	return err
}
