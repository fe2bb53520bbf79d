package broker

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/coord/share"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
)

// shareFixture is a broker with the topic "t", whose share state is in a store that tests can hold up.
type shareFixture struct {
	*Broker
	t     *testing.T
	store *heldShareStore
	topic meta.UUID
	conns uint64
}

// heldShareStore keeps writes back while holding is set.
type heldShareStore struct {
	share.MemoryStore
	mu      sync.Mutex
	holding bool
	held    []func(*kerr.Error)
}

func (s *heldShareStore) Write(key share.Key, change share.State, done func(*kerr.Error)) {
	write := func(failure *kerr.Error) {
		if failure != nil {
			done(failure)
		} else {
			s.MemoryStore.Write(key, change, done)
		}
	}
	s.mu.Lock()
	holding := s.holding
	if holding {
		s.held = append(s.held, write)
	}
	s.mu.Unlock()
	if !holding {
		write(nil)
	}
}

func (s *heldShareStore) hold() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.holding = true
}

// finish commits the held writes, or fails them.
func (s *heldShareStore) finish(failure *kerr.Error) {
	s.mu.Lock()
	held := s.held
	s.holding, s.held = false, nil
	s.mu.Unlock()
	for _, write := range held {
		write(failure)
	}
}

func newShareFixture(t *testing.T, partitions int32, changes ...func(*config.Broker)) *shareFixture {
	return shareFixtureOn(t, newDataBroker(t, testTopics{"t": partitions}, changes...))
}

// shareFixtureOn starts the group "g" at offset 0 of each partition of "t".
func shareFixtureOn(t *testing.T, b *Broker) *shareFixture {
	topic := b.Images.Load().Topic("t")
	f := &shareFixture{Broker: b, t: t, store: &heldShareStore{}, topic: topic.ID}
	b.shares.UseStateStore(f.store)
	for i := range topic.Partitions {
		f.initialize(int32(i), 1, 0)
	}
	return f
}

func (f *shareFixture) initialize(partition, stateEpoch int32, offset int64) {
	f.store.Initialize(share.Key{Group: "g", TopicID: f.topic, Partition: partition}, stateEpoch, offset, func(err *kerr.Error) {
		if err != nil {
			f.t.Fatal(err)
		}
	})
}

func (f *shareFixture) log(partition int32) *logstore.Partition {
	return f.servedLog(f.topic, partition)
}

// produce appends a batch of n records, and waits until they are visible.
func (f *shareFixture) produce(partition int32, n, valueBytes int) {
	f.t.Helper()
	values := make([]string, n)
	for i := range values {
		values[i] = fmt.Sprint(f.log(partition).LogEndOffset()+int64(i)) + strings.Repeat(" ", valueBytes)
	}
	f.append(partition, testBatch(values...), logstore.OriginClient)
}

func (f *shareFixture) append(partition int32, records []byte, origin logstore.Origin) {
	f.t.Helper()
	log := f.log(partition)
	result, err := log.AppendRecords(records, logstore.AppendOptions{Origin: origin, LeaderEpoch: log.LeaderEpoch()})
	if err == nil {
		committed := make(chan error, 1)
		log.WhenCommitted(&logstore.Waiter{Offset: result.LastOffset + 1, Done: func(_ *logstore.Waiter, err error) { committed <- err }})
		err = <-committed
	}
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *shareFixture) configure(settings map[string]string) {
	f.Images.SetConfigs(meta.KindGroupConfig, meta.NamedConfigs{"g": settings})
}

// metric returns the value of one of the series of share consumers.
func (f *shareFixture) metric(name string, labels ...string) int {
	found := -1
	f.shares.Collect(func(series string, value float64, values ...string) {
		if series == name && slices.Equal(values, labels) {
			found = int(value)
		}
	})
	return found
}

func (f *shareFixture) awaitLoaded(n int) {
	f.t.Helper()
	testutil.Await(f.t, fmt.Sprint(n, " share partitions are in memory"), func() bool { return f.metric("kaas_share_partitions") == n })
}

func (f *shareFixture) awaitParked(n int) {
	f.t.Helper()
	testutil.Await(f.t, fmt.Sprint(n, " fetches are parked"), func() bool { return f.data.purgatory.Deadlines.Len() == n })
}

// shareConsumer is a member of "g" with a connection and a session.
type shareConsumer struct {
	*shareFixture
	conn  *connection
	id    string
	epoch int32
}

func (f *shareFixture) consumer(id string) *shareConsumer {
	f.conns++
	c := &shareConsumer{shareFixture: f, conn: testConnection(), id: id}
	c.conn.ID = f.conns
	return c
}

