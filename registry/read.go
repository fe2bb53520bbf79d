package registry

import (
	"context"
	"iter"
	"slices"
	"strings"

	"kaas/auth"
	"kaas/internal/limits"
	"kaas/internal/transfer"
	"kaas/registry/state"
)

// AnyContext begins a prefix that matches the names of subjects in all contexts.
const AnyContext = ":*:"

// Filter says whether soft-deleted things count.
type Filter int

// The filters.
const (
	Live Filter = iota
	WithDeleted
	OnlyDeleted
)

func (f Filter) accepts(deleted bool) bool { return f == WithDeleted || deleted == (f == OnlyDeleted) }

// The lists of this file are iterators over an image. They take no memory, however long they are.

func filtered[T any](items iter.Seq[T], keep func(T) bool) iter.Seq[T] {
	return func(yield func(T) bool) {
		for item := range items {
			if keep(item) && !yield(item) {
				return
			}
		}
	}
}

// parsePrefix returns a test for subjects, and a text with which all begin that pass it.
func parsePrefix(prefix string) (matches func(subject string) bool, start string) {
	namePrefix, anyContext := strings.CutPrefix(prefix, AnyContext)
	context := ""
	if !anyContext {
		context, namePrefix = state.Split(prefix)
		start = state.Join(context, namePrefix)
	}
	return func(subject string) bool {
		in, name := state.Split(subject)
		return (anyContext || in == context) && strings.HasPrefix(name, namePrefix)
	}, start
}

func (s *Service) visibleSubjects(image *state.Image, c Caller, prefix string) iter.Seq2[string, state.Subject] {
	matches, start := parsePrefix(prefix)
	return func(yield func(string, state.Subject) bool) {
		for subject, versions := range image.Subjects(start) {
			if matches(subject) && s.sees(c, subject) && !yield(subject, versions) {
				return
			}
		}
	}
}

// Subjects lists the subjects that the caller may describe, in the order of their names. The prefix
// selects one context, unless it begins with AnyContext. A subject is deleted if all its versions are.
func (s *Service) Subjects(ctx context.Context, c Caller, prefix string, f Filter) (iter.Seq[string], error) {
	image, err := s.current(ctx)
	if err != nil {
		return nil, err
	}
	return func(yield func(string) bool) {
		for subject, versions := range s.visibleSubjects(image, c, prefix) {
			if f.accepts(!versions.Exists(false)) && !yield(subject) {
				return
			}
		}
	}, nil
}

// Schemas lists the versions of the subjects that Subjects lists, or only the highest of each.
func (s *Service) Schemas(
	ctx context.Context, c Caller, prefix string, f Filter, latestOnly bool,
) (iter.Seq[*state.Version], error) {
	image, err := s.current(ctx)
	if err != nil {
		return nil, err
	}
	return versionsOf(s.visibleSubjects(image, c, prefix), f, latestOnly), nil
}

// aliasBytes is what an alias takes in a response's map, beside the names.
const aliasBytes = 100

