package validate

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/errgroup"

	"kaas/cmd/kaas/cli"
	"kaas/meta"
	"kaas/registry"
	"kaas/registry/check"
	"kaas/registry/state"
)

// subjectsAtOnce is the number of subjects that are downloaded at once.
const subjectsAtOnce = 4

// remoteSubject is what a registry has of one subject.
type remoteSubject struct {
	name     string
	versions []cli.SchemaVersion
	// config and mode are the settings in effect, in the form of both the REST API and the log.
	config, mode map[string]any
}

// CompareWithRegistry judges the manifests against a copy of their subjects. It changes nothing there.
func (s *Schemas) CompareWithRegistry(ctx context.Context, remote *cli.SchemaSession) error {
	var wanted []string
	seen, hasManifest := map[string]bool{}, map[string]bool{}
	want := func(subject string) {
		if !seen[subject] {
			seen[subject] = true
			wanted = append(wanted, subject)
		}
	}
	for _, m := range s.manifests {
		hasManifest[m.Subject] = true
		want(m.Subject)
		for _, to := range m.References {
			want(m.target(to))
		}
	}
	for len(wanted) > 0 {
		subjects, err := downloadSubjects(ctx, remote, wanted, hasManifest)
		if err != nil {
			return err
		}
		wanted = nil
		for _, subject := range subjects {
			if err := s.markSettings(ctx, remote, &subject); err != nil {
				return err
			}
			if err := s.restore(subject); err != nil {
				return fmt.Errorf("subject %s of the registry cannot be used: %w", subject.name, err)
			}
			for _, version := range subject.versions {
				for _, to := range version.References {
					want(state.Qualify(state.ContextOf(subject.name), to.Subject))
				}
			}
		}
	}
	for _, m := range s.manifests {
		_, _ = s.judge(context.WithoutCancel(ctx), m, "") // it reports the refusal, and --timeout is for the registry
	}
	return nil
}

// markSettings tells the registry in memory which settings of a subject are a manifest's, as the real
// one knows, and what the subject inherits without them.
func (s *Schemas) markSettings(ctx context.Context, remote *cli.SchemaSession, subject *remoteSubject) error {
	at := slices.IndexFunc(s.manifests, func(m schemaManifest) bool { return m.Subject == subject.name })
	if at < 0 || subject.config == nil {
		return nil
	}
	m, was := s.manifests[at], &meta.KafkaSchema{}
	if running := s.running[subject.name]; running != nil {
		was = running
	}
	subject.config[registry.LevelMark] = m.Compatibility+was.Spec.Compatibility != ""
	subject.config[registry.PolicyMark] = m.Policy+was.Spec.CompatibilityPolicy != ""
	endsLevel, endsPolicy := m.Compatibility == "" && was.Spec.Compatibility != "", m.Policy == "" && was.Spec.CompatibilityPolicy != ""
	if !endsLevel && !endsPolicy {
		return nil
	}
	scope := state.Join(state.ContextOf(subject.name), "")
	inherited := map[string]any{}
	var err error
	if scope == "" {
		err = remote.Get(ctx, "/config", &inherited)
	} else {
		inherited, err = setting(ctx, remote, "/config", scope, registry.LevelField)
	}
	if err != nil {
		return fmt.Errorf("nothing was checked: the level that subject %s inherits: %w", subject.name, err)
	}
	key := logKey{Type: "CONFIG"}
	if scope != "" {
		key.Subject = &scope
	}
	return s.registry.write(logEntry{key, inherited})
}

func downloadSubjects(ctx context.Context, remote *cli.SchemaSession, names []string, withSettings map[string]bool) ([]remoteSubject, error) {
	subjects := make([]remoteSubject, len(names))
	downloads, ctx := errgroup.WithContext(ctx)
	downloads.SetLimit(subjectsAtOnce)
	for i, name := range names {
		downloads.Go(func() error {
			subjects[i].name = name
			if err := subjects[i].download(ctx, remote, withSettings[name]); err != nil {
				return fmt.Errorf("nothing was checked: subject %s: %w", name, err)
			}
			return nil
		})
	}
	return subjects, downloads.Wait()
}

