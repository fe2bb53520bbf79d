package broker

import (
	"errors"
	"path"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// A request waits for its commits only after its last append. While that one hangs, the first
// partition fails its sync, recovers, and gives the lost record's offset to another producer.
func TestTruncatedRecordIsNotAcknowledged(t *testing.T) {
	t.Parallel()
	gate := newSyncGate()
	var duringSecondAppend func()
	files := &vfs.Faulty{FS: vfs.NewMem(), Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpWrite && path.Base(path.Dir(op.Name)) == "t-1" && path.Ext(op.Name) == ".log" {
			duringSecondAppend()
		}
		return gate.before(op)
	}}
	b := newDataBrokerOn(t, files, testTopics{"t": 2})
	put(t, b, "t", 0, "before")
	first := b.Store.Get("t", 0)
	duringSecondAppend = sync.OnceFunc(func() {
		testutil.Eventually(t, func() error {
			if first.OpenCount() == 1 && first.Err() == nil {
				return errors.New("the sync has not failed yet")
			}
			return nil
		})
		gate.set(false, nil)
		testutil.Eventually(t, first.Err)
		if offset := put(t, b, "t", 0, "other"); offset != 1 {
			t.Errorf("the other record has offset %d, want that of the lost one", offset)
		}
	})

	gate.set(false, unix.EIO)
	request := produceOne(t, b, 9, -1, "t", 0, testBatch("lost"))
	second := produceOne(t, b, 9, -1, "t", 1, testBatch("kept")).Topics[0].Partitions[0]
	request.Topics[0].Partitions = append(request.Topics[0].Partitions, second)
	response := receive[*kmsg.ProduceResponse](t, request, send(t, b, testConnection(), request))
	got := response.Topics[0].Partitions
	if got[0].ErrorCode != kerr.KafkaStorageError.Code || got[1].ErrorCode != 0 {
		t.Errorf("error codes %d and %d, want KAFKA_STORAGE_ERROR and none", got[0].ErrorCode, got[1].ErrorCode)
	}
	if first.OpenCount() == 1 {
		t.Error("the partition was not recovered during the request")
	}
}
