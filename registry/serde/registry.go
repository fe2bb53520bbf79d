// Package serde converts between JSON and records in Avro, Protobuf or JSON Schema, with the schemas of a
// Confluent-compatible registry. Such a record begins with a zero byte and the schema's id in four bytes,
// or has the id in a header. It also checks records against the subjects of their topic, as the broker's
// validation does. The package only reads from the registry.
package serde

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/auth/tlsconfig"
	shares "kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/jsontree"
	"kaas/internal/limits"
	"kaas/registry/format"
)

const (
	// registryRetry is how long a failure of the schema registry is remembered, so that not every record waits for it.
	registryRetry = 10 * time.Second
	// registryFailures is the number of unknown ids and unusable schemas that are remembered.
	registryFailures = 4096
	// registryAnswers is the number of answers of each kind that are remembered about subjects.
	registryAnswers = 1024
	// registryFailurePause is how long a failed download still counts as running. So unknown ids cause
	// at most 200 requests per second.
	registryFailurePause = 20 * time.Millisecond
)

// ErrUnavailable marks a failure of the registry, as opposed to one of a record or a schema.
var ErrUnavailable = errors.New("the schema registry is not available")

var errNoSchema = errors.New("the registry has no such schema")

var errNoAnswer = fmt.Errorf("%w: it has not answered yet", ErrUnavailable)

// errDenied is the refusal of one subject, for a login that the registry accepts.
var errDenied = fmt.Errorf("%w: its ACLs refuse this user with status 403; allow the user to read the "+
	"schema's subject and those of its references", ErrUnavailable)

// LoginAdvice is the remedy for a refused login.
const LoginAdvice = "check basic.auth.user.info or bearer.auth.token, " +
	"or send the Kafka login with basic.auth.credentials.source=SASL_INHERIT"

// codeDenied is the error_code of that refusal.
const codeDenied = 40301

// codec converts the payloads of one schema.
type codec interface {
	decode(payload []byte) (Decoded, error)
	// encoder leaves the id to its caller. Only Protobuf has several message types.
	encoder(messageType string) (*Encoder, error)
	// memoryBytes estimates what the codec keeps.
	memoryBytes() int
}

// Decoded is a key or a value.
type Decoded struct {
	// Format is avro, protobuf or json.
	Format   string
	SchemaID int
	// GUID is set if the record names its schema by it.
	GUID string
	// MessageType is the full name of a Protobuf message.
	MessageType string
	JSON        []byte
	// Tree, if set, returns maps, lists and scalars with types that JSON cannot tell.
	Tree func() any
	// Hidden, if set, returns an error that names what JSON leaves out of the bytes, or nil.
	Hidden func() error
}

// Registry caches schemas. It is safe for concurrent use.
type Registry struct {
	client *sr.Client
	tls    *tlsconfig.Client // nil without TLS settings
	// slots has an element for each download, and asking for each question about a subject.
	slots    chan struct{}
	asking   chan struct{}
	subjects subjectAnswers
	// compiling lets one schema compile at a time, which takes far more memory than its text.
	compiling sync.Mutex
	misses    misses
	// RunInBroker sets these.
	ceilings ceilings
	share    *shares.Share
	logger   *slog.Logger

	mu sync.Mutex
	// byID has the running downloads and the usable schemas.
	// +checklocks:mu
	byID map[address]*download
	// +checklocks:mu
	held shares.Holding
	// failed is separate, so that unknown ids do not evict schemas.
	// +checklocks:mu
	failed map[address]*download
	// outage is the last download that found the registry unavailable.
	// +checklocks:mu
	outage *download
}

// download may be read once done is closed.
type download struct {
	done chan struct{}
	id   int
	// The address says which of codec and checker is set.
	codec   codec
	checker format.Checker
	err     error
	// retryAt is set after an error, and sizeBytes after success. The registry's mutex guards them.
	retryAt   time.Time
	sizeBytes int
}

func (d *download) memoryBytes() int {
	if d.checker != nil {
		return int(d.checker.Bytes())
	}
	return d.codec.memoryBytes()
}

func decode(c codec, payload []byte) (_ Decoded, err error) {
	defer recoverTo(&err)
	return c.decode(payload)
}

// Encoder converts JSON with one schema, for one goroutine.
type Encoder struct {
	// MessageType is the full name of a Protobuf message.
	MessageType string

	id     int
	codec  codec
	parser jsontree.Parser
	// write gets the JSON as it was typed, and parsed. It may change the parsed form.
	write func(dst, text []byte, v *jsontree.Value) ([]byte, error)
	// writeText replaces write in a format that reads the JSON by itself.
	writeText func(dst, text []byte) ([]byte, error)
}

// Append appends a key or a value that begins with the schema's id.
func (e *Encoder) Append(dst, json []byte) (_ []byte, err error) {
	defer recoverTo(&err)
	return e.appendPayload(binary.BigEndian.AppendUint32(append(dst, 0), uint32(e.id)), json)
}

func (e *Encoder) appendPayload(dst, json []byte) ([]byte, error) {
	if e.writeText != nil {
		return e.writeText(dst, json)
	}
	v, err := e.parser.Parse(json)
	if err != nil {
		return nil, err
	}
	if dst, err = e.write(dst, json, v); err != nil {
		e.parser = jsontree.Parser{} // the error may refer to the parsed values
	}
	return dst, err
}

