package registry

import (
	"context"
	"iter"

	"github.com/google/uuid"

	"kaas/auth"
	"kaas/registry/state"
)

// visibleUse returns a version with the schema that the caller may describe, or nil.
func (s *Service) visibleUse(image *state.Image, c Caller, schema *state.Schema) *state.Version {
	for version := range image.Uses(schema) {
		if s.sees(c, version.Subject) {
			return version
		}
	}
	return nil
}

// noteDenial tells the audit log of a schema that exists and is hidden from the caller, who gets
// the same answer as for one that does not exist.
func (s *Service) noteDenial(image *state.Image, c Caller, schema *state.Schema) {
	for version := range image.Uses(schema) {
		resource, name := resourceOf(version.Subject)
		auth.Denied(s.options.Authorizer, requestName, c.Principal, c.Host, auth.OperationDescribe, resource, name)
		return
	}
}

// findID looks for an id in the subject's context. A deserializer does not know the context of its
// records, so a subject without one is also looked for in the other contexts. That guess is made
// only from a current image: the default context may have the id too. A subject of another context
// must have the id itself.
func (s *Service) findID(image *state.Image, isCurrent bool, c Caller, id int32, subject string) *state.Version {
	subject = image.Resolve(subject)
	context, name := state.Split(subject)
	if name != "" && s.sees(c, subject) {
		if version := image.Use(subject, id); version != nil {
			return version
		}
		if version := useElsewhere(image, id, subject); version != nil {
			if !isCurrent {
				return nil
			}
			return version
		}
	}
	if schema := image.Schema(context, id); schema != nil && (context == "" || name == "") {
		return s.visibleUse(image, c, schema)
	}
	return nil
}

func useElsewhere(image *state.Image, id int32, subject string) *state.Version {
	if state.ContextOf(subject) != "" {
		return nil
	}
	for context := range image.Contexts() {
		if version := image.Use(state.Join(context, subject), id); version != nil {
			return version
		}
	}
	return nil
}

func (s *Service) currentID(
	ctx context.Context, c Caller, id int32, subject string,
) (*state.Image, *state.Version, error) {
	image, err := s.current(ctx)
	if err != nil {
		return nil, nil, err
	}
	if version := s.findID(image, true, c, id, subject); version != nil {
		return image, version, nil
	}
	if schema := image.Schema(state.ContextOf(subject), id); schema != nil && s.visibleUse(image, c, schema) == nil {
		s.noteDenial(image, c, schema)
	}
	return nil, nil, refuse(state.CodeNoSchema, "Schema %d not found.", id)
}

// SchemaByID returns a version that has the id, and that the caller may describe. The subject may
// be empty, or name only a context. For a known id, it takes no lock and asks no other broker.
func (s *Service) SchemaByID(ctx context.Context, c Caller, id int32, subject string) (*state.Version, error) {
	subject = state.Canonical(subject)
	image := s.image()
	if version := s.findID(image, false, c, id, subject); version != nil {
		return version, nil
	}
	_, version, err := s.currentID(ctx, c, id, subject)
	if isRetriable(err) && image.Schema(state.ContextOf(subject), id) == nil {
		// There is no leader to ask, and only another context is known to have the id.
		if version := s.findID(image, true, c, id, subject); version != nil {
			return version, nil
		}
	}
	return version, err
}

// HighestID returns the highest id that this broker has seen in a context.
func (s *Service) HighestID(context string) int32 { return s.image().HighestID(context) }

// UsesOfID lists the versions that have an id, in the order of subject and version.
func (s *Service) UsesOfID(
	ctx context.Context, c Caller, id int32, subject string, f Filter,
) (iter.Seq[*state.Version], error) {
	image, version, err := s.currentID(ctx, c, id, state.Canonical(subject))
	if err != nil {
		return nil, err
	}
	listed := func(v *state.Version) bool { return f.accepts(v.Deleted) && s.sees(c, v.Subject) }
	return filtered(image.Uses(version.Schema), listed), nil
}

func (s *Service) findGUID(image *state.Image, c Caller, text string) (iter.Seq[*state.Version], error) {
	guid, err := uuid.Parse(text)
	if err != nil {
		return nil, refuse(state.CodeNoSchema, "Schema %.100q not found. That is not a GUID.", text)
	}
	versions := func(yield func(*state.Version) bool) {
		for schema := range image.SchemasWithGUID(guid) {
			if version := s.visibleUse(image, c, schema); version != nil && !yield(version) {
				return
			}
		}
	}
	for range versions {
		return versions, nil
	}
	return nil, refuse(state.CodeNoSchema, "Schema %s not found.", guid)
}

// IDsOfGUID lists one version for each id that has the GUID. There is at least one.
func (s *Service) IDsOfGUID(ctx context.Context, c Caller, guid string) (iter.Seq[*state.Version], error) {
	image, err := s.current(ctx)
	if err != nil {
		return nil, err
	}
	versions, err := s.findGUID(image, c, guid)
	if parsed, invalid := uuid.Parse(guid); err != nil && invalid == nil {
		for schema := range image.SchemasWithGUID(parsed) {
			s.noteDenial(image, c, schema)
			break
		}
	}
	return versions, err
}

// SchemaByGUID is SchemaByID for a GUID, which is the same in all contexts.
func (s *Service) SchemaByGUID(ctx context.Context, c Caller, guid string) (*state.Version, error) {
	versions, err := s.findGUID(s.image(), c, guid)
	if err != nil {
		if versions, err = s.IDsOfGUID(ctx, c, guid); err != nil {
			return nil, err
		}
	}
	var first *state.Version
	for first = range versions {
		break
	}
	return first, nil
}
