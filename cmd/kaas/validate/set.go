package validate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"kaas/cmd/kaas/cli"
	"kaas/kube/rules"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/registry/state"
)

// Set is the manifests that kaas diff and kaas apply take as a whole. It may lack
// resources while its Result has errors.
type Set struct {
	// Manifests have no status. They include the text of schema files, and the Secrets that they need.
	Manifests []Manifest
	// OtherSecrets are those that no manifest needs. They may be another program's.
	OtherSecrets []Manifest
	// Config is that of the only server.properties in the directory, or nil.
	Config *config.Broker

	// name has the paths, for messages.
	name    string
	others  []resource
	checker *checker
	// unread are the errors of reading, each of which may hide a manifest.
	unread []Finding
	// registered is filled by CheckSchemas.
	registered map[string]bool
}

// Manifest is a resource and the line at which it begins.
type Manifest struct {
	Object meta.Object
	File   string
	Line   int
	// IsImport is set for a KafkaSchema that was made for a file which another one imports.
	IsImport bool
}

// ReadSet reads and checks directories and files; "-" is stdin. What is wrong with their content is in
// Result.
func ReadSet(paths []string, stdin io.Reader) (*Set, error) {
	for _, path := range paths {
		if _, err := os.Stat(path); err != nil && path != "-" {
			return nil, fmt.Errorf("cannot read %q: %w", path, errors.Unwrap(err))
		}
	}
	c := newChecker()
	c.isSet = true
	c.readAll(paths, stdin)
	c.inlineSchemaFiles()
	s := &Set{Config: c.config(), name: strings.Join(paths, " "), checker: c}
	c.resources, s.others = splitSecrets(c.resources)
	c.resources = c.withoutDuplicates(c.resources) // a broker knows a resource by its kind and name
	for _, f := range c.Findings {
		if f.Severity == severityError {
			s.unread = append(s.unread, f)
		}
	}
	if len(c.configs) > 1 {
		c.add(s.name, 0, severityWarning, "it has several server.properties, so the defaults and policies of none are used")
	}
	s.Manifests, s.OtherSecrets = manifestsOf(c.resources), manifestsOf(s.others)
	c.check(c.resources)
	return s, nil
}

func manifestsOf(resources []resource) (all []Manifest) {
	for _, r := range resources {
		meta.ClearStatus(r.object)
		r.object.Meta().CreationTimestamp = time.Time{}
		all = append(all, Manifest{r.object.Clone(), r.file, r.firstLine(), r.isImport})
	}
	return all
}

// splitSecrets takes out the Secrets that neither a user nor a broker needs.
func splitSecrets(resources []resource) (needed, others []resource) {
	users := map[string][]*meta.KafkaUser{}
	for _, r := range resources {
		if user, ok := r.object.(*meta.KafkaUser); ok {
			name, _, _ := rules.PasswordSecret(user)
			users[name] = append(users[name], user)
		}
	}
	for _, r := range resources {
		secret := rules.As[*meta.Secret](r.object)
		if secret == nil || strings.HasSuffix(secret.Metadata.Name, brokerPasswordsSuffix) ||
			slices.ContainsFunc(users[secret.Metadata.Name], func(user *meta.KafkaUser) bool { return Needs(user, secret) }) {
			needed = append(needed, r)
		} else {
			others = append(others, r)
		}
	}
	return needed, others
}

// brokerPasswordsSuffix ends config.Broker.PasswordSecretName, whatever the cluster's name is.
const brokerPasswordsSuffix = "-broker-passwords"

// Needs reports whether a user takes its password from a Secret. A manifest without a namespace usually
// goes into the same one as the others.
func Needs(user *meta.KafkaUser, secret meta.Object) bool {
	name, _, _ := rules.PasswordSecret(user)
	own, its := user.Metadata.Namespace, secret.Meta().Namespace
	return rules.HasPassword(user) && name == secret.Meta().Name && (own == its || own == "" || its == "")
}

// Result returns the findings of all checks so far.
func (s *Set) Result() *Report { return s.checker.Result() }

// Unread returns the errors that may hide a manifest.
func (s *Set) Unread() []Finding { return s.unread }

// CheckSchemas adds what a registry would refuse, also of the running KafkaSchemas that follow the
// set's. It makes no request for a set without schemas.
func (s *Set) CheckSchemas(ctx context.Context, remote *cli.SchemaSession, running []*meta.KafkaSchema) error {
	schemas := s.schemas()
	schemas.addRunning(running)
	if err := schemas.CompareWithRegistry(ctx, remote); err != nil {
		return err
	}
	s.addSchemaFindings(schemas)
	s.registered = schemas.present
	return nil
}

// PinImports is for imports whose KafkaSchema belongs to another set, and has another text. If the
// registry has the file's text as a version, the set refers to that, and leaves the KafkaSchema alone.
// It reports whether there was such an import.
func (s *Set) PinImports(ctx context.Context, remote *cli.SchemaSession, subjects []string) (pinned bool, _ error) {
	schemas := s.schemas()
	if err := schemas.CompareWithRegistry(ctx, remote); err != nil {
		return false, err
	}
	for _, subject := range subjects {
		subject = state.Canonical(subject)
		version := schemas.versions[subject]
		if version == 0 || schemas.added[subject] {
			continue
		}
		pinned = true
		s.checker.resources = slices.DeleteFunc(s.checker.resources, func(r resource) bool {
			return r.isImport && state.Canonical(r.object.KafkaName()) == subject
		})
		for _, r := range s.checker.resources {
			schema, _ := r.object.(*meta.KafkaSchema)
			for i := 0; schema != nil && i < len(schema.Spec.References); i++ {
				if to := &schema.Spec.References[i]; to.Version <= 0 && state.Qualify(state.ContextOf(schema.KafkaName()), to.Subject) == subject {
					to.Version = version
				}
			}
		}
	}
	s.Manifests = manifestsOf(s.checker.resources)
	return pinned, nil
}

// Registered reports whether CheckSchemas has found all that the subject's manifest says in the registry.
func (s *Set) Registered(subject string) bool { return s.registered[state.Canonical(subject)] }

func (s *Set) schemas() *Schemas {
	schemas := newSchemas(s.name)
	schemas.resources = s.checker.resources
	schemas.manifests = newChecker().schemaManifests(s.checker.resources) // ReadSet has these findings
	return schemas
}

func (s *Set) addSchemaFindings(schemas *Schemas) {
	for _, f := range schemas.Findings {
		if !s.checker.refused[fmt.Sprintf("%s:%d", f.File, f.Line)] {
			s.checker.addFinding(f)
		}
	}
}