// Encoder downloads a schema. name is a schema's id, a subject, or SUBJECT:VERSION.
// messageType names a Protobuf message; the default is the schema's first.
//
// Unlike Decode, it trusts the schema: the libraries that validate and encode have no budget.
func (r *Registry) Encoder(ctx context.Context, name, messageType string) (_ *Encoder, err error) {
	defer recoverTo(&err)
	found, err := r.schemaAt(ctx, parseAddress(name))
	if err != nil {
		return nil, err
	}
	if found.id <= 0 {
		return nil, errors.New("the registry has not told its id")
	}
	c := found.codec
	if _, isProtobuf := c.(*protobufCodec); messageType != "" && !isProtobuf {
		return nil, errors.New("only a Protobuf schema has message types")
	}
	e, err := c.encoder(messageType)
	if err != nil {
		return nil, err
	}
	e.id, e.codec = found.id, c
	return e, nil
}

// Clone returns an encoder with the same schema, for another goroutine.
func (e *Encoder) Clone() (_ *Encoder, err error) {
	defer recoverTo(&err)
	name := e.MessageType
	if name != "" {
		name = "." + name
	}
	clone, err := e.codec.encoder(name)
	if err != nil {
		return nil, err
	}
	clone.id, clone.codec = e.id, e.codec
	return clone, nil
}

// schemaAt downloads in the background, so that a caller that gives up does not fail the others.
func (r *Registry) schemaAt(ctx context.Context, at address) (*download, error) {
	d := r.cached(at, nil)
	if d == nil {
		select {
		case r.slots <- struct{}{}:
		case <-ctx.Done():
			return nil, errNoAnswer
		}
		fresh := &download{done: make(chan struct{})}
		if d = r.cached(at, fresh); d == fresh {
			go r.complete(d, at)
		} else {
			<-r.slots
		}
	}
	select {
	case <-d.done:
	default:
		select {
		case <-d.done:
		case <-ctx.Done():
			return nil, errNoAnswer
		}
	}
	return d, d.err
}

// cached returns the download that answers for at. If there is none, it stores and returns fresh, which may be nil.
func (r *Registry) cached(at address, fresh *download) *download {
	r.mu.Lock()
	defer r.mu.Unlock()
	if d := r.byID[at]; d != nil {
		return d
	}
	for _, d := range [...]*download{r.failed[at], r.outage} {
		if d != nil && time.Now().Before(d.retryAt) {
			return d
		}
	}
	if fresh != nil {
		r.byID[at] = fresh
	}
	return fresh
}

func (r *Registry) complete(d *download, at address) {
	defer close(d.done)
	ctx, cancel := context.WithTimeout(context.Background(), limits.RegistryTimeout)
	defer cancel()
	all := bundle{ceilings: r.ceilings}
	d.err = contain.Console.Run(r.logger, func() error { return all.fetch(ctx, r.client, at) })
	if d.err == nil {
		d.id = all.id
		r.compiling.Lock()
		if at.asChecker {
			d.checker, d.err = all.compileChecker()
		} else {
			d.codec, d.err = all.compile()
		}
		r.compiling.Unlock()
	}
	if d.err == nil {
		r.keep(d)
		<-r.slots
		return
	}
	r.keepFailure(d, at)
	// Binary values can look like any number of ids. Refusing new ids would leave good records
	// undecoded, so the requests are only slowed down.
	time.AfterFunc(registryFailurePause, func() { <-r.slots })
}

// keep evicts random schemas until the new one fits.
func (r *Registry) keep(d *download) {
	r.mu.Lock()
	defer r.mu.Unlock()
	sizeBytes := limits.RegistryEntryBytes + d.memoryBytes()
	for at, other := range r.byID {
		if r.hasRoomFor(sizeBytes) {
			break
		}
		if other.sizeBytes > 0 {
			r.held.Add(-int64(other.sizeBytes))
			r.share.CountEvictions(1)
			delete(r.byID, at)
		}
	}
	d.sizeBytes = sizeBytes
	r.held.Add(int64(sizeBytes))
}

func (r *Registry) keepFailure(d *download, at address) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.byID, at)
	if len(r.failed) >= registryFailures {
		clear(r.failed)
	}
	r.failed[at], d.retryAt = d, time.Now().Add(registryRetry)
	if errors.Is(d.err, ErrUnavailable) && at.version == 0 && !errors.Is(d.err, errDenied) { // a forbidden subject must not stop the ids
		r.outage = d
	}
}

// explain leaves out the response's body, which may be a proxy's page or repeat the login.
func explain(err error) error {
	refused, ok := errors.AsType[*sr.ResponseError](err)
	switch {
	case err == nil:
		return nil
	case errors.As(err, new(*http.MaxBytesError)):
		return errTooLarge
	case !ok:
		return fmt.Errorf("%w: %.400v", ErrUnavailable, Cause(err))
	case refused.ErrorCode == codeDenied:
		return errDenied
	case refused.StatusCode == http.StatusUnauthorized, refused.StatusCode == http.StatusForbidden:
		return fmt.Errorf("%w: it refuses the login with status %d; %s", ErrUnavailable, refused.StatusCode, LoginAdvice)
	case refused.StatusCode == http.StatusNotFound && refused.ErrorCode > http.StatusNotFound, refused.StatusCode == http.StatusUnprocessableEntity:
		return errNoSchema
	case refused.ErrorCode >= 100*http.StatusInternalServerError: // only a registry has such codes
		return fmt.Errorf("%w: it answers with the error %d; kaas schemas list prints the reason",
			ErrUnavailable, refused.ErrorCode)
	}
	return fmt.Errorf("%w: it answers with status %d; check schema.registry.url", ErrUnavailable, refused.StatusCode)
}
