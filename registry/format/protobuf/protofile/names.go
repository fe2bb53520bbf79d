package protofile

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/runtime/protoimpl"
	"google.golang.org/protobuf/types/descriptorpb"

	"kaas/internal/limits"
	"kaas/registry/format"
)

// Connectors name a schema after a database and a table, such as shop-db.2025_orders. Java's parser
// takes such lax names, which have a hyphen or begin with a digit, so registries hold them.
//
// Our parser and the Protobuf runtime refuse them, and the linker does not look. So the parser gets a
// text with stand-ins, and the names are put back into its tree. The runtime checks a copy with
// stand-ins, and its descriptors are then built without a check. Everything else sees the real names.

// IsName reports whether a text is a valid or a lax name, without dots.
func IsName(text string) bool {
	return text != "" && !strings.ContainsFunc(text, func(r rune) bool { return r == '.' || !inWord(r) })
}

// inWord reports whether a character can be part of a full name or a number.
func inWord(r rune) bool {
	return 'a' <= r && r <= 'z' || 'A' <= r && r <= 'Z' || '0' <= r && r <= '9' || r == '_' || r == '-' || r == '.'
}

func isLax(name string) bool { return name != "" && !protoreflect.Name(name).IsValid() }

// replaceLaxParts replaces each lax part of a full name.
func replaceLaxParts(fullName string, standIn func(string) string) string {
	parts := strings.Split(fullName, ".")
	for i, part := range parts {
		if isLax(part) {
			parts[i] = standIn(part)
		}
	}
	return strings.Join(parts, ".")
}

// parseTree looks for lax names only in a text that is not valid as it is.
func parseTree(name, text string) (_ *ast.FileNode, hasLaxNames bool, _ error) {
	tree, err := parser.Parse(name, strings.NewReader(text), reporter.NewHandler(nil))
	if err == nil {
		return tree, false, nil
	}
	// A text cannot contain its own hash, so no name of it is taken for a stand-in.
	s := standIns{prefix: fmt.Sprintf("_%.8x_", sha256.Sum256([]byte(text)))}
	text = s.hide(text)
	switch {
	case len(s.names) == 0:
		return nil, false, err
	case len(s.names) > limits.ProtobufNodes:
		return nil, false, ErrTooLarge
	}
	if tree, err = parser.Parse(name, strings.NewReader(text), reporter.NewHandler(nil)); err != nil {
		return nil, false, err
	}
	s.restore(tree)
	return tree, true, nil
}

// standIns are the lax names of one text. A stand-in is the prefix and a position in names.
type standIns struct {
	prefix string
	names  []string
}

func (s *standIns) add(name string) string {
	s.names = append(s.names, name)
	return s.prefix + strconv.Itoa(len(s.names)-1)
}

// integer is the only number that stands outside of values, in a range.
var integer = regexp.MustCompile(`^-?(0[xX][0-9a-fA-F]+|[0-9]+)$`)

// hide replaces the lax names. It leaves values alone, which follow a "=" and may have braces.
func (s *standIns) hide(text string) string {
	var out strings.Builder
	previous, valueDepth := "", 0
	for text != "" && len(s.names) <= limits.ProtobufNodes {
		token := firstToken(text)
		text = text[len(token):]
		inValue := valueDepth > 0 || previous == "="
		written := token
		switch {
		case strings.TrimSpace(token) == "" || token[0] == '/':
			out.WriteString(token)
			continue
		case token == "{" && inValue:
			valueDepth++
		case token == "}" && inValue:
			valueDepth--
		case !inValue && inWord(rune(token[0])) && (isDeclared(previous, text) || !integer.MatchString(token)):
			written = replaceLaxParts(token, s.add)
		}
		out.WriteString(written)
		previous = token
	}
	return out.String()
}

// isDeclared reports whether the word between a token and the rest of the text must be a name.
func isDeclared(previous, rest string) bool {
	rest = strings.TrimLeft(rest, " \t\r\n")
	return previous == "package" || strings.HasPrefix(rest, "=") || strings.HasPrefix(rest, "{")
}

// firstToken returns the comment, string, word or other byte with which a text begins.
func firstToken(text string) string {
	end := 1
	switch first := text[0]; {
	case strings.HasPrefix(text, "//"):
		comment, _, _ := strings.Cut(text, "\n")
		end = len(comment)
	case strings.HasPrefix(text, "/*"):
		comment, _, _ := strings.Cut(text[2:], "*/")
		end = len("/**/") + len(comment)
	case first == '"', first == '\'':
		for ; end < len(text) && text[end] != first; end++ {
			if text[end] == '\\' {
				end++
			}
		}
		end++
	case inWord(rune(first)):
		for end < len(text) && inWord(rune(text[end])) {
			end++
		}
	}
	return text[:min(end, len(text))]
}

