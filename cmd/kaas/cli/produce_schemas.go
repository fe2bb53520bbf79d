package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/registry/framing"
	"kaas/registry/serde"
)

// SchemaChoice names a schema of the registry: its id, a subject, or SUBJECT:VERSION.
type SchemaChoice struct {
	Name string
	// MessageType names a Protobuf message.
	MessageType string
}

// encoder converts the keys or the values of the input.
type encoder struct {
	role   framing.Role
	choice SchemaChoice
	// schema is nil if the bytes are sent as they are.
	schema *serde.Encoder
	// warned is set once the user knows that decoded JSON is ignored.
	warned bool
	// encoded is the buffer for the last result.
	encoded []byte
}

func (s *Session) prepareEncoders(ctx context.Context, p *producer) error {
	// These may be called for a line of the input, after ctx has ended.
	p.search = sync.OnceValue(func() *registrySearch { return s.searchRegistry(context.WithoutCancel(ctx)) })
	p.registry = sync.OnceValues(func() (*serde.Registry, error) {
		return s.neededRegistry(context.WithoutCancel(ctx), p.search())
	})
	if !p.Plain {
		if s.foreignRegistry != nil {
			return s.foreignRegistry
		}
		p.search() // it runs while the topic is looked up
	}
	p.notice = s.notice
	p.encodeKey = encoder{role: framing.Key, choice: p.KeySchema}
	p.encodeValue = encoder{role: framing.Value, choice: p.ValueSchema}
	for _, e := range [...]*encoder{&p.encodeKey, &p.encodeValue} {
		if err := p.findSchema(ctx, e); err != nil {
			return fmt.Errorf("the %s's schema %s: %w", e.role, e.choice.Name, err)
		}
	}
	return nil
}

func (p *producer) findSchema(ctx context.Context, e *encoder) error {
	switch {
	case e.choice == SchemaChoice{}:
		return nil
	case e.choice.Name == "":
		return errors.New("a message type needs a schema")
	case slices.ContainsFunc(p.Headers, func(h string) bool { return strings.HasPrefix(h, e.role.Header()+"=") }):
		return fmt.Errorf("--header %s would name another schema; leave it out", e.role.Header())
	}
	registry, err := p.registry()
	if err != nil {
		return err
	} else if registry == nil {
		return errNoRegistry
	}
	e.schema, err = registry.Encoder(ctx, e.choice.Name, e.choice.MessageType)
	return err
}

// clone returns an encoder for another goroutine.
func (e *encoder) clone() (_ encoder, err error) {
	clone := encoder{role: e.role}
	if e.schema != nil {
		clone.schema, err = e.schema.Clone()
	}
	return clone, err
}

// apply encodes data, which is the key or the value of r. It leaves a null as it is. The result is
// valid until the next call.
func (e *encoder) apply(r *kgo.Record, data *[]byte) (err error) {
	if e.schema == nil || *data == nil {
		return nil
	}
	if e.encoded, err = e.schema.Append(e.encoded[:0], *data); err != nil {
		return fmt.Errorf("the %s is not JSON that fits its schema: %.300v", e.role, err)
	}
	*data = e.encoded
	// The id is now in the first bytes, and a deserializer would prefer a copied header to them.
	r.Headers = slices.DeleteFunc(r.Headers, func(h kgo.RecordHeader) bool { return h.Key == e.role.Header() })
	return nil
}
