package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/console/records"
	"kaas/internal/jsontree"
	"kaas/internal/limits"
)

// A line of consume -o json has a decoded key or value twice: as bytes and as JSON. Either may have
// been edited since. With a schema's flag the JSON is sent, and otherwise the bytes, if they agree.

// decodedPart is a key or a value of such a line.
type decodedPart struct {
	*encoder
	// name is decodedKey or decodedValue, and typed is its JSON.
	name  string
	typed json.RawMessage
	// isNull is set if the line gives null for the bytes, rather than leaving them out.
	isNull bool
	stored *records.Field
	data   *[]byte
}

// readJSONLine returns a record whose key and value are ready for their encoders.
func (p *producer) readJSONLine(ctx context.Context, line []byte) (*kgo.Record, error) {
	r, err := decodeRecord(line)
	if err != nil {
		return nil, err
	}
	var j struct {
		Topic                                string
		Key, Value, DecodedKey, DecodedValue json.RawMessage
	}
	if err := json.Unmarshal(line, &j); err != nil {
		return nil, err
	}
	if j.DecodedKey == nil && j.DecodedValue == nil { // these may show a record that repeats a name
		_, err := jsontree.Parse(line) // it refuses what encoding/json has dropped or replaced
		return r, err
	}
	var m message
	m.read(r)
	m.Topic = j.Topic
	registry, err := p.registry()
	if err != nil {
		return nil, err
	}
	// An unavailable registry is also the Problem of each field.
	_ = records.Decoder{Registry: registry, MaxBytes: limits.ClientDecodeBytes}.Decode(ctx, &m.Record)
	for _, part := range [...]decodedPart{
		{&p.encodeKey, "decodedKey", j.DecodedKey, j.Key != nil && r.Key == nil, &m.Key, &r.Key},
		{&p.encodeValue, "decodedValue", j.DecodedValue, j.Value != nil && r.Value == nil, &m.Value, &r.Value},
	} {
		switch {
		case part.typed == nil:
		case part.isNull:
			err = fmt.Errorf("its %s is null, but it has a %s; remove one of them", part.role, part.name)
		case part.schema != nil:
			err = part.useJSON()
		default:
			err = part.useBytes(p.notice)
		}
		if err != nil {
			return nil, err
		}
	}
	return r, nil
}

func (d decodedPart) useJSON() error {
	if stored := d.stored.Decoded; stored != nil && stored.Hidden != nil {
		if hidden := stored.Hidden(); hidden != nil {
			return fmt.Errorf("its %s would lose %w; leave out --%[1]s-schema to send the bytes, "+
				"or remove them from the line to send only %[3]s", d.role, hidden, d.name)
		}
	}
	switch stored := d.stored.Decoded; {
	case stored == nil && json.Valid(*d.data) && !jsontree.Same(*d.data, d.typed):
		return fmt.Errorf("its %s and its %s are different JSON; remove one of them", d.role, d.name)
	case stored == nil, stored.MessageType == "", d.schema.MessageType == "", d.choice.MessageType != "":
	case stored.MessageType != d.schema.MessageType:
		return fmt.Errorf("its %s has the type %s and would get the type %s; choose with --%s-type",
			d.role, stored.MessageType, d.schema.MessageType, d.role)
	}
	*d.data = d.typed
	return nil
}

func (d decodedPart) useBytes(notice func(format string, args ...any)) error {
	switch stored := d.stored.Decoded; {
	case *d.data == nil:
		return fmt.Errorf("it has a %s and no %s; add --%[2]s-schema to encode it", d.name, d.role)
	case stored != nil && !jsontree.Same(stored.JSON, d.typed):
		return fmt.Errorf("its %s differs from the bytes of its %s; add --%[2]s-schema to encode %[1]s, "+
			"or remove %[1]s to send the bytes", d.name, d.role)
	case stored == nil && !d.warned:
		d.warned = true
		reason := d.stored.Problem
		if reason == nil {
			reason = errors.New("no schema is known for them")
		}
		notice("%s is ignored, and the bytes are sent unchecked: %v; to send an edited %[1]s, "+
			"use --%[3]s-schema with schema.registry.url", d.name, reason, d.role)
	}
	return nil
}
