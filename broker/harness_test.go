package broker

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/netio"
)

// testBroker is a whole broker in this process: a log store in a temporary
// directory, topics in memory (dev mode) or in the given resources, a network on a
// free port. It may be stopped and started again on the same directory.
type testBroker struct {
	*Broker
	t       testing.TB
	dir     string
	address string
	config  *config.Broker
	options Options
	// prepare, when set, changes the broker before it starts.
	prepare func(*Broker)
	handler *recordingHandler
	stopped bool
	stop    func()
}

// recordingHandler remembers the connections that the broker has had.
type recordingHandler struct {
	*Broker
	connections sync.Map // the keys are *connection
}

func (h *recordingHandler) OnOpen(c *netio.Conn) {
	h.Broker.OnOpen(c)
	h.connections.Store(c.Context, true)
}

// busyQueues counts the connections that have a Produce request in their queue.
func (h *recordingHandler) busyQueues() (n int) {
	for c := range h.connections.Range {
		if !c.(*connection).produces.Empty() {
			n++
		}
	}
	return n
}

// testListener hands the store's news to the broker, which is made after it.
type testListener struct{ broker atomic.Pointer[Broker] }

func (l *testListener) Advanced(p *logstore.Partition) {
	if b := l.broker.Load(); b != nil {
		b.Advanced(p)
	}
}

func (l *testListener) Failed(p *logstore.Partition, err error) {
	if b := l.broker.Load(); b != nil {
		b.Failed(p, err)
	}
}

// startBroker starts a broker with the defaults, changed by change.
func startBroker(t testing.TB, change func(*config.Broker, *Options)) *testBroker {
	t.Helper()
	tb := newStoppedBroker(t, change)
	tb.start()
	return tb
}

// newStoppedBroker is a broker that start starts.
func newStoppedBroker(t testing.TB, change func(*config.Broker, *Options)) *testBroker {
	t.Helper()
	cfg := *config.DefaultBroker()
	cfg.NodeID = 1
	cfg.GroupInitialRebalanceDelayMs = 0
	tb := &testBroker{t: t, dir: t.TempDir(), config: &cfg, stopped: true}
	tb.options = Options{Images: &meta.Images{}, Config: &cfg, Logger: slog.New(slog.NewTextHandler(testLog{t}, nil)), Pool: goPool{}}
	if change != nil {
		change(&cfg, &tb.options)
	}
	t.Cleanup(tb.shutdown)
	return tb
}

// testLog writes to the test's log.
type testLog struct{ t testing.TB }

func (l testLog) Write(p []byte) (int, error) { l.t.Logf("%s", p); return len(p), nil }

func (tb *testBroker) start() {
	tb.t.Helper()
	listener := &testListener{}
	store, err := logstore.Open(context.Background(), logstore.Options{Dirs: []string{tb.dir}, Logger: tb.options.Logger, BrokerID: 1, Listener: listener})
	if err != nil {
		tb.t.Fatal(err)
	}
	tb.options.Store = store
	b, err := New(tb.options)
	if err != nil {
		tb.t.Fatal(err)
	}
	if tb.prepare != nil {
		tb.prepare(b)
	}
	listener.broker.Store(b)
	registry, err := codec.NewRegistry(b.APIs()...)
	if err != nil {
		tb.t.Fatal(err)
	}
	b.SetRegistry(registry)
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := b.Start(ctx); err != nil {
		tb.t.Fatal(err)
	}
	tb.handler = &recordingHandler{Broker: b}
	network := listen(tb.t, tb.handler, tb.options.Logger)
	tb.Broker, tb.address, tb.stopped = b, network.Addrs()["PLAINTEXT"].String(), false
	tb.stop = func() {
		ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
		defer cancel()
		for what, err := range map[string]error{"network": network.Close(ctx), "broker": closeBroker(b), "store": store.Close(ctx)} {
			if err != nil {
				tb.t.Errorf("close of the %s: %v", what, err)
			}
		}
	}
}

func closeBroker(b *Broker) error { b.Close(); return nil }

func (tb *testBroker) shutdown() {
	if !tb.stopped {
		tb.stopped = true
		tb.stop()
	}
}

// restart stops and starts the broker on the same directory. In dev mode topics
// are gone, as they are there.
func (tb *testBroker) restart() {
	tb.t.Helper()
	tb.shutdown()
	tb.options.Images = &meta.Images{}
	tb.start()
}

func (tb *testBroker) dial() *rawConn { return dialRaw(tb.t, tb.address) }

// createTopic makes a topic in dev mode.
func (tb *testBroker) createTopic(name string, partitions int32, overrides map[string]string) *meta.Topic {
	tb.t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	if err := tb.TopicCreator.EnsureTopic(ctx, name, partitions, overrides); err != nil {
		tb.t.Fatal(err)
	}
	return tb.Images.Load().Topic(name)
}

// request sends one request on a connection of its own and returns the reply.
func (tb *testBroker) request(request kmsg.Request) kmsg.Response {
	tb.t.Helper()
	c := tb.dial()
	defer func() { _ = c.Close() }()
	c.send(request, 1)
	return c.receive(request, 1)
}

// memoryResources is a meta.ResourceStore whose topics a test puts before the broker starts.
type memoryResources struct {
	meta.ResourceStore
	topics []meta.Object
}

func newMemoryResources() *memoryResources { return &memoryResources{} }

// put adds a reconciled topic.
func (m *memoryResources) put(name string, id byte, partitions int32) {
	topic := meta.NewKafkaTopic(name)
	topic.Status = meta.KafkaTopicStatus{TopicID: meta.UUID{id}, TopicName: name, PartitionCount: partitions,
		Conditions: []meta.Condition{{Type: meta.ConditionReady, Status: "True"}}}
	m.topics = append(m.topics, topic)
}

func (m *memoryResources) List(context.Context, meta.Kind) ([]meta.Object, string, error) {
	return m.topics, "1", nil
}

func (m *memoryResources) Watch(ctx context.Context, _ meta.Kind, _ string) (<-chan meta.Event, error) {
	events := make(chan meta.Event)
	context.AfterFunc(ctx, func() { close(events) })
	return events, nil
}

func (m *memoryResources) Unreadable() int             { return 0 }
func (m *memoryResources) TopicDeleted(meta.UUID) bool { return false }

func withResources(m *memoryResources) func(*config.Broker, *Options) {
	return func(_ *config.Broker, o *Options) { o.Resources, o.TopicCreator = m, noCreator{} }
}

type noCreator struct{}

func (noCreator) EnsureTopic(context.Context, string, int32, map[string]string) error {
	return meta.ErrForbidden
}

func (*memoryResources) MissingBrokerConfigs() []meta.MissingBrokerConfig { return nil }
