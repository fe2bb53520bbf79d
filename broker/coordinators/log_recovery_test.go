package coordinators

import (
	"errors"
	"path"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
)

func TestShardLearnsOfARecoveryBeforeItsWait(t *testing.T) {
	t.Parallel()
	var failNextSync atomic.Bool
	store, log := offsetsPartition(t, &vfs.Faulty{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpDatasync && path.Ext(op.Name) == ".log" && failNextSync.Swap(false) {
			return unix.EIO
		}
		return nil
	}})
	defer func() { testutil.Must(t, store.Close(t.Context())) }()

	failNextSync.Store(true)
	end, err := log.Append(batch.EndTxnMarker(nil, 7, 0, true, 0, 1))
	testutil.Must(t, err)
	testutil.Eventually(t, func() error {
		if store.All()[0].OpenCount() == 1 {
			return errors.New("not recovered yet")
		}
		return nil
	})
	done := make(chan error, 1)
	log.WhenCommitted(end, func(err error) { done <- err })
	select {
	case err := <-done:
		if !errors.Is(err, logstore.ErrStorage) {
			t.Errorf("got %v, want ErrStorage", err)
		}
	default:
		t.Error("the shard waits for a truncated record")
	}
}
