package validate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"reflect"
	"slices"

	"kaas/registry"
	"kaas/registry/check"
	"kaas/registry/format"
	"kaas/registry/state"
)

// Baseline is the directory of manifests before a change.
type Baseline struct {
	Dir string
	// Level and Policy are those of the subjects whose manifest sets none.
	Level, Policy string
	// AllowEmpty accepts a directory without a KafkaSchema.
	AllowEmpty bool
}

// oldVersion is the number that each schema of the baseline gets. A directory does not tell the real one.
const oldVersion = 1

// comparison is a check against a baseline.
type comparison struct {
	*Schemas
	defaults state.Config
	old      map[string]schemaManifest
	// unusable says why an old manifest is not in the registry.
	unusable map[string]error
	// highestPin has the highest version by which an old manifest refers to a subject.
	highestPin map[string]int32
	changed    map[string]bool
}

// CompareWithDirectory judges the manifests as if a registry had applied those of the baseline.
func (s *Schemas) CompareWithDirectory(ctx context.Context, b Baseline) error {
	level, err := check.ParseLevel(b.Level)
	if err != nil {
		return fmt.Errorf("--default-compatibility: %w", err)
	}
	policy, err := check.ParsePolicy(b.Policy)
	if err != nil {
		return fmt.Errorf("--default-compatibility-policy: %w", err)
	}
	old, err := b.read(s.dir)
	if err != nil {
		return fmt.Errorf("--against: %w", err)
	}
	return s.compareWith(ctx, old, level, policy)
}

func (s *Schemas) compareWith(ctx context.Context, old *Schemas, level check.Level, policy check.Policy) error {
	defaults := state.Config{Level: string(level), Policy: string(policy)}
	if err := s.registry.setDefaults(defaults); err != nil {
		return err
	}
	c := &comparison{
		Schemas: s, defaults: defaults, old: map[string]schemaManifest{}, unusable: map[string]error{},
		highestPin: map[string]int32{}, changed: map[string]bool{},
	}
	for _, m := range old.manifests {
		c.applyOld(ctx, m, level)
	}
	s.checkSharedFiles(old.resources)
	hasNewSubject := false
	for _, m := range s.manifests {
		_, existed := c.old[m.Subject]
		hasNewSubject = hasNewSubject || !existed
		c.compare(ctx, m)
		delete(c.old, m.Subject)
	}
	for _, m := range c.old {
		s.addSchema(m, severityNote, "its manifest is gone; that deletes nothing from a registry")
	}
	// A subject that seems new may be in an old file that cannot be read.
	for _, f := range old.Findings {
		if f.Severity == severityError && hasNewSubject {
			s.add(f.File, f.Line, s.undecided, "an earlier version may be missing, so compare with a registry: "+f.Message)
		}
	}
	return ctx.Err()
}

func (b Baseline) read(newDir string) (*Schemas, error) {
	old, err := readSchemas(b.Dir)
	if err != nil {
		return nil, err
	}
	oldInfo, oldErr := os.Stat(b.Dir)
	newInfo, newErr := os.Stat(newDir)
	switch {
	case oldErr != nil || newErr != nil:
		return nil, cmp.Or(oldErr, newErr)
	case os.SameFile(oldInfo, newInfo):
		return nil, errors.New("it is the directory that is checked; name a copy from before the change")
	case len(old.manifests) == 0 && old.Errors == 0 && !b.AllowEmpty:
		return nil, fmt.Errorf("%q has no KafkaSchema; check the path, or add --allow-empty for the first schemas", b.Dir)
	}
	return old, nil
}

func (c *comparison) applyOld(ctx context.Context, m schemaManifest, defaultLevel check.Level) {
	c.old[m.Subject] = m
	c.levels[m.Subject] = defaultLevel
	if level, err := check.ParseLevel(m.Compatibility); err == nil {
		c.levels[m.Subject] = level
	}
	for _, to := range m.References {
		c.highestPin[m.target(to)] = max(c.highestPin[m.target(to)], to.Version)
	}
	_, err := c.registry.apply(ctx, withoutPins(m.Manifest))
	if _, isName := errors.AsType[*format.NameError](err); isName {
		err = c.applyWithAnyNames(ctx, withoutPins(m.Manifest))
	}
	c.unusable[m.Subject] = err
}

// applyWithAnyNames is for an old manifest, whose subject may have the invalid names already.
func (c *comparison) applyWithAnyNames(ctx context.Context, m registry.Manifest) error {
	lax := c.defaults
	lax.ValidateNewSchemas = new(false)
	if err := c.registry.setDefaults(lax); err != nil {
		return err
	}
	_, err := c.registry.apply(ctx, m)
	return cmp.Or(c.registry.setDefaults(c.defaults), err)
}

func withoutPins(m registry.Manifest) registry.Manifest {
	m.References = slices.Clone(m.References)
	for i := range m.References {
		m.References[i].Version = 0
	}
	return m
}

func (c *comparison) compare(ctx context.Context, m schemaManifest) {
	old, existed := c.old[m.Subject]
	unusable := c.unusable[m.Subject]
	if unusable != nil && c.staysUnchecked(m, old, unusable) {
		c.addSchema(m, severityNote, "it is unchanged, and is not checked: %v", unusable)
		return
	}
	about := ""
	if existed && unusable == nil {
		about = fmt.Sprintf(" Here, version %d stands for %s.", oldVersion, old.place())
	}
	added, err := c.judge(ctx, c.withKnownPins(m, old), about)
	c.changed[m.Subject] = added
	level := cmp.Or(check.Level(m.Compatibility), c.levels[m.Subject])
	switch {
	case err != nil:
	case unusable != nil:
		c.addSchema(m, c.undecided, "its earlier schema at %s cannot be used, so compare with a registry: %v",
			old.place(), unusable)
	case added && existed && level.Transitive():
		c.addSchema(m, severityNote, "%s also covers versions before %s, which only a registry has", level, old.place())
	}
}

// staysUnchecked is true for a manifest that needs schemas which only a registry has, if the change
// does not touch it.
func (c *comparison) staysUnchecked(m, old schemaManifest, why error) bool {
	needsRegistry := errors.Is(why, registry.ErrMissingReference)
	for _, to := range m.References {
		if to.Version <= 0 && c.changed[m.target(to)] {
			return false
		}
		needsRegistry = needsRegistry || to.Version > 0
	}
	return needsRegistry && reflect.DeepEqual(m.Manifest, old.Manifest)
}

// withKnownPins translates the versions of references into those of the registry in memory, which has
// only the old and the new schema of each subject. It warns where the translation is a guess.
func (c *comparison) withKnownPins(m, old schemaManifest) schemaManifest {
	m.References = slices.Clone(m.References)
	for i, to := range m.References {
		subject := m.target(to)
		var before *registry.ManifestReference
		if at := slices.IndexFunc(old.References, func(r registry.ManifestReference) bool { return old.target(r) == subject }); at >= 0 {
			before = &old.References[at]
		}
		isNew := c.changed[subject] && to.Version > max(c.highestPin[subject], oldVersion)
		switch {
		case to.Version <= 0:
		case isNew:
			m.References[i].Version = 0
		default:
			m.References[i].Version = oldVersion
		}
		kept := before == nil || max(before.Version, 0) == max(to.Version, 0)
		if !kept && !(isNew && to.Version == before.Version+1) {
			c.addSchema(m, severityWarning, "its reference %s moves to another version of %s. The directories do "+
				"not tell which schema that is, so the verdict may be wrong; compare with a registry", to.Name, subject)
		}
	}
	return m
}
