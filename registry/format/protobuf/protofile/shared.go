package protofile

import (
	"errors"

	"github.com/bufbuild/protocompile/linker"

	"kaas/internal/limits"
	"kaas/registry/format"
)

// Imports are linked references, for format.Input.Imports.
type Imports struct {
	// parsed has no syntax trees.
	parsed    map[string]*source
	linked    map[string]linker.File
	sizeBytes int
}

// Bytes implements format.Imports.
func (i *Imports) Bytes() int64 { return int64(i.sizeBytes) }

// AreRetained implements format.Imports. The registry keeps no descriptors of a schema.
func (i *Imports) AreRetained() bool { return false }

var errNotShared = errors.New("the references depend on the schema that imports them")

// CompileImports links references once for many schemas.
func CompileImports(references []format.Reference) (*Imports, error) {
	c := newCompiler(format.Input{References: references})
	for _, r := range references {
		if err := c.parse(r.Name); err != nil {
			return nil, err
		}
	}
	if err := c.checkLookups(); err != nil {
		return nil, err
	}
	for _, r := range references {
		if _, err := c.link(r.Name); err != nil {
			return nil, err
		}
	}
	// restoreMapEntries would change the files that declare an entry.
	if c.linked[RootName] != nil || len(c.DeclaredEntries) > 0 {
		return nil, errNotShared
	}
	imports := &Imports{parsed: c.parsed, linked: c.linked, sizeBytes: c.sizeBytes()}
	for _, file := range c.parsed {
		file.tree = nil
	}
	return imports, nil
}

// isLinked is false for a built-in file that is used as it is.
func (i *Imports) isLinked(name string) bool {
	_, linked := i.linked[name].(linker.Result)
	return linked
}

// parseShared counts a file of c.shared, as parse would.
func (c *compiler) parseShared(name string) error {
	file := c.shared.parsed[name]
	c.parsed[name] = file
	c.nodes += file.nodes
	c.nameBytes += file.nameBytes
	c.extensionRanges += file.extensionRanges
	if c.nodes > limits.ProtobufNodes || c.extensionRanges > maxExtensionRanges {
		return ErrTooLarge
	}
	return c.parseImports(file)
}

// linkShared notes a file of c.shared and its imports, as link would.
func (c *compiler) linkShared(name string) (linker.File, error) {
	file := c.shared.linked[name]
	for i := range file.Imports().Len() {
		if _, err := c.link(file.Imports().Get(i).Path()); err != nil {
			return nil, err
		}
	}
	c.files = append(c.files, file)
	if c.parsed[name] == nil && googleImport(name) == nil {
		c.Missing = append(c.Missing, name)
	}
	return file, nil
}
