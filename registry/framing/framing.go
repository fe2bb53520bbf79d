// Package framing reads how a key or a value names its schema in Confluent's wire format, and has the
// strategies that give its subject. The broker's validation, the commands and the console share it.
package framing

import (
	"encoding/binary"
	"errors"
	"slices"
	"strconv"

	"github.com/google/uuid"

	"kaas/registry/format"
)

// The first byte of a prefix or a header says what follows.
const (
	magicID   = 0
	magicGUID = 1
	idBytes   = 4
	guidBytes = 16
)

// Role tells a key from a value. It is also their name in subjects and headers.
type Role string

// The roles.
const (
	Key   Role = "key"
	Value Role = "value"
)

// Header is the name of the header in which Confluent's serializers can put the schema's id.
func (r Role) Header() string {
	if r == Key {
		return "__key_schema_id"
	}
	return "__value_schema_id"
}

// SchemaID is an id above 0, or a GUID.
type SchemaID struct {
	ID   int32
	GUID uuid.UUID
}

func (s SchemaID) String() string {
	if s.ID > 0 {
		return strconv.Itoa(int(s.ID))
	}
	return s.GUID.String()
}

// The errors of Split.
var (
	ErrNoPrefix  = errors.New("it does not begin with a schema id, and has none in a header")
	ErrBadHeader = errors.New("its header for the schema holds neither an id nor a GUID")
)

// Framed is a key or a value without its schema's id.
type Framed struct {
	Schema SchemaID
	// index is what follows the id in a header. In Protobuf it is the message index.
	index    []byte
	payload  []byte
	inHeader bool
}

// Split takes the value of the record's last header with the name Role.Header, or nil. As in Confluent's
// deserializers, that header wins over a prefix. Split does not allocate.
func Split(header, data []byte) (Framed, error) {
	if header != nil {
		id, index, ok := cutID(header)
		if !ok {
			return Framed{}, ErrBadHeader
		}
		return Framed{Schema: id, index: index, payload: data, inHeader: true}, nil
	}
	id, payload, ok := cutID(data)
	if !ok {
		return Framed{}, ErrNoPrefix
	}
	return Framed{Schema: id, payload: payload}, nil
}

func cutID(data []byte) (id SchemaID, rest []byte, ok bool) {
	switch {
	case len(data) > idBytes && data[0] == magicID:
		id.ID = int32(binary.BigEndian.Uint32(data[1:]))
		return id, data[1+idBytes:], id.ID > 0
	case len(data) > guidBytes && data[0] == magicGUID:
		id.GUID = uuid.UUID(data[1:])
		return id, data[1+guidBytes:], true
	}
	return id, nil, false
}

// Rest returns the key or the value without a prefix.
func (f *Framed) Rest() []byte { return f.payload }

// Payload returns what follows the id, as a prefix has it. It copies if a header has the message index.
func (f *Framed) Payload() []byte {
	if len(f.index) == 0 {
		return f.payload
	}
	return slices.Concat(f.index, f.payload)
}

// Select returns the type that the record has in its schema, and the bytes of its value. Confluent's
// deserializers look for a message index only directly after the id, also in a header.
func (f *Framed) Select(schema format.Checker) (format.RecordType, []byte, error) {
	if f.inHeader {
		recordType, rest, err := schema.Select(f.index)
		if err == nil && len(rest) > 0 {
			err = ErrBadHeader
		}
		if err != nil || len(f.index) > 0 {
			return recordType, f.payload, err
		}
	}
	return schema.Select(f.payload)
}
