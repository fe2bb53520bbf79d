package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"kaas/codec/batch"
	"kaas/registry/framing"
	"kaas/registry/serde"
)

// This file has a record as it is shown and searched: its bytes, and the JSON that a schema or the
// format of an internal topic makes of them.

// Record shares its bytes with whoever has read it.
type Record struct {
	Topic               string
	Partition           int32
	Offset, TimestampMs int64
	Key, Value          Field
	Headers             []batch.Header
}

// Field is a key or a value.
type Field struct {
	Raw []byte
	// Decoded is nil if Raw stands for itself.
	Decoded *serde.Decoded
	// Problem says why bytes that look encoded are not decoded.
	Problem error
	// A Marker sets the rest. Misfit is nil unless the bytes are known not to fit the topic's subject.
	// Unchecked says why that is not known.
	Misfit    *serde.Misfit
	Unchecked error
	fits      bool
}

// Text is what people read and search.
func (f *Field) Text() []byte {
	if f.Decoded != nil {
		return f.Decoded.JSON
	}
	return f.Raw
}

// Decoder decodes records.
type Decoder struct {
	// Registry may be nil.
	Registry *serde.Registry
	// Viewer is nil if the caller may use every schema of the registry.
	Viewer *serde.Viewer
	// MaxBytes is the largest key or value that is decoded.
	MaxBytes int
}

// Decode sets Decoded or Problem of the fields that are encoded. If the registry is unavailable, that is also the error.
// It comes after Mark, because only a valid record is known to begin with a GUID.
func (d Decoder) Decode(ctx context.Context, r *Record) (unavailable error) {
	if read := internalFormat(r.Topic); read != nil {
		if r.Value.Problem = cmp.Or(d.checkSize(r.Key.Raw), d.checkSize(r.Value.Raw)); r.Value.Problem == nil {
			r.Value.Problem = decodeInternal(r, read)
		}
		return nil
	}
	if d.Registry == nil {
		return nil
	}
	roles := [...]framing.Role{framing.Key, framing.Value}
	for i, f := range [...]*Field{&r.Key, &r.Value} {
		part := serde.Part{Topic: r.Topic, Role: roles[i], Data: f.Raw, Headers: r.Headers, Viewer: d.Viewer, Fits: f.fits}
		if !part.NamesSchema() {
			continue
		}
		if f.Problem = d.checkSize(f.Raw); f.Problem != nil {
			continue
		}
		decoded, err := d.Registry.Decode(ctx, part)
		if errors.Is(err, serde.ErrPlain) {
			continue
		}
		if f.Problem = err; err == nil {
			f.Decoded = &decoded
		} else if errors.Is(err, serde.ErrUnavailable) {
			unavailable = err
		}
	}
	return unavailable
}

func (d Decoder) checkSize(data []byte) error {
	if len(data) > d.MaxBytes {
		return fmt.Errorf("it has %d bytes, and at most %d are decoded", len(data), d.MaxBytes)
	}
	return nil
}
