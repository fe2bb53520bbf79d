// Package avrocheck decides whether bytes are exactly one value of an Avro schema, without building
// the value.
//
// A schema becomes one list of instructions. The instruction of a record, a union, an array or a map
// points to the range of that list that has its parts. Each record type has one range, so the list is
// linear in the schema.
package avrocheck

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"unsafe"

	"kaas/registry/format"
	"kaas/registry/format/avroschema"
	"kaas/registry/format/scan"
)

type code uint8

const (
	opNull code = iota
	opBoolean
	opInt
	opLong
	opBytes
	opString
	// opFixed has size bytes. It also stands for a float and a double.
	opFixed
	// opEnum has size symbols.
	opEnum
	// opEmpty is a record without any bytes. It has size values, and is first levels deep.
	opEmpty
	// These have size parts, from first on. The parts of a map are its key and its value.
	opUnion
	opRecord
	opArray
	opMap
	// These are the logical types that have invalid values.
	opUUID
	// opTime lies in timeRanges[first], as does any number from 0 that has up to size bytes.
	opTime
	opDuration
	opDecimal
	opBigDecimal
)

type op struct {
	code code
	// unionLevels is 1 for a branch of a union.
	unionLevels uint8
	first, size int32
}

type program struct {
	ops []op
	// names has the field's name for each instruction, or "".
	names []string
	root  recordType
	// branches has a type for each branch, if the schema is a union.
	branches  []recordType
	heapBytes int64
}

type recordType struct {
	*program
	name string
	// isRaw is true for the schema "bytes", whose values Confluent's serializers write without a length.
	isRaw bool
	// start has the instructions of the value.
	start op
}

func (t *recordType) Name() string { return t.name }

func (p *program) Bytes() int64 { return p.heapBytes }

// Select gives a union's value the name of its branch, because Java's serializer takes the subject
// from the object that it writes. The branch's index remains a part of the value.
func (p *program) Select(payload []byte) (format.RecordType, []byte, error) {
	if len(p.branches) > 0 {
		index, size := binary.Varint(payload)
		if size > 0 && index >= 0 && index < int64(len(p.branches)) {
			return &p.branches[index], payload, nil
		}
	}
	return &p.root, payload, nil
}

type compiler struct {
	*program
	records map[*avroschema.Type]op
	// pending are the records whose fields have no instructions yet.
	pending []*avroschema.Type
}

// Compile returns a checker that keeps nothing of the type alive.
func Compile(t *avroschema.Type) format.Checker {
	p := &program{}
	c := compiler{program: p, records: map[*avroschema.Type]op{}}
	p.root = recordType{program: p, isRaw: t.Kind == avroschema.Bytes, start: c.sequence(opRecord, t)}
	for i := 0; i < len(c.pending); i++ {
		c.fill(c.pending[i])
	}
	if only := p.ops[p.root.start.first]; only.code == opRecord {
		p.root.start = only // saves a call for each check
	}
	if t.Kind == avroschema.Union {
		p.branches = make([]recordType, len(t.Parts))
		for i, branch := range t.Parts {
			p.branches[i] = p.root
			p.branches[i].name = c.nameOf(branch)
		}
	} else {
		p.root.name = c.nameOf(t)
	}
	p.ops, p.names = slices.Clone(p.ops), slices.Clone(p.names)
	p.heapBytes += int64(unsafe.Sizeof(*p)) + int64(cap(p.branches))*int64(unsafe.Sizeof(p.root)) +
		int64(cap(p.ops))*int64(unsafe.Sizeof(op{})+unsafe.Sizeof(""))
	return p
}

func (c *compiler) nameOf(t *avroschema.Type) string {
	name := strings.Clone(t.Label())
	c.heapBytes += scan.StringBytes(name)
	return name
}

func (c *compiler) reserve(code code, parts int) op {
	o := op{code: code, first: int32(len(c.ops)), size: int32(parts)}
	c.ops = append(c.ops, make([]op, parts)...)
	c.names = append(c.names, make([]string, parts)...)
	return o
}

