package broker

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/base/budget"
	"kaas/internal/base/bufpool"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
)

// newBufferingBroker has a topic t of two partitions, and a journal that is ready.
func newBufferingBroker(t *testing.T, tailBytes int64) (*Broker, *budget.Share) {
	tails := budget.NewShare("tails", tailBytes)
	o := logstore.Options{JournalBytes: 1 << 20, Memory: &budget.Budget{Tails: tails}}
	b := newDataBrokerWith(t, o, testTopics{"t": 2, "warm": 1})
	testutil.Await(t, "appends are buffered", func() bool {
		put(t, b, "warm", 0, "x")
		return tails.UsedBytes() > 0
	})
	return b, tails
}

// Rolls and a small share make requests leave the loop, also between their two partitions.
func TestProduceKeepsItsOrderAcrossRoutes(t *testing.T) {
	t.Parallel()
	b, tails := newBufferingBroker(t, 8<<10)
	for partition := range int32(2) {
		log := b.Store.Get("t", partition)
		c := log.Config()
		c.SegmentBytes, c.LogAppendTime = 100<<10, partition == 1
		log.SetConfig(c)
	}
	c := testConnection()
	for first := 0; first < 300; first += clientWindow {
		var requests []*kmsg.ProduceRequest
		var sinks []*replySink
		for i := first; i < first+clientWindow; i++ {
			value := strings.Repeat("v", []int{10, 1000, 10, 10_000, 10, 3000, 40_000}[i%7])
			records := buildBatch(batch.Builder{HasProducer: true, ProducerID: 1, BaseSequence: int32(i)}, value)
			request := produceOne(t, b, 9, []int16{-1, -1, -1, 1}[i%4], "t", 0, records)
			second := produceOne(t, b, 9, -1, "t", 1, records).Topics[0].Partitions[0]
			request.Topics[0].Partitions = append(request.Topics[0].Partitions, second)
			requests, sinks = append(requests, request), append(sinks, send(t, b, c, request))
		}
		for i, request := range requests {
			for _, p := range receive[*kmsg.ProduceResponse](t, request, sinks[i]).Topics[0].Partitions {
				if p.ErrorCode != 0 || p.BaseOffset != int64(first+i) {
					t.Fatalf("request %d: %+v", first+i, p)
				}
			}
		}
	}
	if tails.Usage().Waits == 0 {
		t.Error("the share was never full")
	}
}

// unreadSink keeps its buffers, as the connection of a client that does not read.
type unreadSink struct {
	*replySink
	held []*bufpool.Buf
}

func (s *unreadSink) Bytes(b *bufpool.Buf) {
	b.Retain()
	s.held = append(s.held, b)
	s.replySink.Bytes(b)
}

func TestResponsesCopyBufferedRecordsIfTheyHaveMemory(t *testing.T) {
	t.Parallel()
	for _, copies := range []bool{true, false} {
		for _, fileBytes := range []int{0, 100, 2 * fetchCopyBytes} { // a large commit would write the tail
			t.Run(fmt.Sprint(copies, fileBytes), func(t *testing.T) {
				t.Parallel()
				b, tails := newBufferingBroker(t, 1<<20)
				slice := readBuffered(t, b, fileBytes)
				want := make([]byte, slice.Len)
				if err := slice.CopyTo(want); err != nil {
					t.Fatal(err)
				}
				sink := &unreadSink{replySink: newReplySink()}
				buf := bufpool.Get(64 << 10)
				defer buf.Release()
				r := fetchReply{sink: sink, buf: buf, b: buf.B[:0], copiesSmall: copies}
				r.records(&slice, nil)
				r.flush()
				if !bytes.Equal(sink.reply[4:], want) || r.bytes != len(sink.reply) {
					t.Errorf("the response has %d bytes and counts %d, want %d", len(sink.reply), r.bytes, 4+len(want))
				}
				for _, held := range sink.held {
					if copies {
						t.Cleanup(held.Release)
					} else {
						held.Release()
					}
				}
				for _, topic := range []string{"t", "warm"} {
					putWithoutCommit(t, b, topic, "this frees the tail")
				}
				testutil.Await(t, "no tail is pinned", func() bool { return tails.UsedBytes() == 0 })
			})
		}
	}
}

func putWithoutCommit(t *testing.T, b *Broker, topic, value string) {
	t.Helper()
	log := b.Store.Get(topic, 0)
	if _, err := log.Append(testBatch(value), logstore.AppendOptions{LeaderEpoch: log.LeaderEpoch()}); err != nil {
		t.Fatal(err)
	}
}

// readBuffered returns a slice of about fileBytes in the file, and one batch in memory.
func readBuffered(t *testing.T, b *Broker, fileBytes int) (slice logstore.Slice) {
	log, value := b.Store.Get("t", 0), strings.Repeat("m", 10_000)
	// The tail's timer may come between the append and the read.
	testutil.Await(t, "a read ends in memory", func() bool {
		slice.Release()
		offset := log.LogEndOffset()
		if fileBytes > 0 {
			putWithoutCommit(t, b, "t", strings.Repeat("f", fileBytes))
		}
		put(t, b, "t", 0, value)
		var err error
		if slice, err = log.Read(offset, 1<<20, true, logstore.ReadUncommitted); err != nil {
			t.Fatal(err)
		}
		got, _ := valuesOf(t, slice.Buffered())
		return slices.Equal(got, []string{value})
	})
	return slice
}
