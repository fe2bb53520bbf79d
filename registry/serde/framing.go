package serde

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"kaas/codec/batch"
	"kaas/registry/framing"
)

// Part is a key or a value, with what else of its record leads to its schema.
type Part struct {
	Topic   string
	Role    framing.Role
	Data    []byte
	Headers []batch.Header
	// Viewer is nil if the caller may use every schema of the registry.
	Viewer *Viewer
	// Fits says that the part has passed a TopicChecker, so its first bytes are no accident.
	Fits bool
}

// apicurioHeaders hold ids that need not be those of the Confluent-compatible API.
var apicurioHeaders = map[framing.Role][]string{
	framing.Key:   {"apicurio.key.globalId", "apicurio.key.contentId"},
	framing.Value: {"apicurio.value.globalId", "apicurio.value.contentId"},
}

// NamesSchema reports whether the part's first bytes or a header seem to name a schema.
func (p Part) NamesSchema() bool {
	return p.hasPrefix() || p.Data != nil && len(p.Headers) > 0 &&
		(p.header(p.Role.Header()) != nil || p.header(apicurioHeaders[p.Role]...) != nil)
}

// hasPrefix believes a GUID only in a part that fits, because much binary data begins with a 1.
func (p Part) hasPrefix() bool {
	framed, err := framing.Split(nil, p.Data)
	return err == nil && (framed.Schema.ID > 0 || p.Fits)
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
	return framing.TopicName.Subject(p.Topic, p.Role, "")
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
	if p.hasPrefix() && !errors.Is(err, ErrUnavailable) {
		decoded, err := r.decodeByPrefix(ctx, p)
		if err == nil || errors.Is(err, ErrUnavailable) {
			return decoded, err
		}
	}
	return Decoded{}, fmt.Errorf("the header %s: %w", p.Role.Header(), err)
}

func (r *Registry) decodeByPrefix(ctx context.Context, p Part) (Decoded, error) {
	framed, err := framing.Split(nil, p.Data)
	if err != nil || !p.hasPrefix() {
		return Decoded{}, errors.New("its schema is named in a header of Apicurio's own format, " +
			"and only Confluent's is read")
	}
	at := addressOf(framed.Schema, p.subject())
	if !p.Fits && (p.Role == framing.Key || len(p.Data) == longBytes) {
		return r.decodeDoubtful(ctx, p, at, framed.Payload())
	}
	return r.decodeWith(ctx, p.Viewer, at, framed.Payload())
}

func (r *Registry) decodeByHeader(ctx context.Context, p Part, header []byte) (Decoded, error) {
	framed, err := framing.Split(header, p.Data)
	if err != nil {
		return Decoded{}, errors.New("it holds neither a schema's id nor a GUID")
	}
	return r.decodeWith(ctx, p.Viewer, addressOf(framed.Schema, p.subject()), framed.Payload())
}

func (r *Registry) decodeWith(ctx context.Context, viewer *Viewer, at address, payload []byte) (Decoded, error) {
	found, err := r.schemaAt(ctx, at)
	// Why a schema cannot be compiled may quote it, so the viewer's rights come first.
	if viewer != nil && err != errNoSchema && !errors.Is(err, ErrUnavailable) {
		err = cmp.Or(viewer.check(ctx, r.client, at), err)
	}
	var decoded Decoded
	if err == nil {
		decoded, err = decode(found.codec, payload)
	}
	if err != nil {
		return Decoded{}, fmt.Errorf("schema %v: %w", at, err)
	}
	decoded.SchemaID, decoded.GUID = found.id, at.guid
	return decoded, nil
}
