package serde

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// A payload begins with the position of its message type at each level of nesting. Serializers
// disagree on whether the entry type of a map has a position. Java's counts the messages that the
// schema's text declares, and no entry types if it normalizes the schema. Those that work from a
// descriptor count them all.

// numbering tells whether a message has a position.
type numbering func(protoreflect.MessageDescriptor) bool

// typesAt returns the types that a path can mean, Java's first.
func (c *protobufCodec) typesAt(path []int64) (types []protoreflect.MessageDescriptor) {
	for _, counts := range [...]numbering{
		c.declaredEntries.HasPosition,
		func(protoreflect.MessageDescriptor) bool { return true },
		func(t protoreflect.MessageDescriptor) bool { return !t.IsMapEntry() },
	} {
		if t := counts.typeAt(c.file.Messages(), path); t != nil && !t.IsMapEntry() && !slices.Contains(types, t) {
			types = append(types, t)
		}
	}
	return types
}

func (counts numbering) typeAt(types protoreflect.MessageDescriptors, path []int64) protoreflect.MessageDescriptor {
	position := int64(0)
	for i := range types.Len() {
		switch t := types.Get(i); {
		case !counts(t):
		case position < path[0]:
			position++
		case len(path) == 1:
			return t
		default:
			return counts.typeAt(t.Messages(), path[1:])
		}
	}
	return nil
}

// indexedType is a message type with the path that Java's deserializer expects.
type indexedType struct {
	protoreflect.MessageDescriptor
	path []int64
}

func (t indexedType) appendIndex(dst []byte) []byte {
	if slices.Equal(t.path, []int64{0}) {
		return append(dst, 0) // the short form of the first type
	}
	dst = binary.AppendVarint(dst, int64(len(t.path)))
	for _, position := range t.path {
		dst = binary.AppendVarint(dst, position)
	}
	return dst
}

func (c *protobufCodec) listTypes(types protoreflect.MessageDescriptors, parent []int64) (all []indexedType) {
	position := int64(0)
	for i := range types.Len() {
		t := types.Get(i)
		if !t.IsMapEntry() {
			path := append(slices.Clip(parent), position)
			all = append(all, indexedType{t, path})
			all = append(all, c.listTypes(t.Messages(), path)...)
		}
		if c.declaredEntries.HasPosition(t) {
			position++
		}
	}
	return all
}

// typeNamed takes a full name, an end of one that no other type shares, or "" for the first type.
func (c *protobufCodec) typeNamed(name string) (indexedType, error) {
	var found []indexedType
	for _, t := range c.listTypes(c.file.Messages(), nil) {
		switch full := string(t.FullName()); {
		case name == "", full == strings.TrimPrefix(name, "."), full == string(c.file.Package())+"."+name:
			return t, nil
		case strings.HasSuffix(full, "."+name):
			found = append(found, t)
		}
	}
	switch len(found) {
	case 0:
		return indexedType{}, fmt.Errorf("it has no message type %q", name)
	case 1:
		return found[0], nil
	}
	return indexedType{}, fmt.Errorf("%q can be %s or %s; give the full name", name, found[0].FullName(), found[1].FullName())
}
