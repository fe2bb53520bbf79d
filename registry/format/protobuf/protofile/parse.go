package protofile

import (
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"google.golang.org/protobuf/reflect/protoreflect"

	"kaas/internal/limits"
	"kaas/registry/format"
)

// Files that would be expensive to link are refused. Linking recurses over the nesting, builds the
// full name of each declaration, and looks for each name in every enclosing scope and along every
// path of public imports.
const (
	// maxExtensionRanges is the number of extension ranges in a schema and its imports.
	// Linking compares each with every extension.
	maxExtensionRanges = 500
	// maxImportPaths is the number of imports of one file, with each path through public imports.
	maxImportPaths = 1000
	// maxLookups bounds an estimate of the lookups that link the names of a schema.
	maxLookups = 5_000_000
)

// The errors of the limits. Each wraps format.ErrTooComplex.
var (
	ErrTooLarge = fmt.Errorf("%w: it has too many declarations or imports", format.ErrTooComplex)
	ErrTooDeep  = fmt.Errorf("%w: it is nested more than %d levels deep",
		format.ErrTooComplex, limits.ProtobufNesting)
	ErrLongName = fmt.Errorf("%w: a name has more than %d bytes",
		format.ErrTooComplex, limits.SchemaNameBytes)
)

// source is a parsed text.
type source struct {
	tree    *ast.FileNode
	imports []*ast.ImportNode
	// lookups is the number of identifiers times the scopes around each.
	lookups int
	// hasLaxNames is true if the text declares or uses one. See names.go.
	hasLaxNames bool
	counts
}

// parse reads a file and those that it imports. It passes over the ones without a text.
func (c *compiler) parse(name string) (err error) {
	text, ok := c.texts[name]
	if !ok {
		text = confluentImport(name)
	}
	if !ok && text == "" || c.parsed[name] != nil {
		return nil
	}
	if c.shared.parsed[name] != nil {
		return c.parseShared(name)
	}
	if err := checkPunctuation(text); err != nil {
		return err
	}
	file := new(source)
	c.parsed[name] = file
	if file.tree, file.hasLaxNames, err = parseTree(name, text); err != nil {
		return err
	}
	var top scope
	var packageName protoreflect.FullName
	for _, declaration := range file.tree.Decls {
		switch d := declaration.(type) {
		case *ast.PackageNode:
			name := string(d.Name.AsIdentifier())
			packageName = protoreflect.FullName(name)
			top = scope{nameBytes: len(name), depth: strings.Count(name, ".") + 1}
		case *ast.ImportNode:
			file.imports = append(file.imports, d)
		}
	}
	before := c.counts
	if err := c.measure(file, file.tree, top); err != nil {
		return err
	}
	if name == RootName {
		c.JavaFlaws = findJavaFlaws(file.tree, text)
	}
	file.counts = counts{c.nodes - before.nodes, c.nameBytes - before.nameBytes, c.extensionRanges - before.extensionRanges}
	for _, declaration := range file.tree.Decls {
		c.hideMapEntries(declaration, packageName)
	}
	return c.parseImports(file)
}

func (c *compiler) parseImports(file *source) (err error) {
	for i := 0; i < len(file.imports) && err == nil; i++ {
		err = c.parse(file.imports[i].Name.AsString())
	}
	return err
}

// checkLookups estimates the work of linking all parsed files.
func (c *compiler) checkLookups() error {
	lookups := 0
	for _, file := range c.parsed {
		paths := 0
		c.countPaths(file, false, &paths)
		lookups += file.lookups * (1 + paths)
		if paths > maxImportPaths || lookups > maxLookups {
			return ErrTooLarge
		}
	}
	return nil
}

// checkPunctuation protects the parser, which takes kilobytes for each open bracket. The parser stops at
// its first error, so only valid text must be read as it does.
func checkPunctuation(text string) error {
	depth, marks := 0, 0
	for text != "" {
		c := text[0]
		switch text = text[1:]; {
		case c == '/' && strings.HasPrefix(text, "/"):
			_, text, _ = strings.Cut(text, "\n")
		case c == '/' && strings.HasPrefix(text, "*"):
			_, text, _ = strings.Cut(text[1:], "*/")
		case c == '"', c == '\'':
			end := 0
			for ; end < len(text) && text[end] != c; end++ {
				if text[end] == '\\' {
					end++
				}
			}
			text, marks = text[min(end+1, len(text)):], marks+1
		case strings.IndexByte("{[<(", c) >= 0:
			depth, marks = depth+1, marks+1
		case strings.IndexByte("}]>)", c) >= 0:
			depth--
		case strings.IndexByte(";,.:=", c) >= 0:
			marks++
		}
		if depth > limits.ProtobufNesting {
			return ErrTooDeep
		} else if marks > limits.ProtobufNodes {
			return ErrTooLarge
		}
	}
	return nil
}

// scope describes the package and the declarations around a node.
type scope struct{ nameBytes, depth int }

func (c *compiler) measure(file *source, node ast.Node, in scope) error {
	nameBytes := 0
	switch n := node.(type) {
	case *ast.MessageNode:
		in = scope{in.nameBytes + len(n.Name.Val), in.depth + 1}
	case *ast.GroupNode:
		in = scope{in.nameBytes + len(n.Name.Val), in.depth + 1}
	case *ast.ServiceNode:
		in = scope{in.nameBytes + len(n.Name.Val), in.depth + 1}
	case *ast.MessageLiteralNode, *ast.ArrayLiteralNode:
		in.depth++
	case *ast.OptionNameNode:
		in.depth += len(n.Parts)
	case *ast.ExtensionRangeNode:
		c.extensionRanges += len(n.Ranges)
		for i := 1; i < len(n.Ranges) && n.Options != nil; i++ { // each range gets a copy
			if err := c.measure(file, n.Options, in); err != nil {
				return err
			}
		}
	case *ast.CompoundIdentNode:
		nameBytes = len(n.Val)
	case *ast.IdentNode:
		nameBytes = len(n.Val)
		file.lookups += 1 + in.depth
		c.nameBytes += in.nameBytes + nameBytes
	}
	switch c.nodes++; {
	case c.nodes > limits.ProtobufNodes, c.extensionRanges > maxExtensionRanges:
		return ErrTooLarge
	case in.depth > limits.ProtobufNesting:
		return ErrTooDeep
	case in.nameBytes+nameBytes > limits.SchemaNameBytes:
		return ErrLongName
	}
	if parent, ok := node.(ast.CompositeNode); ok {
		for _, child := range parent.Children() {
			if err := c.measure(file, child, in); err != nil {
				return err
			}
		}
	}
	return nil
}

// countPaths counts the ways to the files whose names a file sees. It stops above the limit.
func (c *compiler) countPaths(file *source, publicOnly bool, paths *int) {
	for _, i := range file.imports {
		if *paths > maxImportPaths {
			return
		}
		if publicOnly && i.Public == nil {
			continue
		}
		*paths++
		if imported := c.parsed[i.Name.AsString()]; imported != nil {
			c.countPaths(imported, true, paths)
		}
	}
}
