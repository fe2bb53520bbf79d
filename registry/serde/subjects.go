package serde

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/registry/framing"
)

// This file asks whether a subject exists, and whether a schema is one of its versions. As for a
// deserializer, a subject stands for what it is an alias of. One without a context also stands for
// those of its name in other contexts.

// listRequests is the number of requests that the list of a subject's schemas may take.
const listRequests = 256

var errLongList = fmt.Errorf("its subject has more than %d versions and contexts", listRequests)

// subjectAnswers are those about subjects.
type subjectAnswers struct {
	latest    answers[latestQuestion, subjectVersion]
	versions  answers[versionQuestion, bool]
	lists     answers[string, []subjectVersion]
	contexts  answers[struct{}, []string]
	namesakes answers[string, bool]
}

type latestQuestion struct {
	subject     string
	withDeleted bool
}

type versionQuestion struct {
	subject string
	schema  framing.SchemaID
}

// subjectVersion is a version without its text. Older registries have no GUIDs.
type subjectVersion struct {
	Subject string `json:"subject"`
	ID      int32  `json:"id"`
	GUID    string `json:"guid"`
}

func (v subjectVersion) has(schema framing.SchemaID) bool {
	if schema.ID > 0 {
		return v.ID == schema.ID
	}
	return v.GUID != "" && strings.EqualFold(v.GUID, schema.String())
}

func (r *Registry) getVersion(ctx context.Context, subject string, version any) (v subjectVersion, _ error) {
	path := fmt.Sprintf("/subjects/%s/versions/%v", url.PathEscape(subject), version)
	err := r.client.Do(ctx, http.MethodGet, path, nil, &v)
	return v, explain(err)
}

// latestVersion returns errNoSchema if there is no such subject.
func (r *Registry) latestVersion(ctx context.Context, q latestQuestion) (subjectVersion, error) {
	return r.subjects.latest.get(ctx, r, q, func(ctx context.Context) (subjectVersion, error) {
		if q.withDeleted {
			ctx = sr.WithParams(ctx, sr.ShowDeleted)
		}
		return r.getVersion(ctx, q.subject, "latest")
	})
}

// hasSubject is false for a subject whose versions are all soft-deleted.
func (r *Registry) hasSubject(ctx context.Context, subject string) (bool, error) {
	_, err := r.latestVersion(ctx, latestQuestion{subject: subject})
	if !errors.Is(err, errNoSchema) {
		return err == nil, err
	}
	// A registry without contexts may ignore the prefix, and list all of its subjects.
	if contexts, err := r.otherContexts(ctx); len(contexts) == 0 {
		return false, err
	}
	return r.subjects.namesakes.get(ctx, r, subject, func(ctx context.Context) (bool, error) {
		found, err := r.client.Subjects(sr.WithParams(ctx, sr.SubjectPrefix(":*:"+subject)))
		if isRefusal(err) {
			return false, nil
		}
		return slices.ContainsFunc(found, func(other string) bool { return standsFor(other, subject) }), explain(err)
	})
}

// hidesNothing reports whether the login may describe every subject. To any other, the registry
// answers for a hidden id as for an unknown one.
func (r *Registry) hidesNothing(ctx context.Context) bool {
	_, err := r.latestVersion(ctx, latestQuestion{subject: "*"})
	return err == nil || errors.Is(err, errNoSchema)
}

// isVersion counts soft-deleted versions. With byList it asks once for all schemas of the subject,
// which pays off if there are many ids to ask about.
func (r *Registry) isVersion(ctx context.Context, q versionQuestion, byList bool) (bool, error) {
	last, err := r.latestVersion(ctx, latestQuestion{subject: q.subject})
	if errors.Is(err, errNoSchema) {
		last, err = r.latestVersion(ctx, latestQuestion{subject: q.subject, withDeleted: true})
	}
	switch {
	case err != nil && !errors.Is(err, errNoSchema):
		return false, err
	case last.has(q.schema):
		return true, nil
	}
	q.subject = cmp.Or(last.Subject, q.subject) // they differ for an alias
	if byList {
		if found, err := r.isListed(ctx, q); !errors.Is(err, errLongList) {
			return found, err
		}
	}
	found, err := r.subjects.versions.get(ctx, r, q, func(ctx context.Context) (bool, error) {
		return r.askIsVersion(ctx, q)
	})
	if errors.Is(err, errNoUses) {
		return r.isListed(ctx, q)
	}
	return found, err
}

