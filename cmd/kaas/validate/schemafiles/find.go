package schemafiles

import (
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"kaas/registry/format"
	"kaas/registry/format/avroschema"
	"kaas/registry/state"
)

const adviceNotFound = "add its file, or name its subject in spec.references"

// find returns the file that an import means, or nil for one that is left to the schema's parser.
func (r *resolver) find(n *node, name string) (*file, error) {
	switch n.file.format {
	case format.Avro:
		return r.findAvro(n, name)
	case format.Protobuf:
		return r.findProto(n, name)
	}
	return r.findJSON(n, name)
}

func (r *resolver) findJSON(n *node, ref string) (*file, error) {
	hasID := func(f *file) bool {
		return slices.ContainsFunc(f.ids, func(id string) bool { return id == ref || strings.HasSuffix(id, "/"+plainPath(ref)) })
	}
	target, err := url.Parse(ref)
	if err != nil {
		return nil, errors.New("it is no URL")
	}
	if target.IsAbs() || strings.HasPrefix(ref, "/") { // nothing is fetched
		if hasID(n.file) {
			return nil, nil
		}
		return only(r.namedFiles(n, hasID))
	}
	f, err := n.tree.read(filepath.Join(filepath.Dir(n.file.path), target.Path), format.JSON)
	switch {
	case err == nil && f.path == n.file.path:
		return nil, nil
	case !errors.Is(err, fs.ErrNotExist):
		return f, err
	case hasID(n.file):
		return nil, nil
	}
	if f, err := only(r.namedFiles(n, hasID)); f != nil || err != nil {
		return f, err
	}
	if f := r.fileOfSubject(n, plainPath(ref)); f != nil {
		return f, nil
	}
	return nil, fmt.Errorf("%w; %s", err, adviceNotFound)
}

// findProto has no -I flags, so it tries the roots that the file's own place allows. An import from
// another root, as in a buf workspace, is found by the end of its path.
func (r *resolver) findProto(n *node, name string) (*file, error) {
	if !fs.ValidPath(name) {
		return nil, errors.New("the path of an import must be relative to a root, without . and ..")
	}
	roots := slices.Collect(n.tree.around(n.file.path))
	packageDir := filepath.FromSlash("/" + strings.ReplaceAll(n.file.protoPackage, ".", "/"))
	if root, ok := strings.CutSuffix(roots[0], packageDir); ok && slices.Contains(roots, root) {
		roots = slices.Insert(roots, 0, root)
	}
	for _, root := range roots {
		path := filepath.Join(root, name)
		if _, err := os.Lstat(path); err == nil && path != n.file.path {
			return n.tree.read(path, format.Protobuf)
		}
	}
	endsRight := func(path string) bool { return strings.HasSuffix(filepath.ToSlash(path), "/"+name) }
	if f, err := only(r.namedFiles(n, func(f *file) bool { return endsRight(f.path) })); f != nil || err != nil {
		return f, err
	}
	if f := r.fileOfSubject(n, name); f != nil {
		return f, nil
	}
	f, err := n.search(func(path string) (*file, error) {
		if !endsRight(path) {
			return nil, nil
		}
		return n.tree.read(path, format.Protobuf)
	})
	if f == nil && err == nil {
		err = errors.New("there is no such file; " + adviceNotFound)
	}
	return f, err
}

// findAvro prefers a file that is about the type to one that has it within another.
func (r *resolver) findAvro(n *node, fullName string) (*file, error) {
	name := avroschema.Qualify(fullName, "")
	var unreadable error
	for _, defines := range []func(*file) bool{
		func(f *file) bool { return slices.Contains(f.avro.Top, name) },
		func(f *file) bool { return f.avro.Defined[name] },
		func(f *file) bool { return f.avro.Defined[avroschema.Name{Simple: name.Simple}] },
	} {
		if whole := n.file.whole; whole != nil && defines(whole) {
			return whole.partWith(defines), nil
		}
		f, err := only(r.namedFiles(n, defines))
		if f != nil {
			return f.partWith(defines), nil
		}
		if err != nil {
			return nil, err
		}
		f, err = n.search(func(path string) (*file, error) {
			if extension(path) != ".avsc" {
				return nil, nil
			}
			f, err := n.tree.read(path, format.Avro)
			if err != nil && unreadable == nil {
				unreadable = err
			}
			if err != nil || !defines(f) {
				return nil, nil
			}
			return f.partWith(defines), nil
		})
		if f != nil || err != nil {
			return f, err
		}
	}
	switch {
	case n.needsRegistry: // a reference may bring types of any name
		return nil, nil
	case unreadable != nil:
		return nil, fmt.Errorf("no readable .avsc file defines this type; %w", unreadable)
	}
	return nil, errors.New("no .avsc file defines this type; correct the name, " + adviceNotFound)
}

// namedFiles returns the matching schemas of the other manifests.
func (r *resolver) namedFiles(n *node, matches func(*file) bool) (files []*file) {
	for _, other := range r.named {
		if f := other.file; f != nil && f.path != n.file.path && f.format == n.file.format && matches(f) {
			files = append(files, f)
		}
	}
	return files
}

// fileOfSubject returns the schema of the manifest that has an import's name as its subject.
func (r *resolver) fileOfSubject(n *node, name string) *file {
	holder := r.bySubject[state.Qualify(state.ContextOf(n.schema.KafkaName()), name)]
	if holder == nil || !slices.Contains(r.named, holder) {
		return nil
	}
	return holder.file
}

// search widens from the directory of the node's file until there is a match.
func (n *node) search(match func(path string) (*file, error)) (*file, error) {
	for dir := range n.tree.around(n.file.path) {
		paths, err := n.tree.list(dir)
		if err != nil {
			return nil, err
		}
		var beside, below []*file
		for _, path := range paths {
			f, err := match(path)
			switch {
			case err != nil:
				return nil, err
			case f == nil || f.path == n.file.path:
			case filepath.Dir(path) == dir:
				beside = append(beside, f)
			default:
				below = append(below, f)
			}
		}
		if len(beside) > 0 {
			return only(beside)
		}
		if len(below) > 0 {
			return only(below)
		}
	}
	return nil, nil
}

// only returns nil for no files, and an error for files that differ.
func only(files []*file) (*file, error) {
	for _, f := range files {
		if f.text != files[0].text {
			return nil, fmt.Errorf("both %s and %s match; name the subject in spec.references", files[0].name, f.name)
		}
	}
	if len(files) == 0 {
		return nil, nil
	}
	return files[0], nil
}
