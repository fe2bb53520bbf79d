// Package format is the contract between the schema registry and its three schema formats. Each
// format is a package below this one. They do no I/O: a reference is resolved from the texts in
// the Input, and never from a URL or a file.
package format

import "errors"

// Type names a format as the REST API does.
type Type string

// The formats.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// ErrTooComplex marks a schema, or a pair of schemas, that exceeds a limit of depth, size or steps.
var ErrTooComplex = errors.New("the schema is too complex")

// Reference is a schema that another one imports.
type Reference struct {
	// Name is how the importing schema calls it: a full name in Avro, a file name in Protobuf, and
	// the target of a $ref in JSON Schema.
	Name string
	Text string
}

// Input is a schema to parse.
type Input struct {
	Text string
	// References has the direct and indirect references, each after those that it needs.
	References []Reference
	// New asks for valid names and defaults. A stored schema may come from a less strict registry,
	// and must stay readable.
	New bool
	// AnyNames exempts the names from New, such as the shop-db.public that a connector makes.
	AnyNames bool
	// Imports is nil, or what the format has made of the same References. It changes no result.
	Imports Imports
}

// Imports are parsed references, which many schemas can share. They are immutable.
type Imports interface {
	// Bytes estimates the heap that they keep. Schema.Bytes leaves it out.
	Bytes() int64
	// AreRetained reports whether a schema that was parsed with them keeps them in memory.
	AreRetained() bool
}

// Schema is a parsed schema. It is immutable, and safe for concurrent use.
type Schema interface {
	// Text is what the registry stores and serves.
	Text() string
	// Normalized is what it stores if the request has normalize=true.
	Normalized() string
	// AsSenderCounts returns a text in which a reader finds each type at the position that the sender
	// of the schema writes. It is Text in a format whose records do not name their type by position.
	AsSenderCounts(Sender) string
	// Identity is the content that an id stands for. Parsing Text gives the same identity.
	Identity() string
	// LookupKey is equal for schemas that differ only in what normalization removes, or in what a
	// client's code generator adds. It may be computed by each call.
	LookupKey() string
	// Variants has the rest of what decides whether two schemas are equal.
	Variants() Variants
	// Formatted returns the schema for the parameter "format", or Text for an unknown value.
	Formatted(name string) (string, error)
	// CanRead judges whether this schema reads all data that was written with the other one, which
	// must have the same format. The error wraps ErrTooComplex if the check ran out of steps.
	CanRead(writer Schema, o CheckOptions) (Verdict, error)
	// Checker compiles the schema for the validation of records.
	Checker() (Checker, error)
	// Fields returns the names of the fields of the types that a record can have at its top level.
	Fields() []string
	// Bytes estimates the heap that the schema keeps.
	Bytes() int64
}

// Sender is what a request tells about its client.
type Sender struct {
	// Normalizes is the parameter "normalize", whatever the subject's configuration has.
	Normalizes bool
	// IsJavaScript is true for Confluent's JavaScript client.
	IsJavaScript bool
}

// CheckOptions are the settings and the history of a subject that change a verdict.
type CheckOptions struct {
	// Lenient is compatibilityPolicy=LENIENT.
	Lenient bool
	// WriterIsNew is false if the reader is the new schema.
	WriterIsNew bool
	// Latest is the subject's latest version, or nil. It shows what was removed since an older one.
	Latest Schema
	// OnlyValues is for two versions that need not be compatible. The verdict then has only Altered,
	// with all values that the reader could get wrong without an error.
	OnlyValues bool
}

// Verdict is the result of a compatibility check.
type Verdict struct {
	// Problems are what every policy refuses, as Confluent's registry does.
	Problems []Problem
	// Altered are changes after which the reader gets other values than were written, without an
	// error. Only the policy LENIENT accepts them.
	Altered []Problem
	// Warnings are changes that alter no value, but after which the reader may refuse some.
	Warnings []Problem
}

// Problem is one difference between the reader's schema and the writer's.
type Problem struct {
	// Rule is a fixed name, such as READER_FIELD_MISSING_DEFAULT_VALUE.
	Rule string
	// Path locates the field in the format's own notation.
	Path string
	// Detail is a sentence that names the field, and calls the schemas "reader" and "writer".
	Detail string
}
