package cli

import (
	"context"
	"errors"
	"fmt"
)

// SchemaChoice names a schema of the registry: its id, a subject, or SUBJECT:VERSION.
type SchemaChoice struct {
	Name string
	// MessageType names a Protobuf message.
	MessageType string
}

// encoder is nil without a schema.
type encoder func(json []byte) ([]byte, error)

func (s *Session) prepareEncoders(ctx context.Context, p *producer) (err error) {
	if p.encodeKey, err = s.encoderOf(ctx, p.KeySchema); err != nil {
		return fmt.Errorf("the key's schema %s: %w", p.KeySchema.Name, err)
	}
	if p.encodeValue, err = s.encoderOf(ctx, p.ValueSchema); err != nil {
		return fmt.Errorf("the value's schema %s: %w", p.ValueSchema.Name, err)
	}
	return nil
}

func (s *Session) encoderOf(ctx context.Context, choice SchemaChoice) (encoder, error) {
	if choice == (SchemaChoice{}) {
		return nil, nil
	} else if choice.Name == "" {
		return nil, errors.New("a message type needs a schema")
	}
	registry, err := s.registry()
	if err != nil {
		return nil, err
	} else if registry == nil {
		return nil, errors.New("no registry is known; set schema.registry.url")
	}
	return registry.Encoder(ctx, choice.Name, choice.MessageType)
}

// apply leaves a null as it is.
func (encode encoder) apply(what string, data *[]byte) (err error) {
	if encode == nil || *data == nil {
		return nil
	}
	if *data, err = encode(*data); err != nil {
		return fmt.Errorf("the %s is not JSON that fits its schema: %.300v", what, err)
	}
	return nil
}
