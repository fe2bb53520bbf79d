package serde

import (
	"cmp"
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/registry/framing"
)

// latest is the registry's number for a subject's last version.
const latest = -1

// address names a schema by one of its id, its GUID and a version of a subject.
type address struct {
	id      int
	guid    string
	version int
	// subject also goes with an id. Each context of a registry counts its own ids, and the registry
	// picks the context by the subject.
	subject string
	// asChecker asks for the schema's checker instead of its codec. Only a topic with a subject needs one.
	asChecker bool
}

func addressOf(schema framing.SchemaID, subject string) address {
	if schema.ID > 0 {
		return address{id: int(schema.ID), subject: subject}
	}
	return address{guid: schema.GUID.String(), subject: subject}
}

func (a address) String() string { return cmp.Or(a.guid, strconv.Itoa(a.id)) }

// parseAddress reads an id, a subject or SUBJECT:VERSION, each after an optional :.CONTEXT:.
func parseAddress(name string) address {
	prefix := contextOf(name)
	if id, err := strconv.ParseInt(name[len(prefix):], 10, 32); err == nil && id > 0 {
		return address{id: int(id), subject: prefix}
	}
	if at := strings.LastIndexByte(name, ':'); at > len(prefix) {
		if n, err := strconv.Atoi(name[at+1:]); err == nil && n > 0 {
			return address{subject: name[:at], version: n}
		}
		name = strings.TrimSuffix(name, ":latest")
	}
	return address{subject: name, version: latest}
}

// contextOf returns the :.CONTEXT: that a subject begins with, or "".
func contextOf(subject string) string {
	rest, qualified := strings.CutPrefix(subject, ":.")
	name, _, closed := strings.Cut(rest, ":")
	if !qualified || !closed {
		return ""
	}
	return ":." + name + ":"
}

// get downloads one schema. The subject of the result tells its context.
func (a address) get(ctx context.Context, client *sr.Client) (found sr.SubjectSchema, err error) {
	switch {
	case a.guid != "":
		found, err = a.getByGUID(ctx, client)
	case a.id != 0:
		found, err = a.getByID(ctx, client)
	default:
		found, err = client.SchemaByVersion(ctx, a.subject, a.version)
	}
	if contextOf(found.Subject) == "" {
		found.Subject = a.subject
	}
	return found, explain(err)
}

func (a address) getByID(ctx context.Context, client *sr.Client) (found sr.SubjectSchema, err error) {
	path := "/schemas/ids/" + strconv.Itoa(a.id)
	err = client.Do(sr.WithParams(ctx, sr.Subject(a.subject)), http.MethodGet, path, nil, &found)
	// The topic's subject is a guess, and a registry may refuse an id that is not registered there.
	if isRefusal(err) && a.subject != "" && contextOf(a.subject) == "" {
		err = client.Do(ctx, http.MethodGet, path, nil, &found)
	}
	found.ID = a.id
	return found, err
}

func (a address) getByGUID(ctx context.Context, client *sr.Client) (sr.SubjectSchema, error) {
	found, err := client.SchemaByGUID(ctx, a.guid)
	if err != nil || found.ID != 0 && found.Subject != "" {
		return found, err
	}
	ids, err := client.SchemaIDsByGUID(ctx, a.guid)
	if isRefusal(err) {
		return found, nil // the schema can be used without its id
	}
	for i, in := range ids {
		if i == 0 || in.Context == "." {
			found.ID = in.ID
			found.Subject = ":" + in.Context + ":"
		}
	}
	return found, err
}

// isRefusal is true if the registry works and accepts the login, but not this request.
func isRefusal(err error) bool {
	refused, ok := errors.AsType[*sr.ResponseError](err)
	if !ok {
		return false
	}
	switch refused.StatusCode {
	case http.StatusBadRequest, http.StatusForbidden, http.StatusNotFound, http.StatusUnprocessableEntity:
		return true
	}
	return false
}

// ReferencedSubject puts a reference's subject into the context of the subject that refers, unless
// it names a context itself.
func ReferencedSubject(from, to string) string {
	if contextOf(to) == "" {
		return contextOf(from) + to
	}
	return to
}

// getReference looks in the context of the subject that refers, and among soft-deleted versions too.
func getReference(ctx context.Context, client *sr.Client, from string, to sr.SchemaReference) (sr.SubjectSchema, error) {
	at := address{subject: ReferencedSubject(from, to.Subject), version: to.Version}
	if at.version == latest { // a live version goes before a later one that is deleted
		if found, err := at.get(ctx, client); !errors.Is(err, errNoSchema) {
			return found, err
		}
	}
	return at.get(sr.WithParams(ctx, sr.ShowDeleted), client)
}
