package validation

import (
	"encoding/binary"

	"kaas/registry/format"
)

// passed remembers the bytes by which the last key or value has named a valid schema and type. A
// record that has the same bytes needs no lookup. That is nearly each record of a batch.
type passed struct {
	// A prefix of up to eight bytes is compared as one word, of which mask selects it. Longer ones have
	// a GUID, and are kept in name like the value of a header.
	word, mask  uint64
	prefixBytes int
	name        [24]byte
	nameBytes   int
	inHeader    bool
	// recordType is nil if only the id is checked.
	recordType format.RecordType
}

const wordBytes = 8

// remember takes the bytes of data that precede the value.
func (p *passed) remember(header, prefix []byte, recordType format.RecordType) {
	name := prefix
	if header != nil {
		name = header
	}
	*p = passed{}
	if len(name) > len(p.name) || header != nil && len(prefix) > 0 {
		return
	}
	p.nameBytes = copy(p.name[:], name)
	p.prefixBytes, p.inHeader, p.recordType = len(prefix), header != nil, recordType
	if header == nil && len(prefix) <= wordBytes {
		p.word, p.mask = binary.LittleEndian.Uint64(p.name[:]), ^uint64(0)>>(64-8*len(prefix))
	}
}

// hasPrefix is the usual case of matches, and is inlined.
func (p *passed) hasPrefix(data []byte) bool {
	return p.mask != 0 && len(data) >= wordBytes && binary.LittleEndian.Uint64(data)&p.mask == p.word
}

func (p *passed) matches(header, data []byte) bool {
	name := header
	if header == nil {
		name = data[:min(len(data), p.prefixBytes)]
	}
	return p.nameBytes > 0 && p.inHeader == (header != nil) && string(name) == string(p.name[:p.nameBytes])
}
