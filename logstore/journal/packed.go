package journal

import (
	"encoding/binary"
	"slices"
	"unique"
)

// packed is the entries of one partition in one half. A journal can have a million, so each is
// kept as its difference from the one before, in about 14 bytes.
type packed struct {
	data  []byte
	count int
	last  stored
}

// Flags in the first byte of a packed entry.
const (
	packedForget = 1 << iota
	packedTopicID
)

func (p *packed) add(e stored) {
	last := &p.last
	flagsAt := len(p.data)
	p.data = append(p.data, 0)
	if e.forget {
		p.data[flagsAt] |= packedForget
	}
	if e.topicID != last.topicID {
		id := e.topicID.Value()
		p.data[flagsAt] |= packedTopicID
		p.data = append(p.data, id[:]...)
	}
	p.data = binary.AppendVarint(p.data, e.BaseOffset-last.BaseOffset)
	p.data = binary.AppendVarint(p.data, e.Position-last.Position-int64(last.n))
	p.data = binary.AppendVarint(p.data, e.firstOffset-last.EndOffset)
	p.data = binary.AppendVarint(p.data, e.EndOffset-e.firstOffset)
	p.data = binary.AppendVarint(p.data, e.at-last.at)
	p.data = binary.AppendVarint(p.data, int64(e.n))
	p.data = binary.BigEndian.AppendUint32(p.data, e.sum)
	p.last = e
	p.count++
}

// appendTo adds the entries to earlier ones, and applies the forgets among them. p may be nil.
func (p *packed) appendTo(entries []stored) []stored {
	if p == nil {
		return entries
	}
	entries = slices.Grow(entries, p.count)
	data := p.data
	next := func() int64 {
		value, n := binary.Varint(data)
		data = data[n:]
		return value
	}
	e := stored{half: p.last.half}
	for range p.count {
		flags := data[0]
		data = data[1:]
		if flags&packedTopicID != 0 {
			e.topicID = unique.Make([16]byte(data))
			data = data[16:]
		}
		e.BaseOffset += next()
		e.Position += int64(e.n) + next()
		e.firstOffset = e.EndOffset + next()
		e.EndOffset = e.firstOffset + next()
		e.at += next()
		e.n = int(next())
		e.sum = binary.BigEndian.Uint32(data)
		data = data[4:]
		if flags&packedForget == 0 {
			entries = append(entries, e)
			continue
		}
		entries = slices.DeleteFunc(entries, func(old stored) bool {
			return old.topicID == e.topicID && old.BaseOffset < e.BaseOffset
		})
	}
	return entries
}
