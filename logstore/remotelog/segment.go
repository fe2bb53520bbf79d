package remotelog

import (
	"kaas/codec/batch"
	"kaas/internal/crc32c"
)

// Segment is a sealed segment in the bucket. It holds the offsets [BaseOffset, EndOffset).
type Segment struct {
	BaseOffset, EndOffset int64
	SizeBytes             int64 // of its batches
	MaxTimestampMs        int64 // -1: no batch has a timestamp
	MaxTimestampAt        int64 // the last offset of the first batch with that timestamp
	ModifiedMs            int64 // of the last append
	LastHeaderSum         uint32
	Untimed               bool // a batch may lack a timestamp, and then counts from ModifiedMs
	// Locator names the object. It has at most remoteLocatorBytes, of any value.
	Locator string
}

// HeaderSum returns the LastHeaderSum of a segment whose last batch begins with these bytes. The header
// covers the batch's offsets, leader epoch and checksum.
func HeaderSum(header []byte) uint32 { return crc32c.Sum(header[:batch.HeaderBytes]) }
