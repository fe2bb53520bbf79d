package registry

import (
	"errors"

	"kaas/registry/format"
	"kaas/registry/state"
)

// parseNew applies the stricter rules for new schemas. The subject may have a schema that breaks
// them already, so such a one is parsed without them, and only notNew is set.
func (c *candidate) parseNew() error {
	refusal := c.parseAs(c.Content.Text, true)
	if isInvalidName(refusal) {
		// A package or a record cannot be renamed, so such a subject could never change otherwise.
		allowed, err := c.latestHasInvalidNames()
		if err != nil {
			return err
		}
		if allowed {
			refusal = c.parseInput(format.Input{Text: c.Content.Text, New: true, AnyNames: true})
		}
	}
	if refusal == nil || isRetriable(refusal) || errors.Is(refusal, format.ErrTooComplex) {
		return refusal
	}
	exists := c.image.Subject(c.Subject).Exists(false)
	err := c.parseAs(c.Content.Text, false)
	switch {
	case err != nil && (exists || isRetriable(err)):
		return err
	case err != nil:
		return refusal
	case !exists:
		return namingTheSetting(refusal)
	}
	c.notNew = namingTheSetting(refusal)
	return nil
}

func isInvalidName(err error) bool {
	_, is := errors.AsType[*format.NameError](err)
	return is
}

func (c *candidate) latestHasInvalidNames() (bool, error) {
	latest := c.image.Subject(c.Subject).Latest()
	if latest == nil || latest.Schema.Type != c.Content.Type {
		return false, nil
	}
	s := latest.Schema
	closure, refusal := c.image.Closure(s.Context, s.References)
	if refusal != nil {
		return false, nil
	}
	if err := c.step(parsingBytes(s.Type, int64(s.Quoted().TextBytes)+closureBytes(closure))); err != nil {
		return false, err
	}
	parsed, err := c.parseSent(s.Type, format.Input{Text: s.Text(), New: true}, closure)
	c.drop(parsed)
	if isRetriable(err) {
		return false, err
	}
	return isInvalidName(err), nil
}

// namingTheSetting is for a schema that only the stricter rules refuse.
func namingTheSetting(refusal error) error {
	if !hasCode(refusal, state.CodeInvalidSchema) {
		return refusal
	}
	return &Error{
		Code: state.CodeInvalidSchema, cause: refusal,
		Message: refusal.Error() + ". To accept a schema that you cannot correct, such as a connector's, " +
			`send {"validateNewSchemas":false} with PUT to /config/SUBJECT or /config.`,
	}
}
