package serde

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/codec/batch"
)

const prefixBytes = 5

// Role tells a key from a value. It is also their name in subjects and headers.
type Role string

// The roles.
const (
	Key   Role = "key"
	Value Role = "value"
)

// Header is the name of the header in which Confluent's serializers can put the schema's id.
func (r Role) Header() string {
	if r == Key {
		return "__key_schema_id"
	}
	return "__value_schema_id"
}

// Part is a key or a value, with what else of its record leads to its schema.
type Part struct {
	Topic   string
	Role    Role
	Data    []byte
	Headers []batch.Header
	// Viewer is nil if the caller may use every schema of the registry.
	Viewer *Viewer
}

// apicurioHeaders hold ids that need not be those of the Confluent-compatible API.
var apicurioHeaders = map[Role][]string{
	Key:   {"apicurio.key.globalId", "apicurio.key.contentId"},
	Value: {"apicurio.value.globalId", "apicurio.value.contentId"},
}

// NamesSchema reports whether the part's first bytes or a header seem to name a schema.
func (p Part) NamesSchema() bool {
	return p.prefixID() != 0 || p.Data != nil && len(p.Headers) > 0 &&
		(p.header(p.Role.Header()) != nil || p.header(apicurioHeaders[p.Role]...) != nil)
}

// prefixID returns the schema id that the data begins with, or 0.
func (p Part) prefixID() int {
	if len(p.Data) < prefixBytes || p.Data[0] != 0 {
		return 0
	}
	return max(int(int32(binary.BigEndian.Uint32(p.Data[1:]))), 0)
}

// header returns the value of the last header that has one of the names.
func (p Part) header(names ...string) []byte {
	for _, h := range slices.Backward(p.Headers) {
		if slices.Contains(names, string(h.Key)) {
			return h.Value
		}
	}
	return nil
}

// subject is where serializers register the part's schemas by default.
func (p Part) subject() string {
	if p.Topic == "" {
		return ""
	}
	return p.Topic + "-" + string(p.Role)
}

// Decode converts a part for which NamesSchema is true. It returns ErrPlain if that was by chance.
func (r *Registry) Decode(ctx context.Context, p Part) (Decoded, error) {
	header := p.header(p.Role.Header())
	if header == nil {
		return r.decodeByPrefix(ctx, p)
	}
	decoded, err := r.decodeByHeader(ctx, p, header)
	if err == nil {
		return decoded, nil
	}
	// A stream processor with an older serializer passes on the headers of its input.
	if p.prefixID() != 0 && !errors.Is(err, ErrUnavailable) {
		decoded, err := r.decodeByPrefix(ctx, p)
		if err == nil || errors.Is(err, ErrUnavailable) {
			return decoded, err
		}
	}
	return Decoded{}, fmt.Errorf("the header %s: %w", p.Role.Header(), err)
}

func (r *Registry) decodeByPrefix(ctx context.Context, p Part) (Decoded, error) {
	at := address{id: p.prefixID(), subject: p.subject()}
	switch {
	case at.id == 0:
		return Decoded{}, errors.New("its schema is named in a header of Apicurio's own format, " +
			"and only Confluent's is read")
	case p.Role == Key || len(p.Data) == longBytes:
		return r.decodeDoubtful(ctx, p, at)
	}
	return r.decodeWith(ctx, p.Viewer, at, p.Data[prefixBytes:])
}

func (r *Registry) decodeByHeader(ctx context.Context, p Part, header []byte) (Decoded, error) {
	id, guid, messageIndex, err := new(sr.ConfluentHeader).DecodeIDOrGUID(header)
	if err != nil || id <= 0 && guid == "" {
		return Decoded{}, errors.New("it holds neither a schema's id nor a GUID")
	}
	payload := p.Data
	if len(messageIndex) > 0 {
		payload = slices.Concat(messageIndex, payload)
	}
	return r.decodeWith(ctx, p.Viewer, address{id: id, guid: guid, subject: p.subject()}, payload)
}

func (r *Registry) decodeWith(ctx context.Context, viewer *Viewer, at address, payload []byte) (Decoded, error) {
	found, err := r.schemaAt(ctx, at)
	// Why a schema cannot be compiled may quote it, so the viewer's rights come first.
	if viewer != nil && err != errNoSchema && !errors.Is(err, ErrUnavailable) {
		err = cmp.Or(viewer.check(ctx, at), err)
	}
	var decoded Decoded
	if err == nil {
		decoded, err = decode(found.codec, payload)
	}
	if err != nil {
		return Decoded{}, fmt.Errorf("schema %v: %w", at, err)
	}
	decoded.SchemaID = found.id
	return decoded, nil
}