func (c *compiler) sequence(code code, parts ...*avroschema.Type) op {
	o := c.reserve(code, len(parts))
	for i, part := range parts {
		compiled := c.compile(part) // it may move c.ops
		if code == opUnion {
			compiled.unionLevels = 1
		}
		c.ops[int(o.first)+i] = compiled
	}
	return o
}

func (c *compiler) fill(record *avroschema.Type) {
	first := int(c.records[record].first)
	for i, field := range record.Fields {
		compiled := c.compile(field.Type)
		c.ops[first+i] = compiled
		c.names[first+i] = scan.FieldName(field.Name)
		c.heapBytes += scan.StringBytes(c.names[first+i])
	}
}

var mapKey = &avroschema.Type{Kind: avroschema.String}

func (c *compiler) compile(t *avroschema.Type) op {
	switch t.Kind {
	case avroschema.Null:
		return op{code: opNull}
	case avroschema.Boolean:
		return op{code: opBoolean}
	case avroschema.Float:
		return op{code: opFixed, size: 4}
	case avroschema.Double:
		return op{code: opFixed, size: 8}
	case avroschema.Fixed:
		if t.SizeBytes == 0 {
			return op{code: opNull}
		}
		if name, _ := t.LogicalNames(); name == "duration" && t.SizeBytes == durationBytes {
			return op{code: opDuration}
		}
		return op{code: opFixed, size: int32(min(t.SizeBytes, math.MaxInt32))} // no record is that long
	case avroschema.Enum:
		return op{code: opEnum, size: int32(len(t.Symbols))}
	case avroschema.Union:
		return c.sequence(opUnion, t.Parts...)
	case avroschema.Array:
		return c.sequence(opArray, t.Parts[0])
	case avroschema.Map:
		return c.sequence(opMap, mapKey, t.Parts[0])
	case avroschema.Record:
		return c.record(t)
	}
	if o, ok := timeOp(t); ok {
		return o
	}
	return op{code: withLogicalType(t)}
}

// withLogicalType takes an int, a long, a string or bytes.
func withLogicalType(t *avroschema.Type) code {
	name, _ := t.LogicalNames()
	_, isDecimal := t.Decimal()
	switch {
	case t.Kind == avroschema.Int:
		return opInt
	case t.Kind == avroschema.Long:
		return opLong
	case t.Kind == avroschema.String && name == "uuid":
		return opUUID
	case t.Kind == avroschema.String:
		return opString
	case isDecimal:
		return opDecimal
	case name == "big-decimal":
		return opBigDecimal
	}
	return opBytes
}

// record finds out at once whether a record has no bytes, since the number of values in such a record
// can be exponential in the schema. It follows only fields that are records. If those lead back to a
// record in progress, that record has no finite value, and a check ends at the limit of depth.
func (c *compiler) record(t *avroschema.Type) op {
	if known, ok := c.records[t]; ok {
		return known
	}
	c.records[t] = c.reserve(opRecord, len(t.Fields))
	values, depth := int64(1), int32(0)
	for _, field := range t.Fields {
		inner := op{code: opRecord}
		switch field.Type.Kind {
		case avroschema.Null, avroschema.Fixed, avroschema.Record:
			inner = c.compile(field.Type)
		}
		if !inner.isEmpty() {
			c.pending = append(c.pending, t)
			return c.records[t]
		}
		values = min(values+inner.emptyValues(), math.MaxInt32)
		depth = max(depth, inner.first)
	}
	c.records[t] = op{code: opEmpty, first: min(depth, maxDepth) + 1, size: int32(values)}
	return c.records[t]
}

func (o op) isEmpty() bool { return o.code == opNull || o.code == opEmpty }

// emptyValues takes an instruction that is empty.
func (o op) emptyValues() int64 { return int64(max(o.size, 1)) }
