package lag

import (
	"bytes"
	"context"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/meta"
	"kaas/obs"
)

// A peer gets an error, or a backlog for each position.
func FuzzPeerRequest(f *testing.F) {
	f.Add(encodePositions([]Position{{}, {Offset: 1}, {Partition: 1, Offset: -1}}))
	logs := map[int32]*logstore.Partition{0: oneRecordInMemory(f)}
	find := func(_ meta.UUID, partition int32) *logstore.Partition { return logs[partition] }
	f.Fuzz(func(t *testing.T, request []byte) {
		response, err := testutil.AskHandler(t, NewReader(find, time.Now, obs.Discard()).serve, request)
		if err != nil {
			return
		}
		positions, err := decodePositions(request)
		if err != nil || !bytes.HasPrefix(request, encodePositions(positions)) {
			t.Fatalf("it is read as %v: %v", positions, err)
		}
		_, err = decodeBacklogs(response, len(positions))
		testutil.Must(t, err)
	})
}

func oneRecordInMemory(f *testing.F) *logstore.Partition {
	store, err := logstore.Open(f.Context(), logstore.Options{Dirs: []string{testutil.MemoryDir(f)}})
	testutil.Must(f, err)
	f.Cleanup(func() { testutil.Must(f, store.Close(context.Background())) })
	log, err := store.Ensure("t", meta.UUID{1}, 0, logstore.DefaultConfig())
	testutil.Must(f, err)
	_, err = log.AppendRecords(testutil.SampleBatch(), logstore.AppendOptions{})
	testutil.Must(f, err)
	testutil.Await(f, "the commit", func() bool { return log.HighWatermark() == 1 })
	return log
}
