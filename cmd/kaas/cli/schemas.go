package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"golang.org/x/sync/errgroup"

	"kaas/registry/serde"
)

// schemaRequests is the number of requests that a command sends to a registry at once.
const schemaRequests = 8

// SchemaVersion is a version of a subject, as -o json prints it.
type SchemaVersion struct {
	Subject    string               `json:"subject,omitempty"`
	Version    int                  `json:"version,omitempty"`
	ID         int                  `json:"id"`
	Type       sr.SchemaType        `json:"schemaType"`
	Deleted    bool                 `json:"deleted,omitempty"`
	References []sr.SchemaReference `json:"references,omitempty"`
	Metadata   json.RawMessage      `json:"metadata,omitempty"`
	RuleSet    json.RawMessage      `json:"ruleSet,omitempty"`
	Schema     string               `json:"schema,omitempty"`
}

// withDeleted returns the parameter that adds what is soft-deleted, or none.
func withDeleted(deleted bool) sr.Param {
	if deleted {
		return sr.ShowDeleted
	}
	return sr.Param{}
}

func versionsPath(subject string) string { return SubjectPath("/subjects", subject) + "/versions" }

// SubjectNames returns the subjects that are not deleted.
func (s *SchemaSession) SubjectNames(ctx context.Context) (names []string, _ error) {
	err := s.Get(ctx, "/subjects", &names)
	return names, err
}

// ListSubjects prints the names of the subjects.
func (s *SchemaSession) ListSubjects(ctx context.Context, deleted bool) error {
	live, err := s.SubjectNames(ctx)
	all := slices.Clone(live)
	if err == nil && deleted {
		err = s.Get(ctx, "/subjects", &all, sr.ShowDeleted)
	}
	if err != nil {
		return about("subjects", err)
	}
	slices.Sort(live)
	slices.Sort(all)
	type listed struct {
		Subject string `json:"subject"`
		Deleted bool   `json:"deleted,omitempty"`
	}
	list, rows := []listed{}, table{heading: "SUBJECT"}
	if deleted {
		rows.heading += " DELETED"
	}
	for _, name := range all {
		_, isLive := slices.BinarySearch(live, name)
		list = append(list, listed{name, !isLive})
		if deleted {
			rows.add(name, !isLive)
		} else {
			rows.add(name)
		}
	}
	return s.session.print(list, rows)
}

// Versions returns the versions of a subject in ascending order.
func (s *SchemaSession) Versions(ctx context.Context, subject string, deleted bool) ([]SchemaVersion, error) {
	var live []int
	err := s.Get(ctx, versionsPath(subject), &live)
	all := slices.Clone(live)
	if deleted && (err == nil || IsMissingSubject(err)) {
		err = s.Get(ctx, versionsPath(subject), &all, sr.ShowDeleted)
	}
	if err != nil {
		return nil, err
	}
	slices.Sort(live)
	slices.Sort(all)
	versions := make([]SchemaVersion, len(all))
	requests, ctx := errgroup.WithContext(ctx)
	requests.SetLimit(schemaRequests)
	for i, number := range all {
		requests.Go(func() error {
			_, isLive := slices.BinarySearch(live, number)
			err := s.Get(ctx, versionsPath(subject)+"/"+strconv.Itoa(number), &versions[i], withDeleted(!isLive))
			versions[i].Deleted = !isLive
			return err
		})
	}
	return versions, requests.Wait()
}

// ListVersions prints the versions of some subjects, without their texts.
func (s *SchemaSession) ListVersions(ctx context.Context, subjects []string, deleted bool) error {
	var failed failures
	list, rows := []SchemaVersion{}, table{heading: "SUBJECT VERSION ID TYPE REFERENCES"}
	if deleted {
		rows.heading += " DELETED"
	}
	for _, subject := range distinct(subjects) {
		versions, err := s.Versions(ctx, subject, deleted)
		if failed.add(about("subject "+subject, err)) {
			continue
		}
		for _, v := range versions {
			v.Schema = ""
			list = append(list, v)
			var references []string
			for _, r := range v.References {
				references = append(references, fmt.Sprintf("%s:%d", r.Subject, r.Version))
			}
			row := []any{v.Subject, v.Version, v.ID, v.Type.String(), references}
			if deleted {
				row = append(row, v.Deleted)
			}
			rows.add(row...)
		}
	}
	if len(list) > 0 || len(failed) == 0 {
		failed.add(s.session.print(list, rows))
	}
	return failed.err()
}

