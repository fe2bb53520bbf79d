package cli

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/errgroup"

	"kaas/internal/limits"
	"kaas/meta"
	"kaas/registry/serde"
	"kaas/registry/state"
)

// exportedSubject is one version of a subject, with the subject's own configuration.
type exportedSubject struct {
	SchemaVersion
	config registryConfig
}

// ExportSchemas prints the KafkaSchemas of some subjects, or without any of all. A manifest holds
// one version, which is the latest if version is 0.
func (s *SchemaSession) ExportSchemas(ctx context.Context, names []string, version int) (err error) {
	all := len(names) == 0
	if all {
		if names, err = s.SubjectNames(ctx); err != nil {
			return about("subjects", err)
		}
	}
	subjects, err := s.downloadForExport(ctx, distinct(names), version)
	if err != nil {
		return err
	}
	stored, err := s.storedSchemas(ctx, subjects)
	if err != nil {
		return err
	}
	var objects []meta.Object
	taken, resourceOf := map[string]bool{}, map[string]meta.Object{}
	for _, resource := range stored {
		subject := state.Canonical(meta.ClaimedName(resource))
		taken[resource.Meta().Name], resourceOf[subject] = true, resource
		if _, selected := subjects[subject]; version == 0 && (all || selected) {
			objects = append(objects, resource)
		}
	}
	if version == 0 {
		maps.DeleteFunc(subjects, func(name string, _ exportedSubject) bool { return resourceOf[name] != nil })
	}
	latest := map[string]int{}
	for _, name := range slices.Sorted(maps.Keys(subjects)) {
		manifest, err := s.convertSubject(ctx, subjects[name], latest)
		if err != nil {
			return about("subject "+name, err)
		}
		manifest.Metadata.Name = meta.NewKafkaSchema(name).Metadata.Name
		if taken[manifest.Metadata.Name] {
			manifest.Metadata.Name = meta.NewKafkaSchema(name + "/").Metadata.Name // which is hashed
		}
		if resource := resourceOf[name]; resource != nil {
			manifest.Metadata = *resource.Meta()
		}
		if manifest.Metadata.Name != name {
			manifest.Spec.Subject = name
		}
		objects = append(objects, manifest)
	}
	if err := s.reportUnexported(ctx, subjects); err != nil {
		return err
	}
	return s.session.printManifests(objects)
}

// downloadForExport returns the subjects by the registry's own spelling of their names.
func (s *SchemaSession) downloadForExport(ctx context.Context, names []string, version int) (map[string]exportedSubject, error) {
	list := make([]exportedSubject, len(names))
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(schemaRequests)
	for i, name := range names {
		requests.Go(func() (err error) {
			found := &list[i]
			if found.SchemaVersion, err = s.schemaAt(ctx, SchemaAddress{Subject: name, Version: version}); err != nil {
				return err
			}
			if found.Subject == "" || strings.TrimSpace(found.Schema) == "" {
				return fmt.Errorf("subject %s: the answer lacks the subject or its schema; check schema.registry.url", name)
			}
			found.config, err = s.configOf(ctx, found.Subject)
			return about(levelOf(name), err)
		})
	}
	err := requests.Wait()
	subjects := make(map[string]exportedSubject, len(list))
	for _, subject := range list {
		subjects[state.Canonical(subject.Subject)] = subject
	}
	return subjects, err
}

// storedSchemas returns the KafkaSchemas of the broker, if there is one. schema.registry.url may
// name another registry than the broker's, so a resource then counts only if it has the subject's id.
func (s *SchemaSession) storedSchemas(ctx context.Context, subjects map[string]exportedSubject) ([]meta.Object, error) {
	broker := s.session
	if broker.namesRegistry() && !broker.namesBroker {
		return nil, nil
	}
	if err := broker.dial(ctx); err != nil {
		if !broker.namesRegistry() {
			return nil, err
		}
		broker.notice("the manifests are made from the registry alone, without the names of a broker's resources: %v", err)
		return nil, nil
	}
	defer broker.client.Close()
	stored, err := broker.storedResources(ctx, meta.KindSchema)
	if err != nil || !broker.namesRegistry() {
		return stored, broker.explain(err)
	}
	return slices.DeleteFunc(stored, func(object meta.Object) bool {
		resource, ok := object.(*meta.KafkaSchema)
		subject, found := subjects[state.Canonical(meta.ClaimedName(object))]
		return !ok || !found || subject.ID != int(resource.Status.ID)
	}), nil
}