func (r *remoteSubject) download(ctx context.Context, remote *cli.SchemaSession, withSettings bool) (err error) {
	if withSettings {
		if r.config, err = setting(ctx, remote, "/config", r.name, "compatibilityLevel"); err != nil {
			return err
		}
		r.mode, err = setting(ctx, remote, "/mode", r.name, "mode")
		if err != nil && !isNotFound(err) { // not every registry has modes
			return err
		}
	}
	// Soft-deleted versions keep their numbers, and may still be referred to.
	r.versions, err = remote.Versions(ctx, r.name, true)
	if cli.IsMissingSubject(err) && r.versions == nil {
		return nil
	}
	return err
}

func isNotFound(err error) bool {
	refused, ok := errors.AsType[*sr.ResponseError](err)
	return ok && refused.StatusCode == http.StatusNotFound
}

// setting returns a subject's configuration or mode. Some registries do not fall back to the global
// one by themselves, or leave out the member that the subject does not set.
func setting(ctx context.Context, remote *cli.SchemaSession, route, subject, member string) (map[string]any, error) {
	own, global := map[string]any{}, map[string]any{}
	err := remote.Get(ctx, cli.SubjectPath(route, subject), &own, sr.DefaultToGlobal)
	if err != nil && !isNotFound(err) || own[member] != nil {
		return own, err
	}
	if err := remote.Get(ctx, route, &global); err != nil {
		return nil, err
	}
	if global[member] == nil {
		return nil, fmt.Errorf("the answer to %s has no %s; check schema.registry.url", route, member)
	}
	maps.DeleteFunc(own, func(_ string, value any) bool { return value == nil })
	maps.Copy(global, own)
	return global, nil
}

// restore writes a subject into the registry in memory, as the records that _schemas would have.
func (s *Schemas) restore(subject remoteSubject) error {
	if text, given := subject.config["compatibilityLevel"].(string); given {
		level, err := check.ParseLevel(text)
		if err != nil {
			return err
		}
		if len(subject.versions) > 0 { // the first manifest of a subject lowers nothing
			s.levels[subject.name] = level
		}
	}
	var entries []logEntry
	for keyType, value := range map[string]map[string]any{"CONFIG": subject.config, "MODE": subject.mode} {
		if value != nil {
			entries = append(entries, logEntry{logKey{Type: keyType, Subject: &subject.name}, value})
		}
	}
	for _, version := range subject.versions {
		if version.Version <= 0 || version.ID <= 0 || strings.TrimSpace(version.Schema) == "" {
			return errors.New("a version lacks its number, its id or its schema")
		}
		version.Subject = subject.name
		key := logKey{Type: "SCHEMA", Subject: &subject.name, Version: version.Version, Magic: 1}
		entries = append(entries, logEntry{key, version})
	}
	return s.registry.write(entries...)
}

type logEntry struct {
	key   logKey
	value any
}

type logKey struct {
	Type    string  `json:"keytype"`
	Subject *string `json:"subject"`
	Version int     `json:"version,omitempty"`
	Magic   int     `json:"magic"`
}

func (r *memoryRegistry) write(entries ...logEntry) error {
	records := make([]state.Record, len(entries))
	for i, entry := range entries {
		key, keyErr := json.Marshal(entry.key)
		value, valueErr := json.Marshal(entry.value)
		if err := errors.Join(keyErr, valueErr); err != nil {
			return err
		}
		records[i] = state.Record{Key: key, Value: value}
	}
	return r.append(records)
}

func (r *memoryRegistry) setDefaults(config state.Config) error {
	return r.write(logEntry{logKey{Type: "CONFIG"}, config})
}
