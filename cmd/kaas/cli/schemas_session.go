package cli

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"kaas/internal/limits"
	"kaas/registry/serde"
)

// Codes of a registry's errors.
const (
	codeNoSubject         = 40401
	codeNoVersion         = 40402
	codeSubjectDeleted    = 40404
	codeSubjectNotDeleted = 40405
	codeVersionDeleted    = 40406
	codeVersionNotDeleted = 40407
	codeNoLeader          = 50004
)

// SchemaSession is a connection to a schema registry.
type SchemaSession struct {
	session *Session
	client  *sr.Client
}

// RunSchemas is RunAdmin for a command of the schema registry. With schema.registry.url it needs no broker.
func RunSchemas(ctx context.Context, o Options, command func(context.Context, *SchemaSession) error) error {
	s, err := connectToRegistry(ctx, o)
	if err != nil {
		return OneLine(err)
	}
	ctx, cancel := context.WithTimeout(ctx, o.Timeout)
	defer cancel()
	return OneLine(s.session.namingCluster(s.address(), command(ctx, s)))
}

func connectToRegistry(ctx context.Context, o Options) (*SchemaSession, error) {
	s, err := configure(o)
	if err != nil {
		return nil, err
	}
	if s.foreignRegistry != nil {
		return nil, s.foreignRegistry
	}
	connection := s.registryConnection()
	connection.ResponseBytes = limits.ClientRegistryResponseBytes
	client, warnings, err := connection.Client()
	s.warn(warnings)
	if client != nil || err != nil {
		return &SchemaSession{s, client}, err
	}
	if s.namesRegistry() {
		// An unset shell variable must not send the command to another registry.
		return nil, errors.New("schema.registry.url is empty; give it a value or leave it out")
	}
	if err := s.dial(ctx); err != nil {
		return nil, fmt.Errorf("%w; with -X schema.registry.url=URL, no broker is needed", err)
	}
	defer s.client.Close()
	found, err := s.findBuiltIn(ctx)
	if err != nil {
		return nil, fmt.Errorf("no registry is known: %w; -X schema.registry.url=URL names one", err)
	}
	client, err = s.builtInClient(connection, found)
	return &SchemaSession{s, client}, err
}

// address is the first URL of the registry. It has no password.
func (s *SchemaSession) address() string { return s.client.OptValue(sr.URLs).([]string)[0] }

// ConfirmSchemaDeletion is ConfirmDeletion for something in a registry.
func ConfirmSchemaDeletion(ctx context.Context, o Options, what string) error {
	if !isTerminal(o.In) {
		return nil
	}
	o.NamesCluster = false // the question does
	return RunSchemas(ctx, o, func(_ context.Context, s *SchemaSession) error {
		return Confirm(o.In, o.Err, fmt.Sprintf("Delete %s on %s?", what, s.address()))
	})
}

// SubjectPath returns the path of a subject below a route such as /subjects or /config.
func SubjectPath(route, subject string) string {
	if subject == "." || subject == ".." { // these would name another route
		return route + "/" + strings.Repeat("%2E", len(subject))
	}
	return route + "/" + url.PathEscape(subject)
}

// Get reads a route of the REST API into a value.
func (s *SchemaSession) Get(ctx context.Context, path string, into any, parameters ...sr.Param) error {
	return s.repeatable(sr.WithParams(ctx, parameters...), http.MethodGet, path, nil, into)
}

// repeatable sends a request that may be sent twice, and waits for a registry that has no leader.
func (s *SchemaSession) repeatable(ctx context.Context, method, path string, body, into any) error {
	var leaderless error
	for {
		err := s.client.Do(ctx, method, path, body, into)
		if leaderless != nil && err != nil && ctx.Err() != nil {
			return s.explain(leaderless)
		}
		if registryCode(err) != codeNoLeader || !pause(ctx) {
			return s.explain(err)
		}
		leaderless = err
	}
}

// IsMissingSubject reports whether a registry has answered that it has no such subject.
func IsMissingSubject(err error) bool { return registryCode(err) == codeNoSubject }

// registryCode returns the error_code of a registry's refusal, or 0 for any other error.
func registryCode(err error) int {
	if refused, ok := errors.AsType[*sr.ResponseError](err); ok {
		return refused.ErrorCode
	}
	return 0
}

// registryRefusal has the words for a response.
type registryRefusal struct {
	text     string
	response *sr.ResponseError
}

func (r registryRefusal) Error() string { return r.text }
func (r registryRefusal) Unwrap() error { return r.response }

// explain quotes only a registry's own message. Any other body may be a proxy's page, or repeat the login.
func (s *SchemaSession) explain(err error) error {
	refused, answered := errors.AsType[*sr.ResponseError](err)
	switch {
	case err == nil:
		return nil
	case !answered && errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("no answer from %s within %v; check the registry, or raise --timeout", s.address(), s.session.Timeout)
	case !answered && serde.Cause(err) != err:
		return serde.Cause(err)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%w; set schema.registry.ssl.truststore.location", err)
	case !answered:
		return fmt.Errorf("%w; check schema.registry.url", err)
	}
	text := fmt.Sprintf("%.4000s (%d)", strings.TrimRight(refused.Message, ". "), refused.ErrorCode)
	switch code := refused.ErrorCode; {
	case refused.StatusCode == http.StatusUnauthorized:
		text = "the registry refuses the login with status 401; " + serde.LoginAdvice
	case code == 0, code == http.StatusNotFound:
		text = fmt.Sprintf("%s answers with status %d; check schema.registry.url", s.address(), refused.StatusCode)
	case refused.StatusCode == http.StatusForbidden:
		text += "; log in as another user, or have an ACL added"
	case code == codeNoSubject:
		text += "; see kaas schemas list --deleted"
	case code == codeNoVersion:
		text += "; kaas schemas list SUBJECT shows the versions"
	case code == codeSubjectNotDeleted, code == codeVersionNotDeleted:
		text = fmt.Sprintf("it is not soft-deleted (%d); delete it without --permanent first", code)
	case code == codeSubjectDeleted, code == codeVersionDeleted:
		text = fmt.Sprintf("it is soft-deleted already (%d); --permanent removes it", code)
	}
	return registryRefusal{text, refused}
}

// about names the item of an error, and returns nil for none.
func about(item string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", item, err)
}
