package records

import (
	"errors"
	"fmt"

	"kaas/registry/framing"
	"kaas/registry/serde"
)

var errNoRegistry = errors.New("it seems to have a schema; set schema.registry.url")

// Problem says why the key or the value is not decoded, or is nil.
func (r *Record) Problem() error {
	if r.Value.Problem == nil && r.Key.Problem != nil {
		return fmt.Errorf("its key: %w", r.Key.Problem)
	}
	return r.Value.Problem
}

// Undecoded says why a search may miss a record that has passed Decode, or is nil. Unlike Problem,
// it includes the lack of a registry.
func (d Decoder) Undecoded(r *Record) error {
	if d.Registry != nil || internalFormat(r.Topic) != nil {
		return r.Problem()
	}
	const longBytes = 8 // a key of this size is more likely a number
	key := serde.Part{Role: framing.Key, Data: r.Key.Raw, Headers: r.Headers}
	value := serde.Part{Role: framing.Value, Data: r.Value.Raw, Headers: r.Headers}
	if value.NamesSchema() || len(key.Data) != longBytes && key.NamesSchema() {
		return errNoRegistry
	}
	return nil
}
