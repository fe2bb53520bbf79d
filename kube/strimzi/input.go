package strimzi

import (
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kaas/internal/limits"
	"kaas/kube/filestore"
)

// readPath reads a file, a directory tree, or stdin for "-".
func (c *conversion) readPath(path string, stdin io.Reader) error {
	if path == "-" {
		return c.read("stdin", stdin)
	}
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if !info.IsDir() {
		return c.readFile(path)
	}
	root := path + string(filepath.Separator) // makes WalkDir follow a symbolic link
	return filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		hidden := err == nil && name != root && strings.HasPrefix(entry.Name(), ".")
		switch {
		case hidden && entry.IsDir():
			return filepath.SkipDir
		case err != nil || hidden || entry.IsDir():
			return err
		}
		isManifest := slices.Contains([]string{".yaml", ".yml", ".json"}, strings.ToLower(filepath.Ext(name)))
		switch target, err := os.Stat(name); {
		case err != nil && isManifest:
			return err
		case err == nil && target.IsDir():
			c.report(Finding{Level: Warning, Where: name, Message: "a symbolic link to a directory is not followed; name it with -f"})
		case err == nil && isManifest && target.Mode().IsRegular():
			return c.readFile(name)
		}
		return nil
	})
}

func (c *conversion) readFile(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer file.Close()
	return c.read(path, file)
}

func (c *conversion) read(name string, from io.Reader) error {
	content, err := io.ReadAll(io.LimitReader(from, limits.ImportFileBytes+1))
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	if len(content) > limits.ImportFileBytes {
		return fmt.Errorf("%s is larger than %d MiB; split it", name, limits.ImportFileBytes>>20)
	}
	documents, err := filestore.ReadDocuments(string(content))
	if err != nil {
		c.report(Finding{Level: Error, Where: name, Message: err.Error()})
	}
	for _, document := range documents {
		c.resources = append(c.resources, &resource{conversion: c, Document: document, where: name + ": " + document.Position})
	}
	return nil
}

// valueAt returns the value below a path of keys, or nil.
func valueAt(tree any, path ...string) any {
	for _, key := range path {
		mapping, _ := tree.(map[string]any)
		tree = mapping[key]
	}
	return tree
}

// at returns the value below a path of keys, or the zero value if it is absent or of another type.
func at[T any](tree any, path ...string) T {
	value, _ := valueAt(tree, path...).(T)
	return value
}
