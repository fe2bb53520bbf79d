package records

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/clock"
)

// MERGED coordretry repeats a request of the console or the command line while its coordinator
// moves to another broker or loads.

// IsCoordinatorError reports whether err has one of the codes for which clients find the coordinator again.
func IsCoordinatorError(err error) bool {
	return errors.Is(err, kerr.NotCoordinator) ||
		errors.Is(err, kerr.CoordinatorNotAvailable) ||
		errors.Is(err, kerr.CoordinatorLoadInProgress)
}

// RetryCoordinator calls attempt until its error is not Retriable, the timeout has passed or ctx has ended, and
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
