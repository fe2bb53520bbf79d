package validate

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"kaas/cmd/kaas/cli"
	"kaas/kube/filestore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/registry/state"
)

// Set is a directory of manifests that kaas diff and kaas apply take as a whole. It may lack
// resources while its Result has errors.
type Set struct {
	// Manifests have no status. They include Secrets, and the text of schema files.
	Manifests []Manifest
	// Config is that of the only server.properties in the directory, or nil.
	Config *config.Broker

	dir     string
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
}

// ReadSet reads and checks a directory. What is wrong with its content is in Result.
func ReadSet(dir string) (*Set, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return nil, fmt.Errorf("cannot read %q: %w", dir, errors.Unwrap(err))
	}
	if !info.IsDir() {
		return nil, fmt.Errorf("%q is not a directory", dir)
	}
	c := newChecker()
	c.isSet = true
	c.readPath(dir)
	c.inlineSchemaFiles()
	c.resources = c.withoutDuplicates(c.resources) // a broker knows a resource by its kind and name
	s := &Set{Config: c.config(), dir: dir, checker: c}
	for _, f := range c.Findings {
		if f.Severity == severityError {
			s.unread = append(s.unread, f)
		}
	}
	if len(c.configs) > 1 {
		c.add(dir, 0, severityWarning, "it has several server.properties, so the defaults and policies of none are used")
	}
	for _, r := range c.resources {
		meta.ClearStatus(r.object)
		r.object.Meta().CreationTimestamp = time.Time{}
		s.Manifests = append(s.Manifests, Manifest{r.object.Clone(), r.file, r.firstLine()})
	}
	c.check(c.resources)
	return s, nil
}

// Result returns the findings of all checks so far.
func (s *Set) Result() *Report { return s.checker.Result() }

// Unread returns the errors that may hide a manifest.
func (s *Set) Unread() []Finding { return s.unread }

// CheckSchemas adds what a registry would refuse. It makes no request for a set without schemas.
func (s *Set) CheckSchemas(ctx context.Context, remote *cli.SchemaSession) error {
	schemas := s.schemas()
	if err := schemas.CompareWithRegistry(ctx, remote); err != nil {
		return err
	}
	s.addSchemaFindings(schemas)
	s.registered = schemas.present
	return nil
}

// Registered reports whether CheckSchemas has found all that the subject's manifest says in the registry.
func (s *Set) Registered(subject string) bool { return s.registered[state.Canonical(subject)] }

func (s *Set) schemas() *Schemas {
	schemas := newSchemas(s.dir)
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

// Render writes manifests for kubectl. It writes nothing for a set with errors, since a tool that
// prunes would delete what is left out.
func (s *Set) Render(out io.Writer) error {
	if s.checker.Errors > 0 {
		return errors.New("nothing was rendered, because the manifests have errors")
	}
	var text strings.Builder
	for _, m := range s.Manifests {
		document, err := filestore.EncodeReadable(m.Object)
		if err != nil {
			return fmt.Errorf("%s:%d: %w", m.File, m.Line, err)
		}
		text.WriteString("---\n" + document)
	}
	_, err := io.WriteString(out, text.String())
	return err
}
