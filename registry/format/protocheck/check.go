package protocheck

import (
	"encoding/binary"
	"fmt"
	"math/bits"

	"google.golang.org/protobuf/encoding/protowire"

	"kaas/registry/format"
	"kaas/registry/format/scan"
)

const (
	cutShort = "the data ends before the value does"
	// packedBytesPerStep is for varints. Numbers of a fixed size are not looked at.
	packedBytesPerStep = 4
	// maxNesting is how many levels of messages and groups the libraries of Java, C++ and Python read
	// below the record's own message.
	maxNesting = 100
	// shortVarintBytes is the most that Python reads for a tag or a length, and Java for a message index.
	shortVarintBytes = 5
)

var errTooDeep error = format.TooDeep(fmt.Sprintf("its messages are nested more than %d levels deep", maxNesting))

// unknownType is the type of a group that the schema lacks.
var unknownType message

// unknownFields stand for a field that the schema lacks, by its wire type.
var unknownFields = [8]*field{
	protowire.VarintType:     {kind: kindVarint},
	protowire.Fixed32Type:    {kind: kindFixed32},
	protowire.Fixed64Type:    {kind: kindFixed64},
	protowire.BytesType:      {kind: kindBytes},
	protowire.StartGroupType: {kind: kindGroup, message: &unknownType},
}

// walker is one check. Its methods take the record up to the end of the current message and a position
// in it. They return the position after what they have checked, or scan.Failed.
type walker struct {
	scan.State
	// mayLackRequired is set if one occurrence of a message lacks a required field.
	mayLackRequired bool
}

func (m *message) Check(value []byte, steps int) (used int, err error) {
	var w walker
	w.Steps = steps
	if w.message(m, value, 0, 0, 0) != scan.Failed && w.mayLackRequired {
		w.checkRequired(m, value)
	}
	return w.Result(steps)
}

// message checks fields up to the end of data. If group is not 0, it stops after that group's end tag.
func (w *walker) message(m *message, data []byte, pos int, group protowire.Number, depth int) int {
	if depth > maxNesting {
		return w.Stop(errTooDeep)
	}
	start := pos
	missing := m.required
	for uint(pos) < uint(len(data)) {
		if m.byTag[data[pos]&0x7f] != noShortcut {
			if pos = w.usualFields(m, data, pos); uint(pos) >= uint(len(data)) {
				break
			}
		}
		if !w.Spend(1) {
			return scan.Failed
		}
		tagAt := pos
		tag := uint32(data[pos])
		switch {
		case tag-8 < 0x80-8: // one byte, and not the field number 0
			pos++
		case tag >= 0x80 && pos+1 < len(data) && data[pos+1]-1 < 0x7f:
			tag = tag&0x7f | uint32(data[pos+1])<<7
			pos += 2
		default:
			if tag, pos = w.tag(data, pos); pos == scan.Failed {
				return pos
			}
		}
		number, wire := protowire.Number(tag>>3), protowire.Type(tag&7)
		var f *field
		if uint(number) < uint(len(m.byNumber)) {
			f = m.byNumber[number]
		} else {
			f = m.field(number)
		}
		if f == nil || f.wire != wire {
			switch {
			case wire == protowire.EndGroupType && number == group:
				w.mayLackRequired = w.mayLackRequired || missing != 0
				return pos
			case f == nil && unknownFields[wire] != nil:
				f = unknownFields[wire]
			default:
				if pos = w.otherWireType(f, data, pos, wire); pos == scan.Failed {
					return pos
				}
				continue
			}
		}
		missing &^= f.bit

		// The end of the data looks like a long varint, which no shortcut takes.
		head := 0xff
		if uint(pos) < uint(len(data)) {
			head = int(data[pos])
		}
		switch {
		case f.kind == kindVarint:
			if head < 0x80 {
				pos++
				continue
			}
			if size := scan.VarintBytes(data[pos:]); size <= 8 {
				pos += size
				continue
			}
			_, pos = w.varint(data, pos)
		case f.kind >= kindBytes:
			end := pos + 1 + head
			if head < 0x80 && end <= len(data) {
				pos++
			} else if pos, end = w.sized(data, pos); pos == scan.Failed {
				break
			}
			switch {
			case f.kind == kindMessage:
				end = w.message(f.message, data[:end], pos, 0, depth+1)
			case f.kind == kindBytes, end-pos <= scan.ShortTextBytes && scan.IsASCII(data[pos:end]):
			case !w.Text(data[pos:end]):
				end = scan.Failed
			}
			pos = end
		case f.kind == kindFixed64:
			pos = w.fixed(data, pos+8)
		case f.kind == kindFixed32:
			pos = w.fixed(data, pos+4)
		case f.kind == kindClosedEnum:
			pos = w.enum(f.enum, data, pos)
		default:
			pos = w.message(f.message, data, pos, number, depth+1)
		}
		if pos == scan.Failed {
			return w.failedIn(f, data[:tagAt], start)
		}
	}
	if group != 0 {
		return w.Fail("a group has no end")
	}
	w.mayLackRequired = w.mayLackRequired || missing != 0
	return pos
}

