// Package schemaids keeps the highest schema ids of a volume outside the topic _schemas. Records and
// clients have those ids for longer than the topic may exist.
//
// A mark is an empty file whose name has a scope and an id. It is raised by creating the higher name
// before the lower one is removed. So neither a crash nor a replaced leader can lower it, and it
// needs no free block. docs/dev/formats/schemas.md has the format.
package schemaids

import (
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

const (
	// All is the scope of a gap, which all contexts leave.
	All = "all"
	// Mirror is the scope of a volume with another cluster's records. It counts for a registry whose
	// topic is no copy, and which therefore does not know that cluster's ids.
	Mirror = "mirror"
)

// The Mirror mark is above what a source counts up to. It is random, because the source may be a
// mirror too, and it leaves 500 million ids.
const (
	mirrorLowest = 1 << 30
	mirrorChoice = 1 << 29
)

// Scope returns that of a context, whose name may be too long for a file.
func Scope(context string) string { return fmt.Sprintf("%.12x", sha256.Sum256([]byte(context))) }

// Marks has the highest id of each scope.
type Marks map[string]int32

// Add raises a mark in memory.
func (m Marks) Add(scope string, id int32) {
	if id > m[scope] {
		m[scope] = id
	}
}

// PrecedeMirror reports whether the volume has had schemas, and no mirror yet. A source may have
// given their ids to other schemas.
func (m Marks) PrecedeMirror() bool {
	for scope := range m {
		if scope != All {
			return m[Mirror] == 0
		}
	}
	return false
}

// AddFile raises a mark to what the name of its file says. It ignores other names.
func (m Marks) AddFile(name string) {
	scope, digits, _ := strings.Cut(name, ".")
	if id, err := strconv.ParseInt(digits, 10, 32); err == nil {
		m.Add(scope, int32(id))
	}
}

// Paths returns the files of the marks in order, relative to the home directory.
func (m Marks) Paths() (paths []string) {
	for scope, id := range m {
		paths = append(paths, filepath.Join(layout.SchemaIDsName, fileName(scope, id)))
	}
	slices.Sort(paths)
	return paths
}

func fileName(scope string, id int32) string { return fmt.Sprintf("%s.%d", scope, id) }

// Dir is the directory of one volume's marks. Several brokers may use it at once.
type Dir struct {
	volume vfs.Volume
	path   string
}

// At returns the directory in a home directory. It is created with the first mark.
func At(volume vfs.Volume, home string) *Dir {
	return &Dir{volume, filepath.Join(home, layout.SchemaIDsName)}
}

// Read returns the present marks. It ignores other files.
func (d *Dir) Read() (Marks, error) {
	entries, err := d.volume.List(d.path)
	if err != nil {
		return nil, err
	}
	marks := Marks{}
	for _, e := range entries {
		marks.AddFile(e.Name)
	}
	return marks, nil
}

// Raise makes the wanted marks durable, and adds them to known, which comes from Read.
func (d *Dir) Raise(known, wanted Marks) error {
	var raised []string
	for scope, id := range wanted {
		if id > known[scope] {
			raised = append(raised, scope)
		}
	}
	if len(raised) == 0 {
		return nil
	}
	if err := d.volume.MakeDir(d.path); err != nil {
		return err
	}
	for _, scope := range raised {
		name := filepath.Join(d.path, fileName(scope, wanted[scope]))
		if err := d.volume.WriteSynced(name, vfs.Create, nil); err != nil {
			return err
		}
	}
	if err := d.volume.FS.SyncDir(d.path); err != nil {
		return err
	}
	for _, scope := range raised {
		if lower := known[scope]; lower > 0 {
			_ = d.volume.Remove(filepath.Join(d.path, fileName(scope, lower))) // a lower mark does no harm
		}
		known[scope] = wanted[scope]
	}
	return nil
}

// NoteMirror sets the Mirror mark, unless known has it.
func (d *Dir) NoteMirror(known Marks) error {
	if known[Mirror] > 0 {
		return nil
	}
	return d.Raise(known, Marks{Mirror: mirrorLowest + rand.Int32N(mirrorChoice)})
}
