// Package crc32c computes the checksum of record batches and of the broker's own files (RFC 3720,
// appendix B.4).
package crc32c

import (
	"hash"
	"hash/crc32"
)

var table = crc32.MakeTable(crc32.Castagnoli)

// Sum is crc32.Checksum with the Castagnoli polynomial. It does not allocate.
func Sum(b []byte) uint32 { return crc32.Checksum(b, table) }

// Update returns the checksum of the bytes that gave sum, followed by b. It does not allocate.
func Update(sum uint32, b []byte) uint32 { return crc32.Update(sum, table, b) }

// New returns a writer that computes the checksum of a stream.
func New() hash.Hash32 { return crc32.New(table) }
