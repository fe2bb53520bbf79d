package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/kube/filestore"
	"kaas/logstore/layout"
)

// trashDepth ends a loop of symbolic links below trash/.
const trashDepth = 16

// readHomeFiles reads the resources and the trash into an empty list. Of resources/ it takes only
// manifests and their journal, because a checkout there has other files, and some hold secrets.
func readHomeFiles(home string, sieve *filestore.Sieve, into *[]file) error {
	read := func(path string, isLink bool) error { return readHomeFile(home, path, isLink, into) }
	resources, contents := filepath.Join(home, layout.ResourcesName), map[string][]byte{}
	if err := filestore.EachFile(vfs.OS, resources, read); err != nil {
		return err
	}
	for _, f := range *into {
		contents[filepath.Join(home, f.Path)] = f.Content
	}
	foreign := sieve.Foreign(resources, contents)
	*into = slices.DeleteFunc(*into, func(f file) bool { return foreign[filepath.Join(home, f.Path)] })
	trash := filepath.Join(home, layout.TrashName)
	if _, err := os.Lstat(trash); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return eachTrashFile(trash, 0, read)
}

func eachTrashFile(dir string, depth int, visit func(path string, isLink bool) error) error {
	if depth > trashDepth {
		return fmt.Errorf("%s is nested too deeply; is there a loop of symbolic links?", dir)
	}
	entries, err := vfs.OS.List(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		switch path := filepath.Join(dir, e.Name); {
		case strings.HasPrefix(e.Name, ".") || strings.HasSuffix(e.Name, tmpSuffix):
		case e.Dir:
			err = eachTrashFile(path, depth+1, visit)
		default:
			err = visit(path, e.Link)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// readHomeFile passes over what is not a regular file. It follows a symbolic link, and makes its
// file read-only, which is how the broker treats a link.
func readHomeFile(home, path string, isLink bool, into *[]file) error {
	info, err := os.Stat(path)
	switch {
	case isLink && errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil || !info.Mode().IsRegular():
		return err
	}
	f := file{Mode: info.Mode().Perm()}
	if isLink {
		f.Mode &^= 0o222
	}
	if f.Path, err = filepath.Rel(home, path); err != nil {
		return err
	}
	f.Content, err = vfs.ReadFile(vfs.OS, path, limits.BackupFileBytes)
	*into = append(*into, f)
	return err
}
