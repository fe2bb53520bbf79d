package schemafiles

import (
	"errors"
	"fmt"
	"io/fs"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kaas/cmd/kaas/cli"
	"kaas/internal/limits"
	"kaas/registry/format"
)

// tree is the only way to a file. CI prints schemas for pull requests that anybody may have written,
// so a tree gives out nothing outside the repository, and nothing hidden, such as .git/config.
type tree struct {
	// base is the directory that the user named, and root its work tree. Both are real paths.
	base, root string
	files      map[fileKey]loaded
	// listings has the .avsc and .proto files below each directory that was searched.
	listings map[string][]string
	entries  int
}

type fileKey struct {
	path   string
	format format.Type
}

type loaded struct {
	file *file
	err  error
}

// RealPath returns an absolute path without links.
func RealPath(path string) (string, error) {
	path, err := filepath.EvalSymlinks(path)
	if err != nil || filepath.IsAbs(path) {
		return path, err
	}
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	dir, err = filepath.EvalSymlinks(dir) // ".." leads to the real parent
	return filepath.Join(dir, path), err
}

// WorkTree returns the git work tree around a real path, or the path if there is none.
func WorkTree(dir string) string {
	for at := dir; ; at = filepath.Dir(at) {
		if isWorkTree(at) {
			return at
		}
		if at == filepath.Dir(at) {
			return dir
		}
	}
}

func isWorkTree(dir string) bool {
	_, err := os.Lstat(filepath.Join(dir, ".git"))
	return err == nil
}

func newTree(base string) (*tree, error) {
	base, err := RealPath(base)
	if err != nil {
		return nil, err
	}
	return &tree{base: base, root: WorkTree(base), files: map[fileKey]loaded{}, listings: map[string][]string{}}, nil
}

// name is a path for messages.
func (t *tree) name(path string) string {
	if relative, err := filepath.Rel(t.base, path); err == nil {
		return filepath.ToSlash(relative)
	}
	return path
}

func (t *tree) admit(path string) error {
	if relative, err := filepath.Rel(t.root, path); err != nil || !filepath.IsLocal(relative) {
		return errors.New("it lies outside the directory and its git work tree")
	}
	for part := range strings.SplitSeq(t.name(path), "/") {
		if strings.HasPrefix(part, ".") && part != ".." && part != "." {
			return errors.New("hidden files and directories are not read")
		}
	}
	return nil
}

// read returns a schema file. wanted is "" if its type is to follow from the file.
func (t *tree) read(path string, wanted format.Type) (*file, error) {
	key := fileKey{path, wanted}
	known, ok := t.files[key]
	if !ok {
		if known.file, known.err = t.load(path, wanted); known.err != nil {
			known = loaded{err: fmt.Errorf("%.300s: %w", t.name(path), known.err)}
		}
		t.files[key] = known
	}
	return known.file, known.err
}

func (t *tree) load(path string, wanted format.Type) (*file, error) {
	if err := t.admit(path); err != nil { // first, so that no error tells what exists out there
		return nil, err
	}
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return nil, withoutPath(err)
	}
	if err := t.admit(target); err != nil {
		return nil, fmt.Errorf("it is reached by a link, and %w", err)
	}
	info, err := os.Stat(target)
	switch {
	case err != nil:
		return nil, withoutPath(err)
	case !info.Mode().IsRegular():
		return nil, errors.New("it is not a regular file")
	case !slices.Contains([]string{".avsc", ".proto", ".json", ".yaml", ".yml"}, extension(target)):
		return nil, errors.New("a schema file must end in .avsc, .proto, .json, .yaml or .yml")
	case info.Size() > 4*limits.RegistrySchemaBytes: // UTF-16 with CRLF may shrink to the limit
		return nil, errTooLarge
	}
	text, err := cli.ReadSchemaFile(target, nil)
	if err != nil {
		return nil, err
	}
	f := &file{path: target, name: t.name(target), text: text}
	return f, f.decode(wanted)
}

var errTooLarge = fmt.Errorf("it has more than %d bytes, the limit of a schema", limits.RegistrySchemaBytes)

func withoutPath(err error) error {
	if pathError, ok := errors.AsType[*fs.PathError](err); ok {
		return pathError.Err
	}
	return err
}

func extension(path string) string { return strings.ToLower(filepath.Ext(path)) }

// around yields the directory of a file, and then each one above it up to the root.
func (t *tree) around(path string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for dir := filepath.Dir(path); yield(dir) && len(dir) > len(t.root); {
			dir = filepath.Dir(dir)
		}
	}
}

// list returns the files below a directory that may be imported by a name. It leaves out other
// checkouts, such as the one that --against names.
func (t *tree) list(dir string) ([]string, error) {
	if paths, ok := t.listings[dir]; ok {
		return paths, nil
	}
	entries, err := os.ReadDir(dir)
	if err != nil && !errors.Is(err, fs.ErrPermission) { // such as the volume of a container
		return nil, fmt.Errorf("%s: %w", t.name(dir), withoutPath(err))
	}
	if t.entries += len(entries); t.entries > limits.SchemaSearchEntries {
		return nil, fmt.Errorf("it is not among the nearest %d files; give its file a KafkaSchema", limits.SchemaSearchEntries)
	}
	var paths []string
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name())
		switch {
		case strings.HasPrefix(entry.Name(), "."):
		case entry.IsDir() && !isWorkTree(path):
			below, err := t.list(path)
			if err != nil {
				return nil, err
			}
			paths = append(paths, below...)
		case extension(path) == ".avsc" || extension(path) == ".proto":
			paths = append(paths, path)
		}
	}
	t.listings[dir] = paths
	return paths, nil
}
