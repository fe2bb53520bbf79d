// Package protofile compiles .proto text in bounded time and memory, for the schema registry and for
// the decoding of records. An import is a given text or a built-in file, and is never read from a
// disk or a URL.
//
// Registries hold schemas that protoc would refuse. They know the common imports without a
// reference, do not resolve custom options, and accept a map that is spelt out as its entry type.
// This package accepts the same.
package protofile

import (
	"cmp"
	"fmt"

	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"kaas/registry/format"
)

// RootName is the file name of the schema itself.
const RootName = "(schema)"

// Result is a linked schema.
type Result struct {
	// File has only the options that affect a message's bytes or its JSON. Its lookups by name and
	// number are linear searches.
	File linker.Result
	// Options are the other options of File.
	Options []WrittenOptions
	// Missing are the imports that are neither references nor built in. They count as empty files,
	// since they may only declare options.
	Missing []string
	// DeclaredEntries are the entry types of maps that the texts spell out.
	DeclaredEntries map[protoreflect.FullName]bool
	// JavaFlaws are those of the schema's own text.
	JavaFlaws JavaFlaws
	// SizeBytes estimates the memory of the descriptors that Runtime returns.
	SizeBytes int

	// files has File and all its imports, each after those that it needs.
	files []protoreflect.FileDescriptor
	// hasLaxNames is true if one of them has.
	hasLaxNames bool
}

type compiler struct {
	Result
	texts  map[string]string
	parsed map[string]*source
	// linked has nil for a file whose imports are being linked.
	linked  map[string]linker.File
	symbols linker.Symbols
	strict  bool
	// anyNames exempts the names from strict.
	anyNames bool
	// shared is empty unless the references are linked already.
	shared Imports
	// These are sums over all files.
	counts
}

// counts are what the limits look at.
type counts struct{ nodes, nameBytes, extensionRanges int }

func (c counts) sizeBytes() int {
	const perNodeBytes = 192
	return perNodeBytes*c.nodes + c.nameBytes
}

// Compile links a text with its references. Unless in.New is set, it checks only that names are
// unique and that types exist. The references are never checked further.
func Compile(in format.Input) (*Result, error) {
	if shared, ok := in.Imports.(*Imports); ok {
		c := newCompiler(in)
		c.shared = *shared
		// The linker checks linked imports more strictly, and its errors lack their positions.
		if result, err := c.compile(in.Text); err == nil {
			return result, nil
		}
	}
	return newCompiler(in).compile(in.Text)
}

func newCompiler(in format.Input) *compiler {
	c := &compiler{
		texts:  map[string]string{},
		parsed: map[string]*source{},
		linked: map[string]linker.File{},
		strict: in.New,
	}
	c.anyNames = in.AnyNames
	c.DeclaredEntries = map[protoreflect.FullName]bool{}
	for _, r := range in.References {
		c.texts[r.Name] = r.Text
	}
	return c
}

func (c *compiler) compile(text string) (*Result, error) {
	c.texts[RootName] = text
	if err := c.parse(RootName); err != nil {
		return nil, err
	}
	if err := c.checkLookups(); err != nil {
		return nil, err
	}
	root, err := c.link(RootName)
	if err != nil && len(c.Missing) > 0 {
		return nil, fmt.Errorf("%w; its import %.200q is not among its references", err, c.Missing[0])
	}
	if err != nil {
		return nil, err
	}

	result := c.Result // a copy, so that the syntax trees are freed
	result.File = root.(linker.Result)
	result.SizeBytes = c.sizeBytes()
	for _, file := range c.parsed {
		result.hasLaxNames = result.hasLaxNames || file.hasLaxNames
	}
	return &result, nil
}

func (c *compiler) link(name string) (linker.File, error) {
	if file, seen := c.linked[name]; seen {
		if file == nil {
			return nil, fmt.Errorf("the imports of %.200q form a cycle", name)
		}
		return file, nil
	}
	c.linked[name] = nil
	var file linker.File
	var err error
	switch builtIn := googleImport(name); {
	case c.shared.isLinked(name):
		file, err = c.linkShared(name)
	case c.parsed[name] != nil:
		file, err = c.linkText(name)
	case builtIn == nil:
		c.Missing = append(c.Missing, name)
		file, err = c.linkParsed(parser.ResultWithoutAST(&descriptorpb.FileDescriptorProto{Name: &name}))
	case builtIn.Imports().Len() > 0:
		// It is linked again, because a reference may replace its imports.
		file, err = c.linkParsed(parser.ResultWithoutAST(protodesc.ToFileDescriptorProto(builtIn)))
	default:
		c.files = append(c.files, builtIn)
		file, err = linker.NewFile(builtIn, nil)
	}
	c.linked[name] = file
	return file, err
}

func (c *compiler) linkParsed(parsed parser.Result) (linker.Result, error) {
	var imports linker.Files
	for _, name := range parsed.FileDescriptorProto().GetDependency() {
		imported, err := c.link(name)
		if err != nil {
			return nil, err
		}
		imports = append(imports, imported)
	}
	file, err := linker.Link(parsed, imports, &c.symbols, reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	c.files = append(c.files, file)
	return file, nil
}

func (c *compiler) linkText(name string) (linker.Result, error) {
	strict := c.strict && name == RootName
	parsed, err := parser.ResultFromAST(c.parsed[name].tree, strict, reporter.NewHandler(nil))
	if err != nil {
		return nil, err
	}
	if strict && !c.anyNames && c.parsed[name].hasLaxNames {
		if err := checkNames(parsed.FileDescriptorProto()); err != nil {
			return nil, err
		}
	}
	written := takeOptions(parsed.FileDescriptorProto())
	if name == RootName {
		c.Options = written
	}
	restore := func() {}
	if !strict {
		restore = hideSharedEnumValues(parsed.FileDescriptorProto())
	}
	file, err := c.linkParsed(parsed)
	if err != nil {
		return nil, err
	}
	restore()
	defer file.RemoveAST()
	if strict {
		_, err = options.InterpretOptions(file, reporter.NewHandler(nil))
	} else {
		_, err = options.InterpretOptionsLenient(file)
	}
	if err != nil {
		return nil, err
	}
	if name == RootName {
		// The root is linked last. Some options are valid only for a map, so this precedes their check.
		c.restoreMapEntries()
	}
	if !strict {
		return file, nil
	}
	return file, file.ValidateOptions(reporter.NewHandler(nil), &c.symbols)
}

// Runtime copies the schema and its imports to descriptors of the Protobuf runtime, whose lookups are
// fast. The runtime refuses some files that Compile accepts. Then the result has the other files, and
// the error is that of the first.
func (r *Result) Runtime() (*protoregistry.Files, error) {
	files, checked := new(protoregistry.Files), new(protoregistry.Files)
	var first error
	for _, file := range r.files {
		var err error
		switch compiled, isCompiled := file.(linker.Result); {
		case isCompiled && r.hasLaxNames:
			file, err = newLaxFile(compiled.FileDescriptorProto(), files, checked)
		case isCompiled:
			file, err = protodesc.NewFile(compiled.FileDescriptorProto(), files)
		case r.hasLaxNames:
			err = checked.RegisterFile(file)
		}
		if err == nil {
			err = files.RegisterFile(file)
		}
		first = cmp.Or(first, err)
	}
	return files, first
}
