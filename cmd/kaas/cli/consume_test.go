package cli

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/console/records"
	"kaas/internal/testkit/testutil"
)

// tieredBroker has the offsets 0 to 4 of topic t, and answers a fetch with code and no records.
type tieredBroker struct {
	port       int32
	code       int16
	localStart int64
	// askedLocal counts the requests for localStart.
	askedLocal atomic.Int32
	// answerFirst, if set, may answer instead.
	answerFirst func(kmsg.Request) kmsg.Response
}

func (b *tieredBroker) answer(request kmsg.Request) kmsg.Response {
	if b.answerFirst != nil {
		if response := b.answerFirst(request); response != nil {
			return response
		}
	}
	id := [16]byte{1}
	switch r := request.(type) {
	case *kmsg.MetadataRequest:
		return &kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{{Host: "127.0.0.1", Port: b.port}},
			Topics: []kmsg.MetadataResponseTopic{{Topic: new("t"), TopicID: id, Partitions: []kmsg.MetadataResponseTopicPartition{{}}}}}
	case *kmsg.ListOffsetsRequest:
		timestamp := r.Topics[0].Partitions[0].Timestamp
		if timestamp == -4 {
			b.askedLocal.Add(1)
		}
		offset := map[int64]int64{-1: 5, -4: b.localStart}[timestamp]
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset}}}}}
	case *kmsg.FetchRequest:
		time.Sleep(time.Duration(r.MaxWaitMillis) * time.Millisecond) // a long poll that finds nothing
		return &kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{TopicID: id,
			Partitions: []kmsg.FetchResponseTopicPartition{{ErrorCode: b.code, HighWatermark: 5, PreferredReadReplica: -1}}}}}
	}
	return &kmsg.ApiVersionsResponse{ApiKeys: []kmsg.ApiVersionsResponseApiKey{
		{ApiKey: 1, MaxVersion: 14}, {ApiKey: 2, MaxVersion: 8}, {ApiKey: 3, MaxVersion: 12}, {ApiKey: 18, MaxVersion: 3}}}
}

func (b *tieredBroker) serve(conn net.Conn) {
	defer conn.Close()
	for size := uint32(0); binary.Read(conn, binary.BigEndian, &size) == nil; {
		frame := make([]byte, size)
		if _, err := io.ReadFull(conn, frame); err != nil {
			return
		}
		request, header := kmsg.RequestForKey(int16(binary.BigEndian.Uint16(frame))), slices.Clone(frame[4:8])
		request.SetVersion(int16(binary.BigEndian.Uint16(frame[2:])))
		if request.ReadFrom(frame[11+binary.BigEndian.Uint16(frame[8:]):]) != nil { // all these versions are flexible
			return
		}
		if request.Key() != 18 {
			header = append(header, 0)
		}
		response := b.answer(request)
		response.SetVersion(request.GetVersion())
		body := response.AppendTo(header)
		if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(body))), body...)); err != nil {
			return
		}
	}
}

// consume reads to the end, or until the client has asked three times where the local records begin.
func (b *tieredBroker) consume(t *testing.T) (said string, _ error) {
	return b.run(t, func(ctx context.Context, s *Session) error {
		return s.Consume(ctx, Consume{Topics: []string{"t"}, Offset: new(int64(0)), Exit: true})
	})
}

func (b *tieredBroker) run(t *testing.T, command func(context.Context, *Session) error) (said string, _ error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	b.port = int32(listener.Addr().(*net.TCPAddr).Port)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	go func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			go b.serve(conn)
		}
	}()
	go func() {
		for b.askedLocal.Load() < 3 && pause(ctx) {
		}
		cancel()
	}()
	var notices strings.Builder
	err = Run(ctx, Options{Bootstrap: listener.Addr().String(), Timeout: 3 * time.Second, Out: io.Discard, Err: &notices}, command)
	return notices.String(), err
}

func TestLastingStorageErrorEndsAConsumer(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	said, err := (&tieredBroker{code: kerr.KafkaStorageError.Code}).consume(t)
	if err == nil || !strings.Contains(err.Error(), "partition 0, offset 0") || strings.Count(said, "KAFKA_STORAGE_ERROR") != 1 {
		t.Errorf("got %v after the notices %q", err, said)
	}
}

