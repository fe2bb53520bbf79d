package format

import (
	"errors"
	"fmt"

	"kaas/internal/limits"
)

// Checker decides whether bytes are exactly one value of a schema, without building that value. It is
// immutable, and safe for concurrent use.
type Checker interface {
	// Select returns the type that a payload has, and the bytes that follow its name. Only Protobuf
	// names a type, by the message index at the start. It does not allocate unless it fails.
	Select(payload []byte) (_ RecordType, rest []byte, _ error)
	// Bytes estimates the heap that the checker keeps.
	Bytes() int64
}

// RecordType is a type that a key or a value can have at its top level.
type RecordType interface {
	// Name is what the subject name strategies use: the full name in Avro and Protobuf, and the title
	// in JSON Schema. It is empty for a type without one.
	Name() string
	// Check returns nil, a *Mismatch, ErrTooDeep or ErrOutOfSteps. It stops after about the given
	// number of steps, and returns how many it took. A step is the visit of one value, or other work
	// of some nanoseconds.
	Check(value []byte, steps int) (used int, err error)
}

// The errors of a check that was given up.
var (
	ErrTooDeep    = fmt.Errorf("it is nested more than %d levels deep", limits.RecordCheckDepth)
	ErrOutOfSteps = errors.New("checking it against its schema takes too many steps")
)

// TooDeep is ErrTooDeep for a format whose usual libraries read fewer levels. It says how many.
type TooDeep string

func (e TooDeep) Error() string { return string(e) }

// Is reports that the error is a kind of ErrTooDeep.
func (e TooDeep) Is(target error) bool { return target == ErrTooDeep }

// CheckSteps is the most steps that the check of a key or a value may take.
func CheckSteps(sizeBytes int) int {
	return limits.RecordCheckSteps + limits.RecordCheckStepsPerByte*sizeBytes
}

// Mismatch says why bytes are not a value of a schema. It never quotes them, because it is logged.
type Mismatch struct {
	// Path locates the field, as in items[2].price. It is empty for the value as a whole.
	Path    string
	Problem string
}

func (m *Mismatch) Error() string {
	if m.Path == "" {
		return m.Problem
	}
	return "field " + m.Path + ": " + m.Problem
}