// usualFields passes fields while they have a shortcut and are valid, and while steps are left. It is a
// function of its own because a loop without calls keeps its variables in registers.
func (w *walker) usualFields(m *message, data []byte, pos int) int {
	steps := w.Steps
fields:
	for ; steps > 0 && pos >= 0 && pos < len(data)-1; steps-- {
		tag, head := data[pos], int(data[pos+1])
		if tag >= 0x80 {
			break
		}
		switch how := m.byTag[tag]; {
		case how == shortText:
			end := pos + 2 + head
			if head > scan.ShortTextBytes || end > len(data) || !scan.IsASCII(data[pos+2:end]) {
				break fields
			}
			pos = end
		case how == shortVarint && head < 0x80:
			pos += 2
		case how == shortVarint:
			size := scan.VarintBytes(data[pos+1:])
			if size > 8 {
				break fields
			}
			pos += 1 + size
		case how == shortFixed64 && pos+1+8 <= len(data):
			pos += 1 + 8
		case how == shortBytes && head < 0x80 && pos+2+head <= len(data):
			pos += 2 + head
		default:
			break fields
		}
	}
	w.Steps = steps
	return pos
}

// failedIn adds a field to the path. It takes the checked fields before it, to count the items of a
// list. A path has the position of a map's entry, because its key is data.
func (w *walker) failedIn(f *field, data []byte, pos int) int {
	if !w.WantsPath() {
		return scan.Failed
	}
	if f.name == "" {
		return w.InField("(unknown)")
	}
	if f.isRepeated && !f.isPackable() {
		items := 0
		for pos < len(data) {
			var o occurrence
			if o, pos = w.next(data, pos); pos == scan.Failed {
				return pos
			}
			if o.number == f.number {
				items++
			}
		}
		w.InItem(items)
	}
	return w.InField(f.name)
}

var wireNames = [8]string{
	protowire.VarintType: "VARINT", protowire.Fixed64Type: "I64", protowire.BytesType: "LEN",
	protowire.StartGroupType: "SGROUP", protowire.Fixed32Type: "I32",
}

// otherWireType takes a field, or nil, whose tag does not announce one value of it.
func (w *walker) otherWireType(f *field, data []byte, pos int, wire protowire.Type) int {
	switch {
	case wire == protowire.EndGroupType:
		return w.Fail("a group ends that has not begun")
	case unknownFields[wire] == nil:
		return w.Fail("a tag has a wire type that does not exist")
	case wire == protowire.BytesType && f.isPackable():
		pos = w.packed(f, data, pos)
	default:
		pos = w.Fail(fmt.Sprintf("it does not have the wire type %s", wireNames[f.wire]))
	}
	if pos == scan.Failed {
		return w.InField(f.name)
	}
	return pos
}

func (w *walker) packed(f *field, data []byte, pos int) int {
	pos, end := w.sized(data, pos)
	if pos == scan.Failed {
		return pos
	}
	data = data[:end]
	switch f.kind {
	case kindFixed32:
		return w.fixed(data, pos+(end-pos+3)&^3)
	case kindFixed64:
		return w.fixed(data, pos+(end-pos+7)&^7)
	case kindClosedEnum:
		for pos != scan.Failed && pos < end {
			if !w.Spend(1) {
				return scan.Failed
			}
			pos = w.enum(f.enum, data, pos)
		}
		return pos
	}
	if !w.Spend((end - pos) / packedBytesPerStep) {
		return scan.Failed
	}
	for pos != scan.Failed && pos < end {
		if ends := scan.VarintEnds(data[pos:]); ends != 0 {
			pos += bits.Len64(ends) / 8
		} else {
			_, pos = w.varint(data, pos)
		}
	}
	return pos
}

func (w *walker) fixed(data []byte, end int) int {
	if end > len(data) {
		return w.Fail(cutShort)
	}
	return end
}

// enum takes the low 32 bits, as the libraries do.
func (w *walker) enum(e *enum, data []byte, pos int) int {
	n, pos := w.varint(data, pos)
	if pos != scan.Failed && !e.has(int32(n)) {
		return w.Fail("the enum is closed, and has no value with this number")
	}
	return pos
}

func (w *walker) varint(data []byte, pos int) (n uint64, end int) {
	n, size := binary.Uvarint(data[pos:])
	switch {
	case size > 0:
		return n, pos + size
	case size == 0:
		return 0, w.Fail(cutShort)
	}
	return 0, w.Fail("a number has more than 64 bits")
}

func (w *walker) shortVarint(data []byte, pos int) (n uint64, end int) {
	n, end = w.varint(data, pos)
	if end-pos > shortVarintBytes {
		return 0, w.Fail("a tag or a length has more than five bytes")
	}
	return n, end
}

func (w *walker) tag(data []byte, pos int) (tag uint32, end int) {
	n, end := w.shortVarint(data, pos)
	if end != scan.Failed && (n>>3 < uint64(protowire.MinValidNumber) || n>>3 > uint64(protowire.MaxValidNumber)) {
		return 0, w.Fail("a tag has no valid field number")
	}
	return uint32(n), end
}

// sized returns the bounds of the bytes that follow a length, or scan.Failed twice.
func (w *walker) sized(data []byte, pos int) (start, end int) {
	size, start := w.shortVarint(data, pos)
	if start == scan.Failed {
		return start, start
	}
	if size > uint64(len(data)-start) {
		return w.Fail(cutShort), scan.Failed
	}
	return start, start + int(size)
}
