//go:build linux

package filestore

import (
	"errors"
	"io/fs"
	"path/filepath"
	"strings"

	"kaas/internal/limits"
	"kaas/internal/vfs"
)

// entryKind is what an entry of a resources directory is to the store.
type entryKind int

const (
	entryForeign entryKind = iota
	entryManifest
	entryDir
	entryLinkedDir // not followed
	entryTooDeep   // not read
)

// classify decides what is read as resources. depth is that of dir, and 0 for the root.
func classify(fsys vfs.FS, dir string, depth int, entry vfs.Entry) entryKind {
	switch {
	case !entry.Dir && isResourceFileName(entry.Name):
		return entryManifest
	case !entry.Dir || strings.HasPrefix(entry.Name, "."):
		return entryForeign
	case entry.Link && !isProjected(fsys, dir, entry.Name):
		return entryLinkedDir // it leads back into the tree or out of it
	case depth+1 == limits.ResourceDirDepth:
		return entryTooDeep
	}
	return entryDir
}

// isProjected says whether Kubernetes made a link, for a ConfigMap's items in a subdirectory.
func isProjected(fsys vfs.FS, dir, name string) bool {
	_, err := fsys.Stat(filepath.Join(dir, projectionLink, name))
	return err == nil
}

// EachFile visits what a store of dir reads: the manifests and the journal, in dir and in the
// directory beside it. A manifest may be a dangling link, or an irregular file.
func EachFile(fsys vfs.FS, dir string, visit func(path string, isLink bool) error) error {
	for _, root := range []string{dir, localDir(dir)} {
		if _, err := fsys.Stat(root); root != dir && errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if _, err := fsys.Stat(journalPath(root)); !errors.Is(err, fs.ErrNotExist) {
			if err := visit(journalPath(root), false); err != nil {
				return err
			}
		}
		if err := eachManifest(fsys, root, 0, visit); err != nil {
			return err
		}
	}
	return nil
}

func eachManifest(fsys vfs.FS, dir string, depth int, visit func(path string, isLink bool) error) error {
	entries, err := fsys.List(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name)
		switch classify(fsys, dir, depth, entry) {
		case entryManifest:
			err = visit(path, entry.Link)
		case entryDir:
			err = eachManifest(fsys, path, depth+1, visit)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
