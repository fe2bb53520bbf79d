// Package schema converts between JSON and records in Avro, Protobuf or JSON Schema, with the schemas of a
// Confluent-compatible registry. Such a record begins with a zero byte and the schema's id in four bytes.
// The package only reads from the registry.
package schema

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/base/limits"
)

const prefixBytes = 5

// ErrUnavailable marks a failure of the registry, as opposed to one of a record or a schema.
var ErrUnavailable = errors.New("the schema registry is not available")

// codec converts the payloads of one schema.
type codec interface {
	decode(payload []byte) (Decoded, error)
	// encoder returns a function that appends a payload. Only Protobuf has several message types.
	encoder(messageType string) (func(dst, json []byte) ([]byte, error), error)
}

// Decoded is a key or a value.
type Decoded struct {
	// Format is avro, protobuf or json.
	Format   string
	SchemaID int
	JSON     []byte
	// Tree, if set, returns maps, lists and scalars with types that JSON cannot tell.
	Tree func() any
}

// Registry caches schemas. It is safe for concurrent use.
type Registry struct {
	client *sr.Client

	mu sync.Mutex
	// +checklocks:mu
	byID map[int]*download
	// +checklocks:mu
	cachedBytes int
	// outage is the last download that found the registry unavailable.
	// +checklocks:mu
	outage *download
}

// download may be read once done is closed.
type download struct {
	done  chan struct{}
	codec codec
	err   error
	// retryAt is set under the registry's mutex, after an error.
	retryAt time.Time
}

// IDOf returns the schema id that data begins with, or 0.
func IDOf(data []byte) int {
	if len(data) < prefixBytes || data[0] != 0 {
		return 0
	}
	return max(int(int32(binary.BigEndian.Uint32(data[1:]))), 0)
}

// Decode converts data for which IDOf is not 0.
func (r *Registry) Decode(ctx context.Context, data []byte) (Decoded, error) {
	id := IDOf(data)
	c, err := r.codecOf(ctx, id)
	var decoded Decoded
	if err == nil {
		decoded, err = c.decode(data[prefixBytes:])
	}
	if err != nil {
		return Decoded{}, fmt.Errorf("schema %d: %w", id, err)
	}
	decoded.SchemaID = id
	return decoded, nil
}

// Encoder returns a function that converts JSON. name is a schema's id, a subject, or SUBJECT:VERSION.
// messageType names a Protobuf message; the default is the schema's first.
func (r *Registry) Encoder(ctx context.Context, name, messageType string) (func(json []byte) ([]byte, error), error) {
	id, err := r.find(ctx, name)
	if err != nil {
		return nil, err
	}
	c, err := r.codecOf(ctx, id)
	if err != nil {
		return nil, err
	}
	if _, isProtobuf := c.(*protobufCodec); messageType != "" && !isProtobuf {
		return nil, errors.New("only a Protobuf schema has message types")
	}
	encode, err := c.encoder(messageType)
	return func(json []byte) ([]byte, error) {
		return encode(binary.BigEndian.AppendUint32([]byte{0}, uint32(id)), json)
	}, err
}

func (r *Registry) find(ctx context.Context, name string) (id int, err error) {
	if id, err := strconv.ParseInt(name, 10, 32); err == nil && id > 0 {
		return int(id), nil
	}
	version := -1 // the latest
	if at := strings.LastIndexByte(name, ':'); at > 0 {
		if n, err := strconv.Atoi(name[at+1:]); err == nil && n > 0 {
			name, version = name[:at], n
		} else if name[at+1:] == "latest" {
			name = name[:at]
		}
	}
	ctx, cancel := context.WithTimeout(ctx, limits.RegistryTimeout)
	defer cancel()
	found, err := r.client.SchemaByVersion(ctx, name, version)
	return found.ID, explain(err)
}

// codecOf downloads in the background, so that a caller that gives up does not fail the others.
func (r *Registry) codecOf(ctx context.Context, id int) (codec, error) {
	d := r.begin(id)
	select {
	case <-d.done:
	default:
		select {
		case <-d.done:
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: it has not answered yet", ErrUnavailable)
		}
	}
	return d.codec, d.err
}

func (r *Registry) begin(id int) *download {
	r.mu.Lock()
	defer r.mu.Unlock()
	if d := r.byID[id]; d != nil && (d.retryAt.IsZero() || time.Now().Before(d.retryAt)) {
		return d
	}
	if r.outage != nil && time.Now().Before(r.outage.retryAt) {
		return r.outage
	}
	if r.cachedBytes += limits.RegistryEntryBytes; r.cachedBytes > limits.RegistryCacheBytes {
		r.byID, r.cachedBytes = map[int]*download{}, 0
	}
	d := &download{done: make(chan struct{})}
	r.byID[id] = d
	go r.complete(d, id)
	return d
}

func (r *Registry) complete(d *download, id int) {
	defer close(d.done)
	ctx, cancel := context.WithTimeout(context.Background(), limits.RegistryTimeout)
	defer cancel()
	var all bundle
	if d.err = all.fetch(ctx, r.client, id); d.err == nil {
		d.codec, d.err = all.compile(ctx)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cachedBytes += all.sizeBytes; d.err != nil {
		d.retryAt = time.Now().Add(limits.RegistryRetry)
	}
	if errors.Is(d.err, ErrUnavailable) {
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
		return fmt.Errorf("%w: %.300v", ErrUnavailable, err)
	case refused.StatusCode == http.StatusUnauthorized, refused.StatusCode == http.StatusForbidden:
		return fmt.Errorf("%w: it refuses the login with status %d; check basic.auth.user.info or bearer.auth.token", ErrUnavailable, refused.StatusCode)
	case refused.StatusCode == http.StatusNotFound && refused.ErrorCode > http.StatusNotFound, refused.StatusCode == http.StatusUnprocessableEntity:
		return errors.New("the registry has no such schema")
	}
	return fmt.Errorf("%w: it answers with status %d; check schema.registry.url", ErrUnavailable, refused.StatusCode)
}
