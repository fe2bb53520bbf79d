package validate

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"

	"kaas/meta"
	"kaas/registry"
	"kaas/registry/check"
	"kaas/registry/manifests"
	"kaas/registry/state"
)

// This file is kaas schemas check. It fills a registry in memory with what is there before a change,
// and applies the manifests to it with the broker's own code.

// Schemas are the KafkaSchema manifests of a directory.
type Schemas struct {
	checker
	dir string
	// manifests come after those that they refer to.
	manifests []schemaManifest
	registry  *memoryRegistry
	// levels has the compatibility level of each manifest's subject before the change.
	levels map[string]check.Level
	// undecided is the severity of what only a registry can decide.
	undecided string
	// present has the subjects whose manifest would change nothing in the registry.
	present map[string]bool
	// versions has the version that each subject's manifest stands for, and added the new ones.
	versions map[string]int32
	added    map[string]bool
	// running has the broker's KafkaSchemas by subject, if they are known.
	running map[string]*meta.KafkaSchema
}

func newSchemas(dir string) *Schemas {
	s := &Schemas{
		checker: *newChecker(), dir: dir, registry: newMemoryRegistry(), levels: map[string]check.Level{},
		undecided: severityError, present: map[string]bool{}, versions: map[string]int32{}, added: map[string]bool{},
	}
	s.onlySchemas, s.Changed = true, new(0)
	return s
}

type schemaManifest struct {
	registry.Manifest
	document
	isImport bool
	// follows is the changed subject that a KafkaSchema of another set imports, or "". The place is then
	// that of the change.
	follows string
}

// ReadSchemas fails if there is no manifest, because the path is then likely wrong. What is wrong
// with single files is in the report.
func ReadSchemas(dir string) (*Schemas, error) {
	s, err := readSchemas(dir)
	if err == nil && len(s.manifests) == 0 && s.Errors == 0 {
		return nil, fmt.Errorf("%q has no KafkaSchema in a .yaml or .yml file; check the path", dir)
	}
	return s, err
}

func readSchemas(dir string) (*Schemas, error) {
	if _, err := os.Stat(dir); err != nil {
		return nil, fmt.Errorf("cannot read %q: %w", dir, errors.Unwrap(err))
	}
	s := newSchemas(dir)
	s.readPath(dir)
	s.inlineSchemaFiles()
	s.manifests = s.schemaManifests(s.withoutDuplicates(s.resources))
	return s, nil
}

// schemaManifests reports the manifests that no registry would take, and returns the others in the
// order of their references.
func (c *checker) schemaManifests(resources []resource) []schemaManifest {
	var usable []*meta.KafkaSchema
	bySubject := map[string]schemaManifest{}
	for _, r := range resources {
		object, ok := r.object.(*meta.KafkaSchema)
		if !ok {
			continue
		}
		c.addNote(r)
		spec, err := manifests.Spec(object)
		spec.Subject = state.Canonical(spec.Subject)
		m := schemaManifest{Manifest: spec, document: r.document, isImport: r.isImport}
		other, taken := bySubject[m.Subject]
		switch {
		case err != nil:
			c.add(r.file, r.locate(err.Error()), severityError, nameOf(object)+": "+err.Error())
		case taken:
			c.addSchema(m, severityError, "it also has the manifest at %s; remove one", other.place())
		default:
			bySubject[m.Subject] = m
			usable = append(usable, object)
		}
	}
	var ordered []schemaManifest
	objects, circular := manifests.Ordered(usable)
	for _, object := range objects {
		m := bySubject[state.Canonical(object.KafkaName())]
		if err := circular[object]; err != nil {
			c.addSchema(m, severityError, "%v", err)
		}
		ordered = append(ordered, m)
	}
	return ordered
}

