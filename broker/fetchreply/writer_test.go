package fetchreply

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"syscall"
	"testing"
	"time"

	"kaas/codec"
	"kaas/codec/batch"
	"kaas/internal/budget"
	"kaas/internal/bufpool"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/netio"
)

// unreadSink keeps its buffers, as the connection of a client that does not read.
type unreadSink struct {
	codec.Sink
	t     *testing.T
	reply []byte
	held  []*bufpool.Buf
}

func (s *unreadSink) Bytes(b *bufpool.Buf) {
	s.reply = append(s.reply, b.B...)
	s.held = append(s.held, b)
}

func (s *unreadSink) File(r netio.FileRange) {
	b := make([]byte, r.Len)
	if r.Mem != nil {
		copy(b, r.Mem)
	} else if _, err := syscall.Pread(r.FD, b, r.Offset); err != nil {
		s.t.Fatal(err)
	}
	s.reply = append(s.reply, b...)
	if r.Pin != nil {
		r.Pin.Release()
	}
}

// newBufferingLog returns a log in memory whose journal is ready, and the memory of its tail.
func newBufferingLog(t *testing.T) (*logstore.Partition, *budget.Share) {
	files, tails := vfs.NewMem(), budget.NewShare("tails", 1<<20)
	store, err := logstore.Open(t.Context(), logstore.Options{
		FS: files, InMemory: true, Dirs: []string{t.TempDir()}, BrokerID: 1,
		Logger: slog.New(slog.DiscardHandler), JournalBytes: 1 << 20, Memory: &budget.Budget{Tails: tails},
	})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, errors.Join(store.Close(context.Background()), files.Close())) })
	log, err := store.Ensure("t", [16]byte{1}, 0, logstore.DefaultConfig())
	testutil.Must(t, err)
	testutil.Await(t, "appends are buffered", func() bool {
		appendValue(t, log, "x", true)
		return tails.UsedBytes() > 0
	})
	return log, tails
}

// appendValue appends one record. Only one that awaits its commit may stay in the tail.
func appendValue(t *testing.T, log *logstore.Partition, value string, awaitsCommit bool) (batchBytes int) {
	t.Helper()
	var builder batch.Builder
	builder.Append(time.Now().UnixMilli(), nil, []byte(value))
	records, err := builder.Build(nil)
	testutil.Must(t, err)
	result, err := log.AppendRecords(records, logstore.AppendOptions{
		LeaderEpoch: log.LeaderEpoch(), AwaitsCommit: awaitsCommit,
	})
	testutil.Must(t, err)
	if awaitsCommit {
		committed := make(chan error, 1)
		log.WhenCommitted(result.Waiter(func(err error) { committed <- err }))
		testutil.Must(t, <-committed)
	}
	return len(records)
}

// readBuffered returns a slice of about fileBytes in the file, and one batch in memory.
func readBuffered(t *testing.T, log *logstore.Partition, fileBytes int) (slice logstore.Slice) {
	// The tail's timer may come between the append and the read.
	testutil.Await(t, "a read ends in memory", func() bool {
		slice.Release()
		offset := log.LogEndOffset()
		if fileBytes > 0 {
			appendValue(t, log, strings.Repeat("f", fileBytes), false)
		}
		batchBytes := appendValue(t, log, strings.Repeat("m", 10_000), true)
		var err error
		slice, err = log.Reader().Read(logstore.ReadRequest{
			Offset:      offset,
			MaxBytes:    1 << 20,
			MinOneBatch: true,
			Isolation:   logstore.ReadUncommitted,
		})
		testutil.Must(t, err)
		return len(slice.Buffered()) == batchBytes
	})
	return slice
}

func TestResponsesCopyBufferedRecordsIfTheyHaveMemory(t *testing.T) {
	t.Parallel()
	for _, copies := range []bool{true, false} {
		for _, fileBytes := range []int{0, 100, 2 * SmallRecordsBytes} { // a large commit would write the tail
			t.Run(fmt.Sprint(copies, fileBytes), func(t *testing.T) {
				t.Parallel()
				log, tails := newBufferingLog(t)
				slice := readBuffered(t, log, fileBytes)
				want := make([]byte, slice.Len)
				testutil.Must(t, slice.CopyTo(want))
				sink := &unreadSink{t: t}
				buf := bufpool.Get(64 << 10)
				defer buf.Release()
				w := Writer{sink: sink, buf: buf, B: buf.B[:0], copiesSmall: copies}
				w.Records(&slice, nil)
				w.flush()
				if !bytes.Equal(sink.reply[4:], want) || w.sentBytes != len(sink.reply) {
					t.Errorf("the response has %d bytes and counts %d, want %d",
						len(sink.reply), w.sentBytes, 4+len(want))
				}
				for _, held := range sink.held {
					if copies {
						t.Cleanup(held.Release)
					} else {
						held.Release()
					}
				}
				appendValue(t, log, "this frees the tail", false)
				testutil.Await(t, "no tail is pinned", func() bool { return tails.UsedBytes() == 0 })
			})
		}
	}
}