type shareAck = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func ackOf(kind int8, first, last int64) shareAck {
	return shareAck{FirstOffset: first, LastOffset: last, AcknowledgeTypes: []int8{kind}}
}

func accept(first, last int64) shareAck { return ackOf(share.Accept, first, last) }

// fetchRequest is the next request of the session. It waits for records, and acknowledges in partition 0.
func (c *shareConsumer) fetchRequest(maxRecords int32, acks ...shareAck) *kmsg.ShareFetchRequest {
	r := &kmsg.ShareFetchRequest{Version: 2, GroupID: new("g"), MemberID: &c.id, ShareSessionEpoch: c.epoch,
		MaxWaitMillis: 60_000, MinBytes: 1, MaxBytes: 50 << 20, MaxRecords: maxRecords, BatchSize: 500}
	topic := kmsg.ShareFetchRequestTopic{TopicID: c.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: acks}}}
	for i := 1; c.epoch == 0 && i < len(c.Images.Load().TopicByID(c.topic).Partitions); i++ {
		topic.Partitions = append(topic.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: int32(i)})
	}
	r.Topics = append(r.Topics, topic)
	c.epoch++
	return r
}

func (c *shareConsumer) ackRequest(acks ...shareAck) *kmsg.ShareAcknowledgeRequest {
	var p kmsg.ShareAcknowledgeRequestTopicPartition
	for _, a := range acks {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(a))
	}
	c.epoch++
	return &kmsg.ShareAcknowledgeRequest{Version: 2, GroupID: new("g"), MemberID: &c.id, ShareSessionEpoch: c.epoch - 1,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: c.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}}}}
}

// shareCall is a request under way.
type shareCall struct {
	t       *testing.T
	request kmsg.Request
	sink    *replySink
}

func (c *shareConsumer) start(request kmsg.Request) shareCall {
	return shareCall{c.t, request, send(c.t, c.Broker, c.conn, request)}
}

// fetch waits for records, and poll does not.
func (c *shareConsumer) fetch(maxRecords int32, acks ...shareAck) shareCall {
	return c.start(c.fetchRequest(maxRecords, acks...))
}

func (c *shareConsumer) poll(maxRecords int32, acks ...shareAck) shareCall {
	r := c.fetchRequest(maxRecords, acks...)
	r.MaxWaitMillis = 0
	return c.start(r)
}

func (c *shareConsumer) ack(acks ...shareAck) shareCall { return c.start(c.ackRequest(acks...)) }

func (c *shareConsumer) disconnect() {
	c.conn.closed.Store(true)
	c.shares.Disconnect(c.conn.ID, &c.conn.shareState)
}

func (c shareCall) waits() shareCall {
	c.t.Helper()
	if isEnded(c.sink) {
		c.t.Fatalf("answered too early: %s", c.text())
	}
	return c
}

func (c shareCall) is(want string) {
	c.t.Helper()
	if got := c.text(); got != want {
		c.t.Fatalf("got %q, want %q", got, want)
	}
}

// text has for each partition its errors, acquired ranges with delivery counts, and the offsets of its batches.
func (c shareCall) text() string {
	c.t.Helper()
	var words []string
	addError := func(prefix string, code int16) {
		if code != 0 {
			words = append(words, prefix+kerr.TypedErrorForCode(code).Message)
		}
	}
	if kmsg.Key(c.request.Key()) == kmsg.ShareAcknowledge {
		r := receive[*kmsg.ShareAcknowledgeResponse](c.t, c.request, c.sink)
		addError("", r.ErrorCode)
		for _, topic := range r.Topics {
			for _, p := range topic.Partitions {
				words = append(words, fmt.Sprint("p", p.Partition))
				addError("", p.ErrorCode)
			}
		}
		return strings.Join(words, " ")
	}
	r := receive[*kmsg.ShareFetchResponse](c.t, c.request, c.sink)
	addError("", r.ErrorCode)
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			words = append(words, fmt.Sprint("p", p.Partition))
			addError("", p.ErrorCode)
			addError("ack:", p.AcknowledgeErrorCode)
			for _, a := range p.AcquiredRecords {
				words = append(words, fmt.Sprintf("%d-%d#%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
			}
			for records := p.Records; len(records) > 0; {
				view, rest, err := batch.Next(records)
				if err != nil || !view.VerifyCRC() {
					c.t.Fatalf("damaged records: %v", err)
				}
				words, records = append(words, fmt.Sprintf("[%d-%d]", view.BaseOffset(), view.LastOffset())), rest
			}
		}
	}
	return strings.Join(words, " ")
}