// SchemaAddress names a schema by its id, or else by a subject and a version. Version 0 is the latest.
type SchemaAddress struct {
	Subject     string
	Version, ID int
	// Deleted also finds a soft-deleted version.
	Deleted bool
}

func (s *SchemaSession) schemaAt(ctx context.Context, at SchemaAddress) (found SchemaVersion, err error) {
	if at.ID != 0 {
		err = s.Get(ctx, "/schemas/ids/"+strconv.Itoa(at.ID), &found, sr.Subject(at.Subject))
		found.ID = at.ID
		return found, about("schema "+strconv.Itoa(at.ID), err)
	}
	version := "latest"
	if at.Version != 0 {
		version = strconv.Itoa(at.Version)
	}
	err = s.Get(ctx, versionsPath(at.Subject)+"/"+version, &found, withDeleted(at.Deleted))
	return found, about("subject "+at.Subject, err)
}

// ShowSchema prints the text of a schema alone, so that the output can be saved and registered again.
func (s *SchemaSession) ShowSchema(ctx context.Context, at SchemaAddress) error {
	found, err := s.schemaAt(ctx, at)
	if err != nil {
		return err
	}
	if s.session.JSON {
		return s.session.print(found)
	}
	text := found.Schema
	if found.Type != sr.TypeProtobuf {
		text = serde.Indented(text)
	}
	if isTerminal(s.session.Out) {
		text = escapeLines(text)
	}
	_, err = io.WriteString(s.session.Out, strings.TrimSuffix(text, "\n")+"\n")
	return err
}

// escapeLines is Escape for a text whose line ends and tabs stay.
func escapeLines(text string) string {
	var out bytes.Buffer
	text = strings.ReplaceAll(text, "\r\n", "\n")
	for {
		at := strings.IndexAny(text, "\n\t")
		if at < 0 {
			return out.String() + Escape(text)
		}
		out.WriteString(Escape(text[:at]))
		out.WriteByte(text[at])
		text = text[at+1:]
	}
}

// SchemaDeletion says what is deleted of each subject.
type SchemaDeletion struct {
	// Version is 0 for all versions. There is no "latest", which a repeated request would delete twice.
	Version int
	// Permanent removes what is soft-deleted.
	Permanent bool
	IfExists  bool
}

// Describe says what the deletion takes of some subjects.
func (d SchemaDeletion) Describe(subjects []string) string {
	what := "all versions of " + Named("subject", subjects)
	if d.Version != 0 {
		what = fmt.Sprintf("version %d of %s", d.Version, Named("subject", subjects))
	}
	if d.Permanent {
		what += " permanently, so that records with these schemas can no longer be read,"
	}
	return what
}

// DeleteSchemas deletes subjects, or one version of each.
func (s *SchemaSession) DeleteSchemas(ctx context.Context, subjects []string, d SchemaDeletion) error {
	kind, suffix, result := "subject", "", "deleted"
	if d.Version != 0 {
		kind, suffix = fmt.Sprintf("version %d of subject", d.Version), "/versions/"+strconv.Itoa(d.Version)
	}
	if d.Permanent {
		ctx = sr.WithParams(ctx, sr.RawParams(map[string][]string{"permanent": {"true"}}))
		result = "deleted permanently"
	}
	return s.session.changeEach(kind, subjects, func(subject string) (string, error) {
		// The body tells a registry's answer from that of a server which accepts anything.
		var deleted json.RawMessage
		err := s.client.Do(ctx, http.MethodDelete, SubjectPath("/subjects", subject)+suffix, nil, &deleted)
		gone := []int{codeNoSubject, codeNoVersion, codeSubjectDeleted, codeVersionDeleted}
		if d.IfExists && slices.Contains(gone, registryCode(err)) {
			return "does not exist", nil
		}
		if errors.Is(err, context.DeadlineExceeded) {
			return "", fmt.Errorf("%s %s may or may not be deleted: %w", kind, subject, s.explain(err))
		}
		return result, about(kind+" "+subject, s.explain(err))
	})
}
