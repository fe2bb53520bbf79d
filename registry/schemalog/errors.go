package schemalog

import (
	"errors"
	"fmt"

	"kaas/registry"
)

// failure is one of the errors of registry.Log, with its cause and remedy.
type failure struct {
	kind   error
	detail string
	// repeat says that nothing has happened, and that the next attempt may well succeed.
	repeat bool
}

func (f *failure) Error() string { return f.kind.Error() + ": " + f.detail }
func (f *failure) Unwrap() error { return f.kind }

func failed(kind error, format string, values ...any) *failure {
	return &failure{kind: kind, detail: fmt.Sprintf(format, values...)}
}

// notYet is for a request that has found no leader, and has had no effect.
func notYet(format string, values ...any) *failure {
	return &failure{kind: registry.ErrNoLeader, detail: fmt.Sprintf(format, values...), repeat: true}
}

var (
	errLoading  = &failure{registry.ErrNoLeader, "it is being loaded; try again", true}
	errCreating = &failure{registry.ErrNoLeader, "it is being created; try again", true}
	errMoving   = &failure{registry.ErrNoLeader, "it is moving to another broker, or is offline; try again", true}
	errSlow     = &failure{registry.ErrNoLeader, "it is being loaded, or its leader does not answer; try again", true}
	errStopped  = &failure{registry.ErrNoLeader, "this broker is stopping; try another one", false}
)

func mayRepeat(err error) bool {
	f, ok := errors.AsType[*failure](err)
	return ok && f.repeat
}

// withCause adds the error of the caller's context, which may be nil.
func withCause(err, cause error) error {
	if cause == nil {
		return err
	}
	return fmt.Errorf("%w: %w", err, cause)
}
