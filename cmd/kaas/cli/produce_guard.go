package cli

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/codec/batch"
	"kaas/console/records"
	"kaas/internal/limits"
	"kaas/registry/framing"
	"kaas/registry/serde"
)

// guard keeps plain bytes out of a topic with a subject. It belongs to the goroutine that reads the input.
//
// If the registry cannot be asked, most topics have no subject, and their scripts must go on. So the
// guard warns, and refuses only what a topic with validation is known not to take.
type guard struct {
	key, value guardedPart
	// headers are those of --header.
	headers []batch.Header
	current message
	// unasked says why it is not known whether the topic has a subject.
	unasked error
	warned  bool
}

// guardedPart is the keys or the values.
type guardedPart struct {
	serde.Target
	// isEncoded says that the user has chosen a schema for them.
	isEncoded bool
	checker   *serde.TopicChecker
}

// newGuard returns nil if there is nothing to check.
func newGuard(ctx context.Context, p *producer, settings map[string]string) *guard {
	if p.Plain {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, limits.ClientSubjectTimeout)
	defer cancel()
	var marker *records.Marker
	search := p.search()
	err := search.wait(ctx)
	if err == nil {
		marker, err = records.Decoder{Registry: search.registry}.NewMarker(ctx, p.Topic, settings)
	}
	marker = cmp.Or(marker, &records.Marker{})
	partOf := func(role framing.Role, choice SchemaChoice, checker *serde.TopicChecker) guardedPart {
		target := serde.Target{Topic: p.Topic, Role: role, Rule: serde.RuleOf(settings, role)}
		return guardedPart{Target: target, isEncoded: choice.Name != "", checker: checker}
	}
	g := &guard{
		key:     partOf(framing.Key, p.KeySchema, marker.Key),
		value:   partOf(framing.Value, p.ValueSchema, marker.Value),
		unasked: err,
	}
	if err == nil && !g.key.isKnown() && !g.value.isKnown() {
		return nil
	}
	for _, header := range p.Headers {
		key, value, _ := strings.Cut(header, "=")
		g.headers = append(g.headers, batch.Header{Key: []byte(key), Value: append([]byte{}, value...)})
	}
	return g
}

// isKnown reports whether the part is sent as it is, and known to have a subject.
func (p *guardedPart) isKnown() bool { return !p.isEncoded && (p.checker != nil || p.Validated) }

// admit takes a record whose key and value are not encoded yet. A nil guard admits all.
func (g *guard) admit(ctx context.Context, r *kgo.Record, notice func(string, ...any)) error {
	if g == nil {
		return nil
	}
	g.current.read(r)
	g.current.Headers = append(g.current.Headers, g.headers...)
	keyMisfit, keyErr := g.check(ctx, &g.key, r.Key)
	valueMisfit, valueErr := g.check(ctx, &g.value, r.Value)
	if misfit := cmp.Or(valueMisfit, keyMisfit); misfit != nil {
		return fmt.Errorf("%w; add --%s-schema %s to encode JSON, or --plain to send the bytes as they are",
			misfit, misfit.Role, cmp.Or(misfit.Subject, "SUBJECT"))
	}
	if err := cmp.Or(valueErr, keyErr); err != nil && !g.warned && ctx.Err() == nil {
		g.warned = true
		notice("records are sent without a check against the topic's subjects, as with --plain: %v", err)
	}
	return nil
}

func (g *guard) check(ctx context.Context, p *guardedPart, data []byte) (*serde.Misfit, error) {
	switch {
	case p.isEncoded || data == nil:
		return nil, nil
	case p.checker != nil:
		return p.checker.Check(ctx, data, g.current.Headers)
	case p.Validated: // the broker checks the rest
		_, misfit := p.Framing(data, g.current.Headers)
		return misfit, nil
	}
	return nil, g.unasked
}
