package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"kaas/console/records"
	"kaas/registry/serde"
)

// This file checks records against the subjects of their topic: those that a page shows, and the one
// of the Produce form.

// topicSettings returns those in force, whether or not the caller may see them.
func (c *Console) topicSettings(name string) map[string]string {
	settings := map[string]string{}
	if topic := c.Images.Load().Topic(name); topic != nil {
		for _, entry := range c.Config.DescribeTopic(topic.Config) {
			settings[entry.Key.Name] = entry.Value
		}
	}
	return settings
}

// mark asks for the topic's subjects at the first record, so that a tail without news costs no request.
func (s *scan) mark(r *records.Record) {
	if s.settings != nil {
		began := time.Now()
		ctx, cancel := context.WithTimeout(s.ctx, consoleSchemaWait)
		defer cancel()
		// Most topics have no subject, so only a record that needs the registry reports its failure.
		s.marker, _ = s.decoder.NewMarker(ctx, s.topic, s.settings)
		s.settings, s.deadline = nil, s.deadline.Add(time.Since(began))
	}
	s.marker.Mark(s.decoding, r)
}

// withVerdict adds the mark of a key or a value.
func (e excerpt) withVerdict(f *records.Field) excerpt {
	switch {
	case f.Misfit != nil:
		e.Invalid = f.Misfit.Error()
	case f.Problem != nil: // it has the same cause
	case errors.Is(f.Unchecked, serde.ErrUnavailable):
		e.Unchecked = serde.ErrUnavailable.Error() // the cause may name addresses
	case f.Unchecked != nil:
		e.Unchecked = fmt.Sprintf("%.*v", consoleNameBytes, f.Unchecked)
	}
	return e
}

const (
	refusePlain = "refuse plain text"
	writePlain  = "write plain text"
)

// offerPlain adds the choice that turns the check off. Other topics never show it.
func (p *page) offerPlain() {
	p.Form.Fields = append(p.Form.Fields, field{
		Name: "plain", Label: "In a topic with a subject", Options: []string{refusePlain, writePlain}, Value: p.Posted.Get("plain"),
	})
}

// refusesPlain says on the page why a record is not written. Unlike a script, a person can choose
// again, so it also refuses if the registry does not tell.
func (c *Console) refusesPlain(p *page, topic string, sent *production) (refused bool, _ error) {
	if p.Posted.Get("plain") == writePlain {
		p.offerPlain()
		return false, nil
	}
	decoder, err := c.decoderFor(p.Caller)
	if err != nil || decoder.Registry == nil {
		return false, err
	}
	ctx, cancel := context.WithTimeout(c.ctx, consoleWorkTimeout)
	defer cancel()
	r := records.Record{Key: records.Field{Raw: sent.Key}, Value: records.Field{Raw: sent.Value}, Headers: sent.Headers}
	marker, err := decoder.NewMarker(ctx, topic, c.topicSettings(topic))
	marker.Mark(ctx, &r)
	misfit, err := cmp.Or(r.Value.Misfit, r.Key.Misfit), cmp.Or(err, r.Unchecked())
	if misfit == nil && err == nil {
		return false, nil
	}
	p.offerPlain()
	if misfit == nil {
		return true, p.refuse(http.StatusServiceUnavailable, "Nothing was produced, because the message could not be "+
			"checked against the topic's subjects: %v. Try again, or choose %q below.", p.cause(err), writePlain)
	}
	return true, p.refuse(http.StatusConflict, "Nothing was produced: %v. To encode JSON, use kaas produce %s --%s-schema %s. "+
		"To send the text as it is, choose %q below.", misfit, topic, misfit.Role, cmp.Or(misfit.Subject, "SUBJECT"), writePlain)
}