func TestSlowDownloadIsNoGap(t *testing.T) {
	t.Parallel()
	if _, err := (&tieredBroker{localStart: 5}).consume(t); err == nil || !strings.Contains(err.Error(), "interrupted") {
		t.Errorf("the consumer must wait for remote records, and ended with %v", err)
	}
	if _, err := (&tieredBroker{}).consume(t); err != nil {
		t.Errorf("a gap in the local records: %v", err)
	}
}

// cancelOnWrite ends a command with its first notice.
type cancelOnWrite struct {
	io.Writer
	cancel func()
}

func (w cancelOnWrite) Write(text []byte) (int, error) {
	defer w.cancel()
	return w.Writer.Write(text)
}

func TestConsumerSaysThatItWaitsForTheBucket(t *testing.T) {
	t.Parallel()
	for name, exit := range map[string]bool{"to the end": true, "following": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := &tieredBroker{localStart: 5}
			b.askedLocal.Store(math.MinInt32) // only the notice ends it
			said, err := b.run(t, func(ctx context.Context, s *Session) error {
				ctx, cancel := context.WithCancel(ctx)
				defer cancel()
				s.Err = cancelOnWrite{s.Err, cancel}
				return s.Consume(ctx, Consume{Topics: []string{"t"}, Offset: new(int64(2)), Exit: exit})
			})
			if !strings.Contains(said, "partition 0, offset 2: waiting for tiered records") {
				t.Errorf("it said %q, and ended with %v", said, err)
			}
		})
	}
}

// brokerOfAllTopics has every topic that it is asked for, and flags none as internal.
func brokerOfAllTopics(requests *atomic.Int32) *tieredBroker {
	b := new(tieredBroker)
	b.answerFirst = func(request kmsg.Request) kmsg.Response {
		r, ok := request.(*kmsg.MetadataRequest)
		if !ok || len(r.Topics) == 0 {
			return nil
		}
		requests.Add(1)
		response := &kmsg.MetadataResponse{Brokers: []kmsg.MetadataResponseBroker{{Host: "127.0.0.1", Port: b.port}}}
		for _, topic := range r.Topics {
			response.Topics = append(response.Topics, kmsg.MetadataResponseTopic{Topic: topic.Topic, Partitions: []kmsg.MetadataResponseTopicPartition{{}}})
		}
		return response
	}
	return b
}

func TestTopicsAreFoundWithOneRequest(t *testing.T) {
	t.Parallel()
	var requests atomic.Int32
	_, err := brokerOfAllTopics(&requests).run(t, func(ctx context.Context, s *Session) error {
		return (&consumer{Consume: Consume{Topics: []string{"a", "b", "c"}}, session: s}).findTopics(ctx)
	})
	if err != nil || requests.Load() != 1 {
		t.Errorf("%d requests, %v", requests.Load(), err)
	}
}

func TestTrimKnowsInternalTopicsByName(t *testing.T) {
	t.Parallel()
	_, err := brokerOfAllTopics(new(atomic.Int32)).run(t, func(ctx context.Context, s *Session) error {
		return s.TrimTopic(ctx, "__share_group_state", Trim{Offset: new(int64(0))})
	})
	if err == nil || !strings.Contains(err.Error(), "cannot be trimmed") {
		t.Errorf("got %v", err)
	}
}

type failingWriter struct{ err error }

func (w failingWriter) Write(p []byte) (int, error) {
	if w.err != nil {
		return 0, w.err
	}
	return len(p), nil
}

// One record waits for another partition when the consumer fails. Printing it completes the count.
func TestMergingConsumerKeepsItsErrors(t *testing.T) {
	t.Parallel()
	full := errors.New("the disk is full")
	for _, writeErr := range []error{nil, full} {
		_, err := new(tieredBroker).run(t, func(ctx context.Context, s *Session) error {
			both := places{{"t", 0}: 0, {"t", 1}: 0}
			c := &consumer{Consume: Consume{Count: 1}, session: s, client: s.client, out: bufio.NewWriter(failingWriter{writeErr}), order: newTimeOrder(both), shown: s.newProgress(nil)}
			c.order.push(c.order.queueOf(topicPartition{"t", 0}), &message{Record: records.Record{Topic: "t", TimestampMs: 1}})
			ctx, cancel := context.WithCancel(ctx)
			cancel()
			if err := c.run(ctx); c.printed != 1 || !errors.Is(err, context.Canceled) || writeErr != nil && !errors.Is(err, full) {
				t.Errorf("with the write error %v, it prints %d records and ends with %v", writeErr, c.printed, err)
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}
