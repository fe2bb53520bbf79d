package backup

import (
	"path/filepath"
	"slices"

	"kaas/archive/bucket"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/registry/schemaids"
)

// readSchemaIDs adds the marks of the highest schema ids, because the records may outlive _schemas.
func readSchemaIDs(home string, into *[]file) error {
	marks, err := schemaids.At(vfs.VolumeAt(vfs.OS, home), home).Read()
	*into = appendMarks(*into, marks)
	return err
}

func appendMarks(files []file, marks schemaids.Marks) []file {
	for _, path := range marks.Paths() {
		files = append(files, file{Path: path, Mode: 0o644})
	}
	return files
}

// keepSchemaIDs keeps the backup's marks where the volume has lost them. No instruction lowers one.
func keepSchemaIDs(m *manifest, before []bucket.File) {
	marks := schemaids.Marks{}
	takeMark := func(f file) bool {
		isMark := filepath.Dir(f.Path) == layout.SchemaIDsName
		if isMark {
			marks.AddFile(filepath.Base(f.Path))
		}
		return isMark
	}
	for _, f := range before {
		takeMark(file(f))
	}
	m.Files = appendMarks(slices.DeleteFunc(m.Files, takeMark), marks)
}
