package schema

import (
	"encoding/json"

	"google.golang.org/protobuf/reflect/protoreflect"
)

// messageTree has the fields of the message's JSON. That has 64-bit integers as strings, which a filter could not compare.
func (c *protobufCodec) messageTree(message protoreflect.Message) any {
	fields := message.Descriptor().Fields()
	if message.Descriptor().ParentFile().Package() == "google.protobuf" {
		if wrapped := fields.ByName("value"); wrapped != nil && fields.Len() == 1 {
			return c.fieldTree(wrapped, message.Get(wrapped))
		}
		var tree any
		if text, err := c.toJSON(message); err == nil && json.Unmarshal(text, &tree) == nil {
			return tree
		}
	}
	tree := make(map[string]any, fields.Len())
	for i := range fields.Len() {
		if field := fields.Get(i); !field.HasPresence() || message.Has(field) {
			tree[string(field.Name())] = c.fieldTree(field, message.Get(field))
		}
	}
	return tree
}

func (c *protobufCodec) fieldTree(field protoreflect.FieldDescriptor, value protoreflect.Value) any {
	switch v := value.Interface().(type) {
	case protoreflect.Message:
		return c.messageTree(v)
	case protoreflect.List:
		list := make([]any, v.Len())
		for i := range list {
			list[i] = c.fieldTree(field, v.Get(i))
		}
		return list
	case protoreflect.Map:
		entries := make(map[string]any, v.Len())
		v.Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
			entries[key.String()] = c.fieldTree(field.MapValue(), value)
			return true
		})
		return entries
	case protoreflect.EnumNumber:
		if known := field.Enum().Values().ByNumber(v); known != nil {
			return string(known.Name())
		}
		return int64(v)
	default:
		return v
	}
}