// addRunning adds the broker's KafkaSchemas that would get a new version with a changed one. They come
// last, each after those that it refers to.
func (s *Schemas) addRunning(running []*meta.KafkaSchema) {
	s.running = map[string]*meta.KafkaSchema{}
	for _, schema := range running {
		subject := state.Canonical(schema.KafkaName())
		s.running[subject], s.versions[subject] = schema, manifests.VersionOf(schema)
	}
	causes, own := map[*meta.KafkaSchema]schemaManifest{}, map[string]bool{}
	for _, m := range s.manifests {
		own[m.Subject] = true
		if was := s.running[m.Subject]; was != nil && was.Spec.Schema == m.Schema && len(was.Spec.References) == len(m.References) {
			continue
		}
		for _, follower := range manifests.Followers(running, m.Subject) {
			causes[follower] = m
		}
	}
	ordered, _ := manifests.Ordered(slices.Collect(maps.Keys(causes)))
	for _, follower := range ordered {
		spec, err := manifests.Spec(follower)
		spec.Subject = state.Canonical(spec.Subject)
		// One that is refused already is not this change's fault.
		if ready := meta.ReadyCondition(follower); err == nil && !own[spec.Subject] && ready != nil && ready.Status == "True" {
			s.manifests = append(s.manifests, schemaManifest{Manifest: spec, document: causes[follower].document, follows: causes[follower].Subject})
		}
	}
}

func (m schemaManifest) target(to registry.ManifestReference) string {
	return state.Qualify(state.ContextOf(m.Subject), to.Subject)
}

func (c *checker) addSchema(m schemaManifest, severity, format string, args ...any) {
	c.add(m.file, m.firstLine(), severity, "subject "+m.Subject+": "+fmt.Sprintf(format, args...))
	c.Findings[len(c.Findings)-1].Subject = m.Subject
}

// judge applies a manifest, and reports whether it adds a version. about is appended to a refusal.
func (s *Schemas) judge(ctx context.Context, m schemaManifest, about string) (added bool, _ error) {
	if m.follows != "" {
		about = fmt.Sprintf(" Its KafkaSchema %s imports %s.", m.Name, m.follows)
	}
	m.Manifest = m.Pinned(func(subject string) int32 { return s.versions[subject] })
	before := s.registry.fork()
	registered, err := s.registry.apply(ctx, m.Manifest)
	if err != nil {
		severity := severityError
		if errors.Is(err, registry.ErrMissingReference) {
			severity = s.undecided
		}
		s.addSchema(m, severity, "%s.%s", strings.TrimSuffix(err.Error(), "."), about)
		return false, err
	}
	added = s.registry.versions() > before.versions()
	s.present[m.Subject] = (s.registry.offset == before.offset || m.isImport && !added) && registered.Version == registered.LatestVersion
	s.versions[m.Subject], s.added[m.Subject] = registered.Version, added
	if added {
		*s.Changed++
	}
	for _, warning := range registered.Warnings {
		s.addSchema(m, severityWarning, "%s%s", warning, about)
	}
	if registered.Version < registered.LatestVersion {
		s.addSchema(m, severityWarning, "the schema is that of version %d, so version %d stays the latest",
			registered.Version, registered.LatestVersion)
	}
	const lenient = string(check.Lenient)
	if _, existed := s.levels[m.Subject]; existed && m.Policy == lenient && before.image.Config(m.Subject).Policy != lenient {
		s.addSchema(m, severityWarning, "the manifest sets compatibilityPolicy to LENIENT, which accepts changes that alter values")
	}
	s.judgeLevel(ctx, m, before, about)
	return added, nil
}

// judgeLevel warns of a manifest that gives up a check. The broker accepts that, even together with a
// schema that the old level would refuse.
func (s *Schemas) judgeLevel(ctx context.Context, m schemaManifest, before *memoryRegistry, about string) {
	old, known := s.levels[m.Subject]
	level, err := check.ParseLevel(m.Compatibility)
	if m.Compatibility == "" { // the subject inherits its level, or keeps one that no manifest has set
		level, err = check.ParseLevel(s.registry.image.Config(m.Subject).Level)
	}
	if !known || err != nil || m.isImport || includes(level, old) {
		return
	}
	text := fmt.Sprintf("the manifest lowers compatibility from %s to %s", old, level)
	m.Compatibility = string(old)
	if _, err := before.apply(ctx, m.Manifest); err != nil {
		text += fmt.Sprintf(", and only that lets its schema pass: %s.%s", strings.TrimSuffix(err.Error(), "."), about)
	}
	s.addSchema(m, severityWarning, "%s", text)
}

// includes reports whether a level makes all checks of another.
func includes(level, other check.Level) bool {
	direction := func(l check.Level) check.Level { return check.Level(strings.TrimSuffix(string(l), "_TRANSITIVE")) }
	sameChecks := direction(level) == check.Full || direction(level) == direction(other)
	return other == check.None || sameChecks && (level.Transitive() || !other.Transitive())
}
