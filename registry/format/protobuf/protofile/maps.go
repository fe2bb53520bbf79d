package protofile

import (
	"strings"
	"unicode"

	"github.com/bufbuild/protocompile/ast"
	"github.com/bufbuild/protocompile/linker"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// hideMapEntries takes the option map_entry, which the compiler refuses, out of the messages in a
// declaration. It notes those messages in DeclaredEntries.
func (c *compiler) hideMapEntries(declaration ast.Node, scope protoreflect.FullName) {
	switch d := declaration.(type) {
	case *ast.MessageNode:
		c.hideInBody(&d.MessageBody, scope.Append(protoreflect.Name(d.Name.Val)))
	case *ast.GroupNode:
		c.hideInBody(&d.MessageBody, scope.Append(protoreflect.Name(d.Name.Val)))
	case *ast.OneofNode, *ast.ExtendNode: // they may have groups
		for _, child := range d.(ast.CompositeNode).Children() {
			c.hideMapEntries(child, scope)
		}
	}
}

func (c *compiler) hideInBody(body *ast.MessageBody, name protoreflect.FullName) {
	var kept []ast.MessageElement
	for _, declaration := range body.Decls {
		if option, ok := declaration.(*ast.OptionNode); ok && option.Name.Parts[0].Value() == "map_entry" {
			c.DeclaredEntries[name] = option.Val.Value() == ast.Identifier("true")
			continue
		}
		c.hideMapEntries(declaration, name)
		kept = append(kept, declaration)
	}
	body.Decls = kept
}

// restoreMapEntries gives the option back in the linked files. A declared entry that does not follow
// the rules for maps stays a plain message. A list of those has the same encoding.
func (c *compiler) restoreMapEntries() {
	if len(c.DeclaredEntries) == 0 {
		return
	}
	entries := map[string]Element{}
	users := map[string][]Element{}
	for _, file := range c.files {
		compiled, ok := file.(linker.Result)
		if !ok {
			continue
		}
		EachElement(compiled.FileDescriptorProto(), func(e Element) {
			switch part := e.Interface().(type) {
			case *descriptorpb.FieldDescriptorProto:
				users[part.GetTypeName()] = append(users[part.GetTypeName()], e)
			case *descriptorpb.DescriptorProto:
				if name := e.Scope.Append(protoreflect.Name(part.GetName())); c.DeclaredEntries[name] {
					entries["."+string(name)] = e
				}
			}
		})
	}
	for name, e := range entries {
		if len(users[name]) != 1 || users[name][0].Scope != e.Scope {
			continue
		}
		entry := e.Interface().(*descriptorpb.DescriptorProto)
		if FormsMap(users[name][0].Interface().(*descriptorpb.FieldDescriptorProto), entry) {
			entry.Options = &descriptorpb.MessageOptions{MapEntry: new(true)}
		}
	}
}

// FormsMap tells whether a field and its type have the names and the shape that the map syntax gives.
func FormsMap(field *descriptorpb.FieldDescriptorProto, entry *descriptorpb.DescriptorProto) bool {
	others := len(entry.NestedType) + len(entry.EnumType) + len(entry.Extension) + len(entry.OneofDecl) +
		len(entry.ExtensionRange) + len(entry.ReservedRange) + len(entry.ReservedName)
	if others > 0 || len(entry.Field) != 2 || entry.GetName() != JSONName("_"+field.GetName())+"Entry" {
		return false
	}
	if field.GetLabel() != descriptorpb.FieldDescriptorProto_LABEL_REPEATED || field.Extendee != nil ||
		field.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP {
		return false
	}
	for i, name := range []string{"key", "value"} {
		f := entry.Field[i]
		if f.GetName() != name || int(f.GetNumber()) != i+1 || f.DefaultValue != nil ||
			f.GetLabel() != descriptorpb.FieldDescriptorProto_LABEL_OPTIONAL {
			return false
		}
	}
	switch key := entry.Field[0]; protoreflect.Kind(key.GetType()) {
	case protoreflect.FloatKind, protoreflect.DoubleKind, protoreflect.BytesKind:
		return false
	default:
		return key.GetTypeName() == ""
	}
}

// JSONName is the JSON name of a field without the option json_name.
func JSONName(field string) string {
	var name strings.Builder
	upper := false
	for _, r := range field {
		switch {
		case r == '_':
		case upper:
			name.WriteRune(unicode.ToUpper(r))
		default:
			name.WriteRune(r)
		}
		upper = r == '_'
	}
	return name.String()
}
