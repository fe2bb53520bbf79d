// Package state is the content of the topic _schemas: its records, the immutable image that they
// add up to, and the rules by which a change becomes records. It does no I/O and parses no schema.
//
// Two invariants shape it. An id never means two schemas. And replaying the log gives the same
// image wherever compaction has got to, so no fact may depend on a record that a later one with the
// same key has replaced.
package state

import "fmt"

// Record is a key and a value of the topic. A nil value is a tombstone.
type Record struct{ Key, Value []byte }

// The error codes of the REST API. Each begins with its HTTP status.
const (
	CodeDenied            = 40301
	CodeNoSubject         = 40401
	CodeNoVersion         = 40402
	CodeNoSchema          = 40403
	CodeSubjectDeleted    = 40404
	CodeSubjectNotDeleted = 40405
	CodeVersionDeleted    = 40406
	CodeVersionNotDeleted = 40407
	CodeNoConfig          = 40408
	CodeNoMode            = 40409
	CodeIncompatible      = 409
	CodeInvalidRequest    = 422
	CodeInvalidSchema     = 42201
	CodeInvalidVersion    = 42202
	CodeInvalidLevel      = 42203
	CodeInvalidMode       = 42204
	CodeNotPermitted      = 42205
	CodeReferenced        = 42206
	CodeInvalidSubject    = 42208
	CodeTooLarge          = 42209
	CodeInvalidRules      = 42210
	CodeContextNotEmpty   = 42211
	CodeStorage           = 50001
	CodeTimeout           = 50002
	CodeForwarding        = 50003
	CodeNoLeader          = 50004
)

// Refusal says why a request cannot be carried out.
type Refusal struct {
	Code    int    `json:"code"`
	Message string `json:"message"`
}

func (r *Refusal) Error() string { return r.Message }

func refuse(code int, format string, arguments ...any) *Refusal {
	return &Refusal{Code: code, Message: fmt.Sprintf(format, arguments...)}
}
