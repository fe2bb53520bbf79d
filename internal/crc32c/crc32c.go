package crc32c

import "hash/crc32"

// blockBytes are three lanes of 1,280 bytes for the CRC32 instruction, then 33 rows of 128 for multiplication.
const blockBytes = 3*1280 + 33*128

var table = crc32.MakeTable(crc32.Castagnoli)

// Sum is crc32.Checksum by the Castagnoli polynomial. It allocates nothing.
func Sum(b []byte) uint32 {
	var sum uint32
	for ; len(b) >= blockBytes && hasBlocks; b = b[blockBytes:] {
		sum = updateBlock(sum, (*[blockBytes]byte)(b))
	}
	return crc32.Update(sum, table, b)
}