// standsFor reports whether a subject counts as the wanted one.
func standsFor(subject, wanted string) bool {
	if contextOf(wanted) == "" {
		subject = subject[len(contextOf(subject)):]
	}
	return subject == wanted
}

var errNoUses = errors.New("the registry does not list the subjects of a schema")

func (r *Registry) askIsVersion(ctx context.Context, q versionQuestion) (bool, error) {
	var first subjectVersion
	path := "/schemas/ids/" + q.schema.String()
	if q.schema.ID <= 0 {
		path = "/schemas/guids/" + q.schema.String()
	}
	err := explain(r.client.Do(sr.WithParams(ctx, sr.Subject(q.subject)), http.MethodGet, path, nil, &first))
	switch {
	case errors.Is(err, errNoSchema):
		return false, nil
	case err != nil || standsFor(first.Subject, q.subject):
		return err == nil, err
	case q.schema.ID > 0:
		return r.usesID(ctx, q.subject, address{id: int(q.schema.ID), subject: q.subject})
	}
	ids, err := r.client.SchemaIDsByGUID(ctx, q.schema.String())
	if err != nil {
		return false, explainUses(err)
	}
	for _, in := range ids {
		found, err := r.usesID(ctx, q.subject, address{id: in.ID, subject: ":" + in.Context + ":"})
		if found || err != nil {
			return found, err
		}
	}
	return false, nil
}

// usesID takes an id that exists.
func (r *Registry) usesID(ctx context.Context, subject string, at address) (bool, error) {
	uses, err := r.client.SchemaVersionsByID(sr.WithParams(ctx, sr.Subject(at.subject), sr.ShowDeleted), at.id)
	isWanted := func(use sr.SubjectVersion) bool { return standsFor(use.Subject, subject) }
	return slices.ContainsFunc(uses, isWanted), explainUses(err)
}

func explainUses(err error) error {
	if isRefusal(err) {
		return errNoUses
	}
	return explain(err)
}

func (r *Registry) isListed(ctx context.Context, q versionQuestion) (bool, error) {
	versions, err := r.subjects.lists.get(ctx, r, q.subject, func(ctx context.Context) ([]subjectVersion, error) {
		return r.listVersions(ctx, q.subject)
	})
	return slices.ContainsFunc(versions, func(v subjectVersion) bool { return v.has(q.schema) }), err
}

func (r *Registry) listVersions(ctx context.Context, subject string) ([]subjectVersion, error) {
	subjects := []string{subject}
	if contextOf(subject) == "" {
		contexts, err := r.askContexts(ctx)
		if err != nil {
			return nil, err
		}
		for _, prefix := range contexts {
			subjects = append(subjects, prefix+subject)
		}
	}
	ctx = sr.WithParams(ctx, sr.ShowDeleted)
	var all []subjectVersion
	for _, subject := range subjects {
		numbers, err := r.client.SubjectVersions(ctx, subject)
		if err = explain(err); err != nil && !errors.Is(err, errNoSchema) {
			return nil, err
		}
		if len(subjects)+len(all)+len(numbers) > listRequests {
			return nil, errLongList
		}
		for _, number := range numbers {
			v, err := r.getVersion(ctx, subject, number)
			if err != nil && !errors.Is(err, errNoSchema) {
				return nil, err
			}
			all = append(all, subjectVersion{ID: v.ID, GUID: v.GUID})
		}
	}
	return all, nil
}

// otherContexts returns the :.CONTEXT: of each but the default one.
func (r *Registry) otherContexts(ctx context.Context) ([]string, error) {
	return r.subjects.contexts.get(ctx, r, struct{}{}, r.askContexts)
}

func (r *Registry) askContexts(ctx context.Context) (prefixes []string, _ error) {
	var names []string
	err := r.client.Do(ctx, http.MethodGet, "/contexts", nil, &names)
	if err != nil && !isRefusal(err) { // not every registry has contexts
		return nil, explain(err)
	}
	for _, name := range names {
		if name = strings.TrimPrefix(name, "."); name != "" {
			prefixes = append(prefixes, ":."+name+":")
		}
	}
	return prefixes, nil
}
