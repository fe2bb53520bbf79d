package protocheck

import (
	"encoding/binary"

	"google.golang.org/protobuf/reflect/protoreflect"

	"kaas/internal/limits"
	"kaas/registry/format"
)

// DeclaredEntries are the entry types of maps that a schema's text spells out.
type DeclaredEntries map[protoreflect.FullName]bool

// HasPosition tells whether a message index counts the type, given the text that the registry serves.
func (d DeclaredEntries) HasPosition(t protoreflect.MessageDescriptor) bool {
	return !t.IsMapEntry() || d[t.FullName()]
}

// ReadIndex reads the message index at the start of a payload. It appends the position of the type at
// each level of nesting to dst.
func ReadIndex(dst []int64, payload []byte) (path []int64, rest []byte, _ error) {
	unsigned := lacksZigzag(payload)
	next := func() int64 {
		n, size := binary.Uvarint(payload)
		if size <= 0 || size > shortVarintBytes || !unsigned && n%2 == 1 {
			return -1
		}
		payload = payload[size:]
		if unsigned {
			return int64(n)
		}
		return int64(n / 2)
	}
	count := next()
	if count == 0 {
		return append(dst, 0), payload, nil
	}
	if count < 0 || count > limits.ProtobufNesting {
		return nil, nil, errMalformedIndex()
	}
	for range count {
		position := next()
		if position < 0 {
			return nil, nil, errMalformedIndex()
		}
		dst = append(dst, position)
	}
	return dst, payload, nil
}

// lacksZigzag recognizes the index of early Python clients by its first byte, which would be a negative
// count. kaas shows such records, but Confluent's deserializers throw for them.
func lacksZigzag(payload []byte) bool { return len(payload) > 0 && payload[0]%2 == 1 }

func errMalformedIndex() error {
	return &format.Mismatch{Problem: "the index of the Protobuf message type is malformed"}
}

// position is a message that the schema's own file declares.
type position struct {
	// message is nil for the entry type of a map, which no record has.
	message *message
	nested  []position
}

func (p *program) Select(payload []byte) (format.RecordType, []byte, error) {
	if len(payload) > 0 && payload[0] == 0 && len(p.top) > 0 && p.top[0].message != nil {
		return p.top[0].message, payload[1:], nil
	}
	if lacksZigzag(payload) {
		return nil, nil, &format.Mismatch{Problem: "the index of the Protobuf message type is malformed, " +
			"or lacks zigzag as with Python's use.deprecated.format"}
	}
	var buffer [limits.ProtobufNesting]int64
	path, rest, err := ReadIndex(buffer[:0], payload)
	if err != nil {
		return nil, nil, err
	}
	at := position{nested: p.top}
	for _, i := range path {
		if i >= int64(len(at.nested)) {
			at = position{}
			break
		}
		at = at.nested[i]
	}
	if at.message == nil {
		return nil, nil, &format.Mismatch{Problem: "the schema has no Protobuf message type with this index"}
	}
	return at.message, rest, nil
}