// SchemasWithAliases is Schemas that also lists the subjects for which an alias has the prefix. It
// returns those aliases by the subject that they stand for.
func (r *Response) SchemasWithAliases(
	ctx context.Context, c Caller, prefix string, f Filter, latestOnly bool,
) (iter.Seq[*state.Version], map[string][]string, error) {
	s := r.service
	image, err := s.current(ctx)
	if err != nil {
		return nil, nil, err
	}
	matches, _ := parsePrefix(prefix)
	listed := func(alias, target string) bool { return matches(alias) && s.sees(c, alias) && s.sees(c, target) }
	var bytes int64
	for alias, target := range image.Aliases() {
		if listed(alias, target) {
			bytes += aliasBytes + 2*int64(len(alias)+len(target))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, limits.RegistryRequestTime)
	defer cancel()
	if bytes > transfer.SmallBytes {
		if err := r.hold().GrowTo(ctx, bytes); err != nil {
			return nil, nil, unavailable(err)
		}
	}
	aliases := map[string][]string{}
	for alias, target := range image.Aliases() {
		if listed(alias, target) {
			aliases[target] = append(aliases[target], alias)
		}
	}
	subjects := func(yield func(string, state.Subject) bool) {
		for subject, versions := range image.Subjects("") {
			wanted := aliases[subject] != nil || matches(subject) && s.sees(c, subject)
			if wanted && !yield(subject, versions) {
				return
			}
		}
	}
	return versionsOf(subjects, f, latestOnly), aliases, nil
}

func versionsOf(subjects iter.Seq2[string, state.Subject], f Filter, latestOnly bool) iter.Seq[*state.Version] {
	return func(yield func(*state.Version) bool) {
		for _, subject := range subjects {
			versions := subject.Versions(f != Live)
			if latestOnly {
				versions = subject.Backward(f != Live)
			}
			for version := range versions {
				if f.accepts(version.Deleted) && !yield(version) {
					return
				}
				if latestOnly {
					break
				}
			}
		}
	}
}

// Contexts lists the default context as ".", and those in which the caller may describe a subject.
// The right to describe the cluster shows all.
func (s *Service) Contexts(ctx context.Context, c Caller) (iter.Seq[string], error) {
	image, err := s.current(ctx)
	if err != nil {
		return nil, err
	}
	visible := func(context string) bool {
		if context == "" || s.sees(c, "") {
			return true
		}
		for range s.visibleSubjects(image, c, state.Join(context, "")) {
			return true
		}
		return false
	}
	return func(yield func(string) bool) {
		for context := range filtered(image.Contexts(), visible) {
			if !yield(state.ContextName(context)) {
				return
			}
		}
	}, nil
}

// currentFor catches up, and resolves a subject on which the caller needs a right.
func (s *Service) currentFor(
	ctx context.Context, c Caller, op auth.Operation, subject string,
) (*state.Image, string, error) {
	if err := s.require(c, op, subject); err != nil {
		return nil, subject, err
	}
	image, err := s.current(ctx)
	if err != nil {
		return nil, subject, err
	}
	subject, err = s.resolve(image, c, op, subject)
	return image, subject, err
}

// Versions lists a subject's versions in ascending order.
func (s *Service) Versions(
	ctx context.Context, c Caller, subject string, f Filter,
) (iter.Seq[*state.Version], error) {
	image, subject, err := s.currentFor(ctx, c, auth.OperationDescribe, subject)
	if err != nil {
		return nil, err
	}
	versions := image.Subject(subject)
	if !versions.Exists(f != Live) {
		return nil, refused(state.NoSubject(subject))
	}
	return filtered(versions.Versions(f != Live), func(v *state.Version) bool { return f.accepts(v.Deleted) }), nil
}

// Version returns a version by its number, or state.Latest. A known number is also answered without
// a leader, because that is how deserializers get a schema's references.
func (s *Service) Version(
	ctx context.Context, c Caller, subject string, number int32, withDeleted bool,
) (*state.Version, error) {
	if err := s.require(c, auth.OperationDescribe, subject); err != nil {
		return nil, err
	}
	read := func(image *state.Image) (*state.Version, error) {
		subject, err := s.resolve(image, c, auth.OperationDescribe, subject)
		if err != nil {
			return nil, err
		}
		version, refusal := image.Version(subject, number, withDeleted)
		return version, refused(refusal)
	}
	if number != state.Latest {
		return readKnown(ctx, s, read)
	}
	image, err := s.current(ctx)
	if err != nil {
		return nil, err
	}
	return read(image)
}

// LatestWithMetadata returns the highest version that has all of these properties.
func (s *Service) LatestWithMetadata(
	ctx context.Context, c Caller, subject string, properties map[string]string, withDeleted bool,
) (*state.Version, error) {
	image, subject, err := s.currentFor(ctx, c, auth.OperationDescribe, subject)
	if err != nil {
		return nil, err
	}
	if !image.Subject(subject).Exists(withDeleted) {
		return nil, refused(state.NoSubject(subject))
	}
	hasAll := func(v *state.Version) bool {
		if v.Schema.Metadata == nil {
			return false
		}
		for name, wanted := range properties {
			if value, found := v.Schema.Metadata.Properties[name]; !found || value != wanted {
				return false
			}
		}
		return true
	}
	for version := range filtered(image.Subject(subject).Backward(withDeleted), hasAll) {
		return version, nil
	}
	return nil, refuse(state.CodeNoSchema, "Schema not found. No version of subject '%s' has this metadata.", subject)
}

// ReferencedBy lists the schemas that refer to a version, as far as the caller may read them.
func (s *Service) ReferencedBy(
	ctx context.Context, c Caller, subject string, number int32,
) (iter.Seq[*state.Schema], error) {
	image, subject, err := s.currentFor(ctx, c, auth.OperationDescribe, subject)
	if err != nil {
		return nil, err
	}
	version, refusal := image.Version(subject, number, true)
	if refusal != nil {
		return nil, refused(refusal)
	}
	visible := func(schema *state.Schema) bool { return s.visibleUse(image, c, schema) != nil }
	return filtered(image.Referrers(version), visible), nil
}

// Losses lists the losses of records that stop registrations.
func (s *Service) Losses(ctx context.Context, c Caller) ([]state.Loss, error) {
	image, _, err := s.currentFor(ctx, c, auth.OperationDescribe, "")
	if err != nil {
		return nil, err
	}
	return slices.Collect(image.Losses()), nil
}
