package testutil

import (
	"bytes"
	"encoding/binary"

	"kaas/internal/crc32c"
)

// RepairBatches returns a copy of mutated record batches with the right magic, lengths and CRCs,
// so that a fuzz target gets past those checks. A batch takes all remaining bytes if its length
// is impossible, or leaves no room for another header.
func RepairBatches(mutated []byte) []byte {
	const lengthAt, lengthEnd, magicAt, crcAt, crcEnd, headerBytes = 8, 12, 16, 17, 21, 61
	repaired := bytes.Clone(mutated)
	for rest := repaired; len(rest) >= headerBytes; {
		size := lengthEnd + int(binary.BigEndian.Uint32(rest[lengthAt:]))
		if size < headerBytes || size > len(rest)-headerBytes {
			size = len(rest)
		}
		binary.BigEndian.PutUint32(rest[lengthAt:], uint32(size-lengthEnd))
		rest[magicAt] = 2
		binary.BigEndian.PutUint32(rest[crcAt:], crc32c.Sum(rest[crcEnd:size]))
		rest = rest[size:]
	}
	return repaired
}