// convertSubject returns a manifest without a name. latest remembers the latest version of subjects.
func (s *SchemaSession) convertSubject(ctx context.Context, subject exportedSubject, latest map[string]int) (*meta.KafkaSchema, error) {
	manifest := &meta.KafkaSchema{APIVersion: meta.APIVersion, Kind: meta.KindSchema, Spec: meta.KafkaSchemaSpec{
		Type: subject.Type.String(), Schema: subject.Schema,
		Compatibility: subject.config.text(levelMember), CompatibilityPolicy: subject.config.text("compatibilityPolicy"),
	}}
	if subject.Type != sr.TypeProtobuf { // a registry ignores the white space of JSON
		if text := strings.TrimSpace(serde.Indented(subject.Schema)) + "\n"; len(text) <= limits.RegistrySchemaBytes/2 {
			manifest.Spec.Schema = text
		}
	}
	for _, to := range subject.References {
		target := state.Qualify(state.ContextOf(subject.Subject), to.Subject)
		if _, known := latest[target]; !known {
			found, err := s.schemaAt(ctx, SchemaAddress{Subject: target})
			if err != nil && !IsMissingSubject(err) {
				return nil, err
			}
			latest[target] = found.Version
		}
		// A new registry gets only the latest version of each subject, and numbers it 1.
		reference := meta.SchemaReference{Name: to.Name, Subject: to.Subject}
		if to.Version != latest[target] && to.Version > 0 && to.Version <= math.MaxInt32 {
			reference.Version = int32(to.Version)
			s.session.notice("subject %s refers to version %d of %s, which is not the latest; "+
				"another registry needs that history, as from a mirror of %s", subject.Subject, to.Version, target, meta.SchemasTopic)
		}
		manifest.Spec.References = append(manifest.Spec.References, reference)
	}
	return manifest, nil
}

// reportUnexported says what the registry has beyond the manifests of these subjects.
func (s *SchemaSession) reportUnexported(ctx context.Context, subjects map[string]exportedSubject) error {
	var withHistory int64
	inheriting := map[string]bool{} // by context
	for _, name := range slices.Sorted(maps.Keys(subjects)) {
		subject := subjects[name]
		if subject.Version > 1 {
			withHistory++
		}
		if subject.config.text(levelMember) == "" {
			inheriting[state.ContextOf(name)] = true
		}
		settings := maps.Clone(subject.config)
		delete(settings, "compatibilityPolicy")
		isSet := func(member []byte) bool { return len(member) > 0 && string(member) != "null" }
		if settings.hasMoreThanLevel() || isSet(subject.Metadata) || isSet(subject.RuleSet) {
			s.session.notice("subject %s: metadata, rules and settings other than its compatibility are left out", name)
		}
	}
	if withHistory > 0 {
		s.session.notice("the earlier versions of %s are left out, and so are all ids; to keep them in another registry, mirror %s",
			counted(withHistory, "subject", "subjects"), meta.SchemasTopic)
	}
	for _, context := range slices.Sorted(maps.Keys(inheriting)) {
		level, err := s.defaultLevel(ctx, context)
		if err != nil {
			return about(levelOf(""), err)
		}
		if level != state.DefaultLevel {
			s.session.notice("no manifest holds the inherited level %s; set it in another registry with kaas schemas compatibility %s",
				level, strings.TrimSpace(state.Join(context, "")+" --set "+level))
		}
	}
	return nil
}
