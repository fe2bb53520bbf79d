package protocheck

import (
	"slices"

	"google.golang.org/protobuf/encoding/protowire"

	"kaas/registry/format/scan"
)

// A reader merges all occurrences of a message field that is not repeated, so a required field needs to
// be in only one of them. The first pass looks at each occurrence alone, which settles the records that
// serializers write. If it has doubts, a second pass looks at the merged messages.
//
// That pass builds nothing either. It describes a merged message by a range of the record and the field
// numbers that lead from there to its occurrences, and reads them again for each question. A member of a
// oneof discards what the other members had before it, so the description also has a position before
// which nothing counts.

// lastBit is given to no field, so that a type with more required fields always takes the second pass.
const lastBit = 1 << 63

// watchRequired sets what both passes need to know about required fields.
func watchRequired(all []*message) {
	isRequired := func(f field) bool { return f.isRequired }
	// An entry without a value has an empty message, which lacks its required fields.
	hasRequired := map[*message]bool{}
	for _, m := range all {
		hasRequired[m] = slices.ContainsFunc(m.fields, isRequired)
	}
	users := map[*message][]*message{}
	var reaching []*message
	for _, m := range all {
		for i := range m.fields {
			f := &m.fields[i]
			f.isRequired = f.isRequired || m.isMapEntry && hasRequired[f.message]
			if f.isRequired {
				f.bit = (m.required + 1) &^ lastBit
				m.required = m.required<<1 | 1
			}
			if f.message != nil {
				users[f.message] = append(users[f.message], m)
			}
		}
		if hasRequired[m] {
			reaching = append(reaching, m)
		}
	}
	for i := 0; i < len(reaching); i++ {
		for _, user := range users[reaching[i]] {
			if !hasRequired[user] {
				hasRequired[user] = true
				reaching = append(reaching, user)
			}
		}
	}
	for _, m := range reaching {
		for i := range m.fields {
			if f := &m.fields[i]; f.isRequired || hasRequired[f.message] {
				m.watched = append(m.watched, f)
				f.watched = int32(len(m.watched))
			}
		}
	}
}

// occurrence is a field in the data. The bounds of its contents are set for a message or a group, and
// those of a group include its end tag.
type occurrence struct {
	number     protowire.Number
	start, end int
}

// next reads a field that the first pass has accepted, so it fails only for lack of steps.
func (w *walker) next(data []byte, pos int) (o occurrence, end int) {
	if !w.Spend(2) {
		return o, scan.Failed
	}
	tag, pos := w.tag(data, pos)
	o.number, o.start = protowire.Number(tag>>3), pos
	switch protowire.Type(tag & 7) {
	case protowire.VarintType:
		_, o.end = w.varint(data, pos)
	case protowire.Fixed32Type:
		o.end = pos + 4
	case protowire.Fixed64Type:
		o.end = pos + 8
	case protowire.BytesType:
		o.start, o.end = w.sized(data, pos)
	case protowire.StartGroupType:
		o.end = w.message(&unknownType, data, pos, o.number, 1)
	default: // the end tag of the group that is being read, which is no field
		o.number, o.end = 0, pos
	}
	return o, o.end
}

// merged is a message as a reader sees it.
type merged struct {
	start, end int
	path       []protowire.Number
	// since is the position up to which occurrences are discarded.
	since int
}

// alone returns the message that has only one occurrence. Its path continues in the same buffer.
func (v merged) alone(o occurrence) merged {
	return merged{start: o.start, end: o.end, path: v.path[len(v.path):]}
}

// each visits the fields of a merged message until the first error.
func (w *walker) each(data []byte, v merged, visit func(occurrence)) {
	for pos := v.start; pos < v.end && w.Err == nil; {
		var o occurrence
		o, pos = w.next(data, pos)
		switch {
		case pos <= v.since:
		case len(v.path) == 0:
			visit(o)
		case o.number == v.path[0]:
			w.each(data, merged{o.start, o.end, v.path[1:], v.since}, visit)
		}
	}
}

func (w *walker) checkRequired(m *message, data []byte) {
	var path [32]protowire.Number
	w.required(m, data, merged{end: len(data), path: path[:0]})
}

func (w *walker) required(m *message, data []byte, v merged) {
	const window, flagsPerStep = 512, 8
	for first := 0; first < len(m.watched) && w.Err == nil; first += window {
		watched := m.watched[first:min(first+window, len(m.watched))]
		if !w.Spend(1 + len(watched)/flagsPerStep) {
			return
		}
		var isPresent [window]bool
		w.each(data, v, func(o occurrence) {
			if f := m.field(o.number); f != nil && uint(int(f.watched)-1-first) < window {
				isPresent[int(f.watched)-1-first] = true
			}
		})
		for i := 0; i < len(watched) && w.Err == nil; i++ {
			switch f := watched[i]; {
			case !isPresent[i] && f.isRequired:
				w.Fail("it is required, and is missing")
			case !isPresent[i], f.message == nil, len(f.message.watched) == 0:
			case f.isRepeated:
				w.requiredInItems(f, data, v)
			default:
				w.requiredInMerged(m, f, data, v)
			}
			if w.Err != nil {
				w.InField(watched[i].name)
			}
		}
	}
}

func (w *walker) requiredInItems(f *field, data []byte, v merged) {
	index := 0
	w.each(data, v, func(o occurrence) {
		if o.number != f.number {
			return
		}
		w.required(f.message, data, v.alone(o))
		if w.Err != nil {
			w.InItem(index)
		}
		index++
	})
}

func (w *walker) requiredInMerged(m *message, f *field, data []byte, v merged) {
	var last occurrence
	count, since := 0, v.since
	w.each(data, v, func(o occurrence) {
		if o.number == f.number {
			last = o
			count++
		} else if other := m.field(o.number); f.oneof != 0 && other != nil && other.oneof == f.oneof {
			count, since = 0, o.end
		}
	})
	switch {
	case w.Err != nil, count == 0:
	case count == 1:
		w.required(f.message, data, v.alone(last))
	default:
		w.required(f.message, data, merged{v.start, v.end, append(v.path, f.number), since})
	}
}
