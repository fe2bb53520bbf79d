package trash

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"

	"kaas/internal/vfs"
	"kaas/meta"
)

// In cluster mode the entries are in the assignment log, see cluster/lifecycle. The directory has
// the files with their committed offsets, and the entries that standalone mode has left.

const offsetsSuffix = ".offsets"

// ErrLost says that a file is missing or damaged, so that reading it again will not help.
var ErrLost = errors.New("the file is missing or damaged")

// WriteOffsets durably writes an entry's offsets to a file with a new name. removal is the version
// of the assignment log that moved the topic to the trash.
func (d Dir) WriteOffsets(e *Entry, removal int64) (name string, err error) {
	name = fmt.Sprintf("%s.%d.%s%s", e.ID(), removal, rand.Text(), offsetsSuffix)
	return name, d.writeAs(e, filepath.Join(d.Path, name))
}

// ReadOffsets reads a file of WriteOffsets, or an entry of standalone mode.
func (d Dir) ReadOffsets(id meta.UUID, name string) ([]meta.CommittedOffset, error) {
	e, err := d.readFile(id, filepath.Join(d.Path, filepath.Base(name)))
	if err == nil {
		return e.committedOffsets(), nil
	}
	if _, isSystemError := errors.AsType[syscall.Errno](err); !isSystemError || errors.Is(err, fs.ErrNotExist) {
		err = fmt.Errorf("%w: %w", ErrLost, err)
	}
	return nil, err
}

// FileName is the name of the entry's file in standalone mode.
func (e *Entry) FileName() string { return e.ID().String() + entrySuffix }

// StandaloneEntries returns the entries that have files, and those whose purge was interrupted.
// The error names the files that cannot be read.
func (d Dir) StandaloneEntries() (entries, purging []*Entry, err error) {
	entries, err = d.list(entrySuffix)
	purging, purgingErr := d.list(purgingSuffix)
	return entries, purging, errors.Join(err, purgingErr)
}

// File is a file that belongs to one topic id.
type File struct {
	Name string
	ID   meta.UUID
	// Removal is the argument of WriteOffsets, or 0 for a file of standalone mode.
	Removal int64
}

// Files lists the directory. On a network volume the list may be out of date.
func (d Dir) Files() (files []File, err error) {
	listed, err := d.FS.List(d.Path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	for _, l := range listed {
		parts := strings.Split(l.Name, ".")
		id, idErr := meta.ParseUUID(parts[0])
		if idErr != nil || l.Dir || len(parts) < 2 {
			continue
		}
		removal, _ := strconv.ParseInt(parts[1], 10, 64) // a suffix of standalone mode gives 0
		files = append(files, File{l.Name, id, removal})
	}
	return files, err
}

// RemoveFile removes a file, unless another broker has done so.
func (d Dir) RemoveFile(f File) error {
	return vfs.RemoveIfExists(d.FS, filepath.Join(d.Path, f.Name))
}
