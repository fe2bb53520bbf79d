package records

import (
	"cmp"
	"context"
	"errors"

	"kaas/registry/framing"
	"kaas/registry/serde"
)

// Marker marks the records of one topic that do not fit its subjects. It is for one goroutine.
type Marker struct {
	// Key and Value are nil for a part without a subject.
	Key, Value *serde.TopicChecker
}

// NewMarker takes the topic's settings, as far as they are known. It returns nil for a topic without
// a subject, and without a registry. An error can come with a marker, because a registry's ACLs may
// allow only one of the two subjects.
func (d Decoder) NewMarker(ctx context.Context, topic string, settings map[string]string) (*Marker, error) {
	if d.Registry == nil || internalFormat(topic) != nil {
		return nil, nil
	}
	checkerOf := func(role framing.Role) (*serde.TopicChecker, error) {
		return d.Registry.Checker(ctx, serde.Target{
			Topic: topic, Role: role, Rule: serde.RuleOf(settings, role), Viewer: d.Viewer, MaxBytes: d.MaxBytes,
		})
	}
	value, valueErr := checkerOf(framing.Value)
	key, keyErr := checkerOf(framing.Key)
	if key == nil && value == nil {
		return nil, cmp.Or(valueErr, keyErr)
	}
	return &Marker{Key: key, Value: value}, cmp.Or(valueErr, keyErr)
}

// Mark sets the verdicts of the key and the value. A nil marker sets none.
func (m *Marker) Mark(ctx context.Context, r *Record) {
	if m != nil {
		r.Key.mark(ctx, m.Key, r)
		r.Value.mark(ctx, m.Value, r)
	}
}

func (f *Field) mark(ctx context.Context, checker *serde.TopicChecker, r *Record) {
	if checker != nil {
		f.Misfit, f.Unchecked = checker.Check(ctx, f.Raw, r.Headers)
		f.fits = f.Raw != nil && f.Misfit == nil && f.Unchecked == nil
	}
}

// Invalid says why the record does not fit the subjects of its topic, or is nil.
func (r *Record) Invalid() error {
	switch key, value := r.Key.Misfit, r.Value.Misfit; {
	case key != nil && value != nil:
		return errors.New(key.Error() + "; " + value.Error())
	case key != nil:
		return key
	case value != nil:
		return value
	}
	return nil
}

// Unchecked says why the key or the value has a subject and no verdict, or is nil.
func (r *Record) Unchecked() error { return cmp.Or(r.Value.Unchecked, r.Key.Unchecked) }

// HasValidPart reports whether the key or the value has a subject, and fits it.
func (r *Record) HasValidPart() bool { return r.Key.fits || r.Value.fits }
