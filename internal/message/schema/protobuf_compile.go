package schema

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/dynamicpb"

	"kaas/internal/base/limits"
)

const (
	// protobufExtensionRanges is the number of extension ranges in a schema and its imports.
	// Linking compares each with every extension.
	protobufExtensionRanges = 500
	// protobufImportPaths is the number of imports of one file, with each path through public imports.
	protobufImportPaths = 1000
	// protobufLookups bounds an estimate of the lookups that link the names of a schema.
	protobufLookups = 5_000_000
)

var (
	errTooComplex    = errors.New("it has too many declarations or imports")
	errSchemaTooDeep = fmt.Errorf("it is nested more than %d levels deep", limits.ProtobufNesting)
)

// protobufSources parses files and refuses those that would be expensive to link. Linking recurses
// over the nesting, builds the full name of each declaration, and looks for each name in every
// enclosing scope and along every path of public imports.
type protobufSources struct {
	texts           map[string]string
	parsed          map[string]*protobufSource
	declaredEntries map[protoreflect.FullName]bool
	// missing is an import that is neither a reference nor a common one.
	missing string
	// These are sums over all files.
	nodes, nameBytes, extensionRanges int
}

type protobufSource struct {
	tree    *ast.FileNode
	imports []*ast.ImportNode
	// lookups is the number of identifiers times the scopes around each.
	lookups int
}

func compileProtobuf(b *bundle) (codec, error) {
	const rootName = "(schema)"
	s := protobufSources{texts: maps.Clone(confluentImports), parsed: map[string]*protobufSource{},
		declaredEntries: map[protoreflect.FullName]bool{}}
	for _, r := range b.references {
		s.texts[r.name] = r.text
	}
	s.texts[rootName] = b.root.Schema
	if err := s.parse(rootName); err != nil {
		return nil, err
	}
	lookups := 0
	for _, file := range s.parsed {
		paths := 0
		s.countPaths(file, false, &paths)
		if lookups += file.lookups * (1 + paths); paths > protobufImportPaths || lookups > protobufLookups {
			return nil, errTooComplex
		}
	}
	// With a deadline, Compile would return while its goroutines go on.
	linked, err := (&protocompile.Compiler{Resolver: &s, MaxParallelism: 1}).Compile(context.Background(), rootName)
	if err != nil && s.missing != "" {
		return nil, fmt.Errorf("%w; its import %.200q is not among its references", err, s.missing)
	}
	if err != nil {
		return nil, err
	}
	const perNode = 192
	files := new(protoregistry.Files)
	c := &protobufCodec{types: protobufTypes{dynamicpb.NewTypes(files)}, declaredEntries: s.declaredEntries,
		ceilings:  b.ceilings,
		sizeBytes: b.sizeBytes + perNode*s.nodes + s.nameBytes}
	c.file, err = s.register(files, linked[0])
	return c, err
}

// register copies a file and its imports to descriptors of the Protobuf runtime. The compiler's own
// search linearly for each field and extension of a record.
func (s *protobufSources) register(files *protoregistry.Files, file protoreflect.FileDescriptor) (protoreflect.FileDescriptor, error) {
	if known, err := files.FindFileByPath(file.Path()); err == nil {
		return known, nil
	}
	for i := range file.Imports().Len() {
		if _, err := s.register(files, file.Imports().Get(i).FileDescriptor); err != nil {
			return nil, err
		}
	}
	if _, compiled := file.(linker.Result); compiled { // the standard imports are shared
		var err error
		if file, err = s.restoreMapEntries(file, files); err != nil {
			return nil, err
		}
	}
	return file, files.RegisterFile(file)
}

// parse reads a file and those that it imports. FindFileByPath supplies the ones without a text.
func (s *protobufSources) parse(name string) (err error) {
	text, ok := s.texts[name]
	if !ok && commonImport(name) == nil {
		s.missing = name
	}
	if !ok || s.parsed[name] != nil {
		return nil
	}
	if err := checkPunctuation(text); err != nil {
		return err
	}
	file := new(protobufSource)
	s.parsed[name] = file
	if file.tree, err = parser.Parse(name, strings.NewReader(text), reporter.NewHandler(nil)); err != nil {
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
	if err := s.measure(file, file.tree, top); err != nil {
		return err
	}
	for _, declaration := range file.tree.Decls {
		if message, ok := declaration.(*ast.MessageNode); ok {
			s.hideMapEntries(message, packageName)
		}
	}
	for i := 0; i < len(file.imports) && err == nil; i++ {
		err = s.parse(file.imports[i].Name.AsString())
	}
	return err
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
			return errSchemaTooDeep
		} else if marks > limits.ProtobufNodes {
			return errTooComplex
		}
	}
	return nil
}

// scope describes the package and the declarations around a node.
type scope struct{ nameBytes, depth int }

func (s *protobufSources) measure(file *protobufSource, node ast.Node, in scope) error {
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
		s.extensionRanges += len(n.Ranges)
		for i := 1; i < len(n.Ranges) && n.Options != nil; i++ { // each range gets a copy
			if err := s.measure(file, n.Options, in); err != nil {
				return err
			}
		}
	case *ast.CompoundIdentNode:
		nameBytes = len(n.Val)
	case *ast.IdentNode:
		nameBytes = len(n.Val)
		file.lookups += 1 + in.depth
		s.nameBytes += in.nameBytes + nameBytes
	}
	switch s.nodes++; {
	case s.nodes > limits.ProtobufNodes, s.extensionRanges > protobufExtensionRanges:
		return errTooComplex
	case in.depth > limits.ProtobufNesting:
		return errSchemaTooDeep
	case in.nameBytes+nameBytes > limits.SchemaNameBytes:
		return fmt.Errorf("a name has more than %d bytes", limits.SchemaNameBytes)
	}
	if parent, ok := node.(ast.CompositeNode); ok {
		for _, child := range parent.Children() {
			if err := s.measure(file, child, in); err != nil {
				return err
			}
		}
	}
	return nil
}

// countPaths counts the ways to the files whose names a file sees. It stops above the limit.
func (s *protobufSources) countPaths(file *protobufSource, publicOnly bool, paths *int) {
	for _, i := range file.imports {
		if *paths > protobufImportPaths {
			return
		}
		if publicOnly && i.Public == nil {
			continue
		}
		*paths++
		if imported := s.parsed[i.Name.AsString()]; imported != nil {
			s.countPaths(imported, true, paths)
		}
	}
}
