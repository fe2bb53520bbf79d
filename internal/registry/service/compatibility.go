package service

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"

	"kaas/auth"
	"kaas/internal/base/limits"
	"kaas/internal/registry/check"
	"kaas/internal/registry/format"
	"kaas/internal/registry/state"
)

// AllVersions asks Check to compare with all versions that the level looks at.
const AllVersions = 0

// Check judges a schema at its subject's level, against one version, state.Latest or AllVersions.
// Anything is compatible with a subject that has no versions.
func (s *Service) Check(ctx context.Context, caller Caller, r Request, against int32) (check.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, limits.RegistryRequestTime)
	defer cancel()
	image, _, err := s.currentFor(ctx, caller, auth.OperationDescribe, r.Subject)
	if err != nil {
		return check.Result{}, err
	}
	w := s.newWorker(ctx, image)
	defer w.leave()
	r.ID, r.Version = nil, 0
	c, err := w.newCandidate(caller, auth.OperationDescribe, r)
	if err != nil {
		return check.Result{}, err
	}
	earlier := image.Subject(c.Subject).Backward(false)
	if against != AllVersions {
		version, refusal := image.Version(c.Subject, against, false)
		if refusal != nil && against != state.Latest {
			return check.Result{}, refused(state.NoVersion(c.Subject, against))
		}
		if refusal == nil {
			earlier = slices.Values([]*state.Version{version})
		}
	}
	if err := c.inheritText(); err != nil {
		return check.Result{}, err
	}
	if err := c.resolveReferences(); err != nil {
		return check.Result{}, err
	}
	if err := c.parseText(true); err != nil {
		return check.Result{}, err
	}
	if c.notNew != nil {
		return check.Result{}, c.notNew
	}
	c.inheritContract()
	return c.compare(earlier)
}

// compare judges the parsed schema against those of the versions that are in its compatibility
// group. They come in descending order.
func (c *candidate) compare(versions iter.Seq[*state.Version]) (check.Result, error) {
	level, err := check.ParseLevel(c.config.Level)
	if err != nil {
		return check.Result{}, refuse(state.CodeInvalidLevel,
			"The stored level of subject '%s' is invalid: %v.", c.Subject, err)
	}
	var earlier []check.Earlier
	var previous *state.Version
	for version := range versions {
		schema := version.Schema
		if group := c.config.Group; group != "" && schema.Metadata.Property(group) != c.Content.Metadata.Property(group) {
			continue
		}
		previous = cmp.Or(previous, version)
		parse := func() (format.Schema, error) {
			parsed, err := c.parseStored(schema)
			if err != nil {
				err = fmt.Errorf("%w; delete that version, or use the level NONE", err)
			}
			return parsed, err
		}
		earlier = append(earlier, check.Earlier{Version: version.Number, Type: schema.Type, Parse: parse})
		if !level.Transitive() {
			break
		}
	}
	slices.Reverse(earlier)
	options := format.CheckOptions{Lenient: c.config.Policy == string(check.Lenient)}
	result, err := check.Compatible(level, options, c.Content.Type, c.parsed, earlier)
	if err != nil {
		return result, invalid(err)
	}
	result.Problems = append(result.Problems, c.reservedProblems(previous)...)
	return result, nil
}
