package serde

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/limits"
	"kaas/registry/format"
	"kaas/registry/format/jsoncheck"
)

var errTooLarge = fmt.Errorf("with its references it has more than %d bytes or %d parts", limits.RegistrySchemaBytes, limits.RegistryReferences)

// bundle is a schema with all that it refers to.
type bundle struct {
	id   int
	root sr.Schema
	// references come after those that they need themselves.
	references []format.Reference
	seen       map[string]bool
	sizeBytes  int
	ceilings   ceilings
}

// referenceBytes is what a reference counts besides its names.
const referenceBytes = 40

func (b *bundle) fetch(ctx context.Context, client *sr.Client, at address) error {
	found, err := at.get(ctx, client)
	if err != nil {
		return err
	}
	b.id = found.ID
	b.root = sr.Schema{Schema: found.Schema.Schema, Type: found.Type} // rules and metadata are not counted
	b.seen = map[string]bool{}
	return b.follow(ctx, client, found)
}

func (b *bundle) follow(ctx context.Context, client *sr.Client, from sr.SubjectSchema) error {
	b.sizeBytes += len(from.Schema.Schema)
	for _, to := range from.References {
		b.sizeBytes += referenceBytes + len(to.Name) + len(to.Subject)
	}
	if b.sizeBytes > limits.RegistrySchemaBytes || len(b.seen) > limits.RegistryReferences {
		return errTooLarge
	}
	if most := b.ceilings.textBytes; most > 0 && b.sizeBytes > most {
		return fmt.Errorf("with its references it has more than %d bytes; raise the broker's memory limit", most)
	}
	for _, to := range from.References {
		if b.seen[to.Name] {
			continue
		}
		b.seen[to.Name] = true
		found, err := getReference(ctx, client, from.Subject, to)
		if err != nil {
			return fmt.Errorf("its reference %.200q: %w", to.Name, err)
		}
		if err := b.follow(ctx, client, found); err != nil {
			return err
		}
		b.references = append(b.references, format.Reference{Name: to.Name, Text: found.Schema.Schema})
	}
	return nil
}

func (b *bundle) compile() (c codec, err error) {
	defer recoverTo(&err)
	switch b.root.Type {
	case sr.TypeProtobuf:
		c, err = compileProtobuf(b)
	case sr.TypeJSON:
		c = jsonCodec{b}
	default:
		c, err = compileAvro(b)
	}
	if err != nil {
		return nil, fmt.Errorf("the schema cannot be used: %.500v", err)
	}
	return c, nil
}

func (b *bundle) compileChecker() (c format.Checker, err error) {
	defer recoverTo(&err)
	switch b.root.Type {
	case sr.TypeProtobuf:
		c, err = compileProtobufChecker(b)
	case sr.TypeJSON:
		c, err = jsoncheck.Compile(b.root.Schema, b.references)
	default:
		c, err = compileAvroChecker(b)
	}
	if err != nil {
		return nil, fmt.Errorf("the schema cannot be used: %.500v", err)
	}
	return c, nil
}
