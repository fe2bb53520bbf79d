package schema

import (
	"errors"
	"fmt"

	"kaas/internal/base/limits"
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
	return budget(min(limits.DecodedFreeBytes+limits.DecodedBytesPerByte*len(payload),
		limits.DecodedLargeBytes+limits.DecodedLargeBytesPerByte*len(payload)))
}

func (b *budget) spend(bytes int) error {
	if *b -= budget(bytes); *b < 0 {
		return errExpands
	}
	return nil
}

// recoverTo turns a panic into an error. The libraries trust schemas: for example, protojson panics
// if a schema declares its own google.protobuf.Timestamp with other fields.
func recoverTo(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the schema cannot be used: %.200v", fmt.Sprint(cause))
	}
}
