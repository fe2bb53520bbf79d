// Package scan has what the checkers of Avro and Protobuf share: the count of steps, the first error
// with its path, and fast tests of varints and text.
package scan

import (
	"encoding/binary"
	"math/bits"
	"strconv"
	"strings"

	"kaas/registry/format"
)

// Failed is the position that a function returns after it has set State.Err.
const Failed = -1

const (
	pathBytes = 200
	nameBytes = 100
	ellipsis  = "…"

	highBits = 0x8080808080808080
)

// State is the progress of one check.
type State struct {
	// Steps is what is left. It is negative once the check has asked for too many.
	Steps int
	Err   error
}

// Spend takes steps before the work that they stand for. It sets Err if there are too few.
func (s *State) Spend(steps int) (ok bool) {
	s.Steps -= steps
	if s.Steps < 0 {
		s.Err = format.ErrOutOfSteps
		return false
	}
	return true
}

// Result is what format.RecordType.Check returns. Work that was not done does not count as used.
func (s *State) Result(steps int) (used int, _ error) {
	return max(steps-max(s.Steps, 0), 0), s.Err
}

// Stop sets Err, and returns Failed.
func (s *State) Stop(err error) int {
	s.Err = err
	return Failed
}

// Fail stops with a mismatch. The callers add its path as they return.
func (s *State) Fail(problem string) int {
	return s.Stop(&format.Mismatch{Problem: problem})
}

// WantsPath is true if Err is a mismatch whose path has not been cut off.
func (s *State) WantsPath() bool {
	m, ok := s.Err.(*format.Mismatch)
	return ok && !strings.HasPrefix(m.Path, ellipsis)
}

// InField puts a name before the path of a mismatch, and returns Failed.
func (s *State) InField(name string) int { return s.prepend(name) }

// InItem puts a position before the path of a mismatch, and returns Failed.
func (s *State) InItem(index int) int { return s.prepend("[" + strconv.Itoa(index) + "]") }

// prepend keeps the end of a long path, which names the field itself.
func (s *State) prepend(part string) int {
	if part == "" || !s.WantsPath() {
		return Failed
	}
	m := s.Err.(*format.Mismatch)
	switch {
	case len(part)+len(m.Path) > pathBytes:
		m.Path = ellipsis + m.Path
	case m.Path == "", m.Path[0] == '[':
		m.Path = part + m.Path
	default:
		m.Path = part + "." + m.Path
	}
	return Failed
}

// FieldName returns a name for InField. It is a copy, so that it does not keep a schema's text alive.
func FieldName(name string) string {
	if len(name) > nameBytes {
		return strings.ToValidUTF8(name[:nameBytes], "") + ellipsis
	}
	return strings.Clone(name)
}

// StringBytes estimates the heap that the contents of a string take.
func StringBytes(s string) int64 { return int64(len(s)+7) &^ 7 }

// VarintEnds has the high bit of each byte that ends a varint, among the first 8 bytes of data. It is 0
// if data is shorter.
func VarintEnds(data []byte) uint64 {
	if len(data) < 8 {
		return 0
	}
	return ^binary.LittleEndian.Uint64(data) & highBits
}

// VarintBytes returns the size of the varint at the start of data, or 9 if that is longer than 8 bytes
// or data is shorter. It has no loop, whose end the processor could not predict.
func VarintBytes(data []byte) int { return bits.TrailingZeros64(VarintEnds(data))/8 + 1 }
