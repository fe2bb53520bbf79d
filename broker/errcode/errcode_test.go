package errcode

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/codec/batch"
	"kaas/coord"
	"kaas/logstore"
	"kaas/meta"
)

// Clients see these numbers, so they are written out. -1 is UNKNOWN_SERVER_ERROR.
func TestWireCodes(t *testing.T) {
	t.Parallel()
	pinned := map[error]bool{}
	for _, c := range []struct {
		err                  error
		data, admin, markers int16
	}{
		{logstore.ErrCorruptMessage, 2, -1, -1},
		{logstore.ErrMessageTooLarge, 10, -1, -1},
		{logstore.ErrBatchTooLarge, 18, -1, -1},
		{logstore.ErrInvalidTimestamp, 32, -1, -1},
		{logstore.ErrInvalidRecord, 87, -1, -1},
		{batch.ErrRecordTooLarge, 87, -1, -1},
		{logstore.ErrUnsupportedMagic, 43, -1, -1},
		{logstore.ErrUnsupportedCompression, 76, -1, -1},
		{logstore.ErrOutOfOrderSequence, 45, -1, -1},
		{logstore.ErrInvalidProducerEpoch, 47, -1, 47},
		{logstore.ErrUnknownProducer, 59, -1, -1},
		{logstore.ErrInvalidTxnState, 48, -1, -1},
		{logstore.ErrUnverified, 48, -1, -1},
		{logstore.ErrCoordinatorFenced, 52, -1, 52},
		{logstore.ErrOffsetOutOfRange, 1, 1, -1},
		{logstore.ErrLogDirNotFound, -1, 57, -1},
		{logstore.ErrUnknownPartition, -1, 3, -1},
		{logstore.ErrNoProducerMemory, 19, -1, -1},
		{logstore.ErrMirrored, 19, 44, 44},
		{logstore.ErrFenced, 6, 6, 6},
		{logstore.ErrStalled, 6, 6, 6},
		{logstore.ErrClosed, 6, 6, 6},
		{logstore.ErrStorage, 56, 56, 56},
		{logstore.ErrFencedLeaderEpoch, 6, -1, -1},
		{coord.ErrNotCoordinator, -1, -1, 6},
		{coord.ErrLoading, -1, -1, 6},
		{coord.ErrOverloaded, -1, -1, 6},
		{coord.ErrStalled, -1, -1, 6},
		{coord.ErrLogFailed, -1, -1, 6},
		{meta.ErrForbidden, 31, 31, -1},
		{meta.ErrDevMode, 31, 31, -1},
		{meta.ErrAlreadyExists, 36, 36, -1},
		{meta.ErrNotFound, 3, 3, -1},
		{meta.ErrInvalid, -1, 42, -1},
		{meta.ErrConflict, -1, -1, -1},
		{meta.ErrUnavailable, -1, -1, -1},
		{context.DeadlineExceeded, 7, 7, -1},
		{context.Canceled, 7, 7, -1},
		{kerr.UnknownTopicOrPartition, 3, -1, 3},
		{errors.New("anything else"), -1, -1, -1},

		// With several causes, the order of the table decides.
		{errors.Join(logstore.ErrStorage, logstore.ErrStalled), 6, 6, 6},
		{errors.Join(logstore.ErrStorage, coord.ErrLogFailed), 56, 56, 6},
		{errors.Join(coord.ErrLogFailed, logstore.ErrInvalidProducerEpoch), 47, -1, 47},
		{errors.Join(logstore.ErrInvalidRecord, logstore.ErrInvalidTimestamp), 32, -1, -1},
		{errors.Join(context.Canceled, logstore.ErrStorage), 56, 56, 56},
	} {
		pinned[c.err] = true
		want := [...]int16{c.data, c.admin, c.markers}
		for _, err := range []error{c.err, fmt.Errorf("topic a: %w", c.err)} {
			if got := [...]int16{Data.Code(err), Admin.Code(err), Markers.Code(err)}; got != want {
				t.Errorf("%q: data, admin and markers get %v, want %v", err, got, want)
			}
		}
	}
	for _, row := range table {
		if !pinned[row.cause] {
			t.Errorf("%q is in the table but not in this test", row.cause)
		}
	}
}

func TestNilIsNoError(t *testing.T) {
	t.Parallel()
	for _, scope := range []Scope{Data, Admin, Markers} {
		if scope.Of(nil) != nil || scope.Code(nil) != 0 {
			t.Errorf("scope %d: nil maps to %v", scope, scope.Of(nil))
		}
	}
}
