package serde

import (
	"errors"
	"fmt"

	"kaas/internal/limits"
)

const (
	// decodedFreeBytes and decodedBytesPerByte bound the estimated memory of a decoded Avro or Protobuf value by
	// its encoded size. Nulls, default values and names take no bytes, so a small record could otherwise fill the memory.
	decodedFreeBytes    = 512 << 10
	decodedBytesPerByte = 1024
	// decodedLargeBytes and decodedLargeBytesPerByte are a second such bound, which is the lower one above 32 KB.
	decodedLargeBytes        = 32 << 20
	decodedLargeBytesPerByte = 8
)

// What a value and a container of fields cost besides their text. A filter builds a tree of them.
const (
	valueBytes  = 32
	recordBytes = 256
)

var (
	errExpands = errors.New("the value is too large when it is decoded")
	errTooDeep = fmt.Errorf("the value is nested more than %d levels deep", limits.DecodedNesting)
)

// budget is the memory, in bytes, that one payload may still take. Every step of decoding spends
// some, so it bounds the time too.
type budget int

func budgetFor(payload []byte) budget {
	return budget(min(decodedFreeBytes+decodedBytesPerByte*len(payload),
		decodedLargeBytes+decodedLargeBytesPerByte*len(payload)))
}

func (b *budget) spend(bytes int) error {
	if *b -= budget(bytes); *b < 0 {
		return errExpands
	}
	return nil
}

// recoverTo turns a panic into an error. The libraries trust schemas: for example, protojson panics
// if a schema declares its own google.protobuf.Timestamp with other fields. That is bad input and
// no bug of kaas, so it is not counted as a contained panic.
func recoverTo(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the schema cannot be used: %.200v", fmt.Sprint(cause))
	}
}
