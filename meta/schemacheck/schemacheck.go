// Package schemacheck is the contract between Produce and the validation of records against their
// schemas. The data path may not import the schema registry, which implements it.
package schemacheck

import (
	"kaas/codec/batch"
	"kaas/meta/config"
)

// Validator is safe for concurrent use.
type Validator interface {
	// NewCheck must be called after the request has arrived.
	NewCheck(Place) Check
}

// Place is where a check runs.
type Place uint8

// The places. On an event loop a check never waits, and does only a little work.
const (
	OnEventLoop Place = iota
	OnWorker
)

// Check validates the batches of one request, one after the other. It belongs to one goroutine.
//
// After Begin, the caller passes the batch's records to Inspect. That stops at a record about which it
// cannot decide yet, or at the last one if it has postponed some. On an event loop the caller then gives
// up. On a worker it calls Await, and passes the records again.
type Check interface {
	Begin(topic string, rules *config.Topic, records int32)
	batch.Inspector
	// Await gets what Inspect has lacked. It blocks. isLong says that the batch has used up the work of
	// a usual one, and that the next pass may take seconds.
	Await() (isLong bool)
	// Result is complete when Inspect has seen all records, and valid until the next Begin.
	Result() *Result
	// Release ends the use of the check.
	Release()
}

// Result is the verdict on one batch.
type Result struct {
	// Counts has the number of invalid records for each reason.
	Counts [Reasons]int64
	// Faults describe up to limits.RecordErrors of them, in the order of the records.
	Faults []Fault
	// TooLarge says that the only fault is the batch's: its records take too much work together.
	TooLarge bool
	// Steps is the work that the check has taken.
	Steps int
}

// Fault is a record that has not passed.
type Fault struct {
	// Index is the record's place in its batch.
	Index   int32
	Reason  Reason
	Message string
}

// Reason says why a record has not passed.
type Reason uint8

// The reasons. After TooComplex and Unavailable, the rest of the batch is not checked.
const (
	NoSchemaID Reason = iota
	UnknownSchema
	WrongSubject
	Mismatch
	// TooComplex is a record that exceeds a limit, or has a schema that cannot be compiled.
	TooComplex
	// Unavailable says that the registry is off, or cannot tell at the moment.
	Unavailable
	// Reasons is their number.
	Reasons
)

// String is the label in metrics.
func (r Reason) String() string {
	return [...]string{"no_schema_id", "unknown_schema", "wrong_subject", "mismatch", "too_complex",
		"registry_unavailable"}[r]
}