func (s *standIns) restore(node ast.Node) {
	switch n := node.(type) {
	case *ast.IdentNode:
		n.Val = s.nameOf(n.Val)
	case *ast.CompoundIdentNode:
		parts := strings.Split(n.Val, ".")
		for i, part := range parts {
			parts[i] = s.nameOf(part)
		}
		n.Val = strings.Join(parts, ".")
	}
	if parent, ok := node.(ast.CompositeNode); ok {
		for _, child := range parent.Children() {
			s.restore(child)
		}
	}
}

func (s *standIns) nameOf(identifier string) string {
	digits, isStandIn := strings.CutPrefix(identifier, s.prefix)
	if !isStandIn {
		return identifier
	}
	position, err := strconv.Atoi(digits)
	if err != nil {
		return identifier
	}
	return s.names[position]
}

// checkNames refuses the lax names that a file declares. It may use those of its imports.
func checkNames(file *descriptorpb.FileDescriptorProto) error {
	for part := range strings.SplitSeq(file.GetPackage(), ".") {
		if isLax(part) {
			return &format.NameError{What: "part of the package", Name: part}
		}
	}
	// The order of the elements varies, and the message should not.
	first := ""
	EachElement(file, func(e Element) {
		named, ok := e.Interface().(interface{ GetName() string })
		if ok && e.Interface() != file && isLax(named.GetName()) {
			first = min(cmp.Or(first, named.GetName()), named.GetName())
		}
	})
	if first != "" {
		return &format.NameError{What: "name", Name: first}
	}
	return nil
}

// withValidNames returns a copy with stand-ins. Those of types begin with a capital, which keeps the
// relation between the name of a map or a group and that of its type.
func withValidNames(file *descriptorpb.FileDescriptorProto) *descriptorpb.FileDescriptorProto {
	replace := func(initial string, names ...*string) {
		standIn := func(name string) string {
			name = strings.ReplaceAll(name, "-", "0x2d")
			if isLax(name) {
				return initial + name
			}
			return name
		}
		for _, name := range names {
			if name != nil {
				*name = replaceLaxParts(*name, standIn)
			}
		}
	}
	file = proto.CloneOf(file)
	replace("X", file.Package)
	EachElement(file, func(e Element) {
		switch part := e.Interface().(type) {
		case *descriptorpb.DescriptorProto:
			replace("X", part.Name)
		case *descriptorpb.EnumDescriptorProto:
			replace("X", part.Name)
		case *descriptorpb.EnumValueDescriptorProto:
			replace("X", part.Name)
		case *descriptorpb.ServiceDescriptorProto:
			replace("X", part.Name)
		case *descriptorpb.MethodDescriptorProto:
			replace("X", part.Name, part.InputType, part.OutputType)
		case *descriptorpb.OneofDescriptorProto:
			replace("x", part.Name)
		case *descriptorpb.FieldDescriptorProto:
			replace("x", part.Name)
			replace("X", part.TypeName, part.Extendee)
			if part.Extendee != nil {
				part.JsonName = nil // the runtime compares it with the name
			}
		}
	})
	return file
}

// newLaxFile is protodesc.NewFile for a schema with lax names. checked gets the copy with stand-ins.
// The caller registers the result in files.
func newLaxFile(
	file *descriptorpb.FileDescriptorProto, files, checked *protoregistry.Files,
) (protoreflect.FileDescriptor, error) {
	standIn, err := protodesc.NewFile(withValidNames(file), checked)
	if err != nil {
		return nil, err
	}
	if err := checked.RegisterFile(standIn); err != nil {
		return nil, err
	}
	encoded, err := proto.MarshalOptions{AllowPartial: true}.Marshal(file)
	if err != nil {
		return nil, err
	}
	// Generated code builds its descriptors in this way, which trusts them.
	return protoimpl.DescBuilder{RawDescriptor: encoded, FileRegistry: readOnlyFiles{files}}.Build().File, nil
}

// readOnlyFiles keeps the builder from registering a file, because it would panic on a conflict.
type readOnlyFiles struct{ *protoregistry.Files }

func (readOnlyFiles) RegisterFile(protoreflect.FileDescriptor) error { return nil }
