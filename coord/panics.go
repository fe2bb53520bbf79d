package coord

import (
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"reflect"
	"time"

	"kaas/internal/contain"
)

const (
	// panicReloadMax is the longest wait for a reload after a request has panicked.
	panicReloadMax = time.Second
	// suspensionMax is below coordReloadMaxMs, so that the next panic does not reset the backoff.
	suspensionMax = 20 * time.Second
)

var errSuspended = fmt.Errorf("%w: the same request has just panicked", ErrLogFailed)

// failure is the error for those who wait. To them a panic means the same as a failed log.
func failure(err error) error {
	if errors.Is(err, contain.ErrPanic) {
		return fmt.Errorf("%w: %w", ErrLogFailed, err)
	}
	return err
}

// requestKind identifies the retries of a request: they have its key and run the same code.
type requestKind struct {
	key  string
	code uintptr
}

func (e *Event[M]) kind() requestKind {
	return requestKind{e.Key, reflect.ValueOf(e.Run).Pointer()}
}

// suspendCulprit moves most of the backoff from the shard to the request that has panicked, if one
// has. Its retries would otherwise keep all other keys of the shard unavailable. It returns how
// long the shard waits.
func (s *shard[M]) suspendCulprit(backoff time.Duration) time.Duration {
	if s.request.Run == nil {
		return backoff
	}
	if s.suspended == nil {
		s.suspended = map[requestKind]int64{}
	}
	s.suspended[s.request.kind()] = s.runtime.nowMs() + min(2*backoff, suspensionMax).Milliseconds()
	s.request = Event[M]{}
	return min(backoff, panicReloadMax)
}

func (s *shard[M]) isSuspended(e *Event[M], nowMs int64) bool {
	if len(s.suspended) == 0 {
		return false
	}
	maps.DeleteFunc(s.suspended, func(_ requestKind, untilMs int64) bool { return untilMs <= nowMs })
	_, found := s.suspended[e.kind()]
	return found
}

// notify passes the end of a shard to one who waits. A panic there is logged and counted, and must
// not keep the others waiting.
func notify(logger *slog.Logger, waiter func(error), err error) {
	_ = contain.Coordinator.Run(logger, func() error {
		waiter(err)
		return nil
	})
}
