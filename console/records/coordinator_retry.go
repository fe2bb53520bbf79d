package records

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/clock"
)

// IsCoordinatorError reports whether err has one of the codes for which clients find the coordinator again.
func IsCoordinatorError(err error) bool {
	return errors.Is(err, kerr.NotCoordinator) ||
		errors.Is(err, kerr.CoordinatorNotAvailable) ||
		errors.Is(err, kerr.CoordinatorLoadInProgress)
}

// RetryCoordinator repeats a request while its coordinator moves to another broker or loads. It
// calls attempt until IsCoordinatorError is false, the timeout has passed or ctx has ended, and
// returns the last result. Each attempt must find the coordinator again, and bound its own time.
func RetryCoordinator[T any](ctx context.Context, timeout time.Duration, attempt func() (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	backoff := clock.Backoff{First: 20 * time.Millisecond, Max: 500 * time.Millisecond}
	for {
		result, err := attempt()
		if !IsCoordinatorError(err) || !clock.Sleep(ctx, backoff.Next()) {
			return result, err
		}
	}
}
