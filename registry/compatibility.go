package registry

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"

	"kaas/auth"
	"kaas/internal/limits"
	"kaas/registry/check"
	"kaas/registry/format"
	"kaas/registry/state"
)

// AllVersions asks Check to compare with all versions that the level looks at.
const AllVersions = 0

// Check judges a schema at its subject's level, against one version, state.Latest or AllVersions.
// With state.Latest, it also finds values that are altered since an older version, as a registration
// would. Anything is compatible with a subject that has no versions.
func (s *Service) Check(ctx context.Context, caller Caller, r Request, against int32) (result check.Result, err error) {
	if err := s.checkRequest(caller, auth.OperationDescribe, r); err != nil {
		return result, err
	}
	ctx, cancel := context.WithTimeout(ctx, limits.RegistryRequestTime)
	defer cancel()
	image, err := s.current(ctx)
	if err != nil {
		return check.Result{}, err
	}
	w := s.newWorker(ctx)
	defer w.close()
	err = w.run(image, func() (err error) {
		result, err = w.check(caller, r, against)
		return err
	})
	return result, err
}

func (w *worker) check(caller Caller, r Request, against int32) (check.Result, error) {
	r.ID, r.Version = nil, 0
	c, err := w.newCandidate(caller, auth.OperationDescribe, r)
	if err != nil {
		return check.Result{}, err
	}
	earlier := w.image.Subject(c.Subject).Backward(false)
	if against == state.Latest {
		c.config.Level = string(check.Level(c.config.Level).WithLatest())
	} else if against != AllVersions {
		version, refusal := w.image.Version(c.Subject, against, false)
		if refusal != nil {
			return check.Result{}, refused(state.NoVersion(c.Subject, against))
		}
		earlier = slices.Values([]*state.Version{version})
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
	// The check keeps the first version that it parses, and one other at a time.
	var first, other *entry
	var comparedBytes int64
	parse := func(schema *state.Schema) (format.Schema, error) {
		c.drop(other)
		other = nil
		err := c.step(parsingBytes(c.Content.Type, int64(len(c.Content.Text))+closureBytes(c.closure)))
		if err == nil {
			other, err = c.parseStored(schema)
		}
		if isRetriable(err) {
			return nil, err
		}
		if err != nil {
			return nil, fmt.Errorf("%w; %w", err, check.ErrUnreadable)
		}
		c.cache.compared(other, comparedBytes)
		comparedBytes += other.wholeBytes()
		if first == nil {
			first, other = other, nil
			return first.Schema, nil
		}
		return other.Schema, nil
	}
	options := format.CheckOptions{Lenient: c.config.Policy == string(check.Lenient)}
	for version := range versions {
		schema := version.Schema
		if group := c.config.Group; group != "" && schema.Metadata.Property(group) != c.Content.Metadata.Property(group) {
			continue
		}
		parseThis := func() (format.Schema, error) { return parse(schema) }
		isLatest := previous == nil
		if isLatest {
			previous, parseThis = version, sync.OnceValues(parseThis)
		}
		earlier = append(earlier, check.Earlier{Version: version.Number, Type: schema.Type, Parse: parseThis})
		if !level.NeedsAll(options, c.Content.Type) {
			break
		}
		if isLatest && !level.Transitive() && c.hasValuesOf(parseThis) {
			break
		}
	}
	slices.Reverse(earlier)
	result, err := check.Compatible(level, options, c.Content.Type, c.parsed.Schema, earlier)
	if err != nil {
		return result, invalid(err)
	}
	result.Problems = append(result.Problems, c.reservedProblems(previous)...)
	return result, nil
}

// hasValuesOf reports whether the schema gives all values the meaning that the latest version does.
// Older versions could then show only findings that the latest has too, and those do not count. This
// keeps a registration quick in a subject with thousands of versions that differ in their docs.
func (c *candidate) hasValuesOf(parseLatest func() (format.Schema, error)) bool {
	ownValues := c.parsed.Variants().Values
	latest, err := parseLatest() // the comparison reports an error
	if ownValues == nil || err != nil {
		return false
	}
	latestValues := latest.Variants().Values
	if latestValues == nil {
		return false
	}
	ours, err := ownValues()
	theirs, theirErr := latestValues()
	return err == nil && theirErr == nil && ours == theirs
}
