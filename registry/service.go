// Package registry has the operations of the schema registry, for the REST API, the console and
// KafkaSchema manifests. It parses and checks on the broker that gets the request, and sends
// the change to the leader of _schemas.
package registry

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"kaas/auth"
	"kaas/internal/budget"
	"kaas/registry/state"
)

// Errors of a Log. They are wrapped with the cause and the remedy.
var (
	ErrNoLeader = errors.New("the topic _schemas has no leader at the moment")
	ErrStorage  = errors.New("the topic _schemas cannot be used")
	ErrReadOnly = errors.New("the schema registry is read-only")
	ErrTooLarge = errors.New("the change does not fit into one batch of _schemas")
)

// Log is the topic _schemas as one broker sees it.
type Log interface {
	// Image has committed records only, and may be behind. It takes no lock, and is never nil.
	Image() *state.Image
	// CatchUp returns an image with all that was committed before the call.
	CatchUp(ctx context.Context) (*state.Image, error)
	// Submit has the leader run state.Decide. It returns the result when the records are
	// committed and Image has them. After an error they may or may not be in the log.
	Submit(ctx context.Context, change []byte) (result []byte, err error)
}

// Caller is who makes a request.
type Caller struct {
	Principal string
	Host      string
	// Trusted skips the ACLs.
	Trusted bool
}

// Change is an entry for the audit log.
type Change struct {
	Caller Caller
	// Action is a fixed name, such as RegisterSchema.
	Action  string
	Subject string
	Version int32
	ID      int32
	// Detail has the new level or mode. It never has a schema's text.
	Detail string
	Err    error
}

// Options configure a Service. Log and Logger are required.
type Options struct {
	Log    Log
	Logger *slog.Logger
	// Authorizer is nil without ACLs.
	Authorizer auth.Authorizer
	// Audit is told of each attempt to change something. Registering a schema that the subject
	// has is none.
	Audit func(Change)
	// Memory counts the image, the cache of parsed schemas and requests in progress.
	Memory *budget.Share
	// OwnerOf returns the KafkaSchema that has this subject.
	OwnerOf func(subject string) Owner
}

// Service is safe for concurrent use. Its methods return errors of the type *Error. What they
// return of an image is immutable, and shared with other callers.
type Service struct {
	options    Options
	memory     *memory
	cache      *parsedCache
	checkers   *checkers
	lanes      []lane
	turns      *turns
	renderings *renderings
}

// New starts no goroutine.
func New(o Options) *Service {
	memory := newMemory(o.Memory)
	return &Service{
		options:    o,
		memory:     memory,
		cache:      newParsedCache(o.Memory, memory.cacheBytes),
		checkers:   &checkers{share: o.Memory, limitBytes: memory.cacheBytes},
		lanes:      newLanes(o.Memory),
		turns:      &turns{bySubject: map[string]*turn{}},
		renderings: &renderings{byKey: map[renderingKey]*rendering{}},
	}
}

// Error is a refusal, with the error_code of the REST API. From 50000 on, a retry may succeed.
type Error struct {
	Code    int
	Message string
	cause   error
}

func (e *Error) Error() string { return e.Message }
func (e *Error) Unwrap() error { return e.cause }

func refuse(code int, format string, arguments ...any) error {
	return &Error{Code: code, Message: fmt.Sprintf(format, arguments...)}
}

// refused returns nil for nil.
func refused(r *state.Refusal) error {
	if r == nil {
		return nil
	}
	return &Error{Code: r.Code, Message: r.Message}
}

// unavailable gives a code to the error of a Log or of a context.
func unavailable(err error) error {
	code, message := state.CodeForwarding, err.Error()
	switch {
	case errors.Is(err, ErrNoLeader):
		code = state.CodeNoLeader
	case errors.Is(err, ErrReadOnly):
		code = state.CodeNotPermitted
	case errors.Is(err, ErrTooLarge):
		code = state.CodeTooLarge
	case errors.Is(err, ErrStorage):
		code = state.CodeStorage
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		code, message = state.CodeTimeout, "The schema registry did not finish in time. Try again. Cause: "+message
	}
	return &Error{Code: code, Message: message, cause: err}
}
