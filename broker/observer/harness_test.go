package observer

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	"kaas/broker/served"
	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
)

// harness is an observer with a log store in a temporary directory. It may be stopped and started
// again on the same directory.
type harness struct {
	*Observer
	t       *testing.T
	dir     string
	options Options
	running bool
	// fs is the file system of the log store. nil is the real one.
	fs vfs.FS
}

// newHarness returns an observer that start starts. Without resources it is in dev mode.
func newHarness(t *testing.T, resources meta.ResourceStore) *harness {
	cfg := *config.DefaultBroker()
	cfg.NodeID = 1
	logger := slog.New(slog.NewTextHandler(t.Output(), nil))
	h := &harness{t: t, dir: t.TempDir(), options: Options{
		Config: &cfg, Logger: logger, Clock: time.Now, Resources: resources,
		Listener: noCoordinators{}, Offsets: noCoordinators{},
	}}
	t.Cleanup(h.shutdown)
	return h
}

func startHarness(t *testing.T, resources meta.ResourceStore) *harness {
	h := newHarness(t, resources)
	h.start()
	return h
}

func (h *harness) start() {
	h.t.Helper()
	o := h.options
	store, err := logstore.Open(context.Background(),
		logstore.Options{FS: h.fs, Dirs: []string{h.dir}, Logger: o.Logger, BrokerID: 1})
	testutil.Must(h.t, err)
	o.Store, o.Images, o.Catalog = store, &meta.Images{}, &served.Catalog{}
	o.Catalog.Init(o.Images)
	h.Observer, h.running = New(o), true
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	testutil.Must(h.t, h.Start(ctx))
}

func (h *harness) shutdown() {
	if h.running {
		h.running = false
		h.Stop()
		testutil.Must(h.t, h.Store.Close(context.Background()))
	}
}

func (h *harness) restart() {
	h.t.Helper()
	h.shutdown()
	h.start()
}

// createTopic makes a topic in dev mode.
func (h *harness) createTopic(name string, partitions int32, overrides map[string]string) *meta.Topic {
	h.t.Helper()
	testutil.Must(h.t, h.EnsureTopic(h.t.Context(), name, partitions, overrides))
	return h.Images.Load().Topic(name)
}

// noCoordinators is the rest of a broker that has no groups and no requests.
type noCoordinators struct{}

func (noCoordinators) PartitionAdded(*served.Partition)   {}
func (noCoordinators) PartitionRemoved(*served.Partition) {}
func (noCoordinators) TopicsRemoved(map[string][16]byte)  {}
func (noCoordinators) TopicsDestroyed([][16]byte)         {}
func (noCoordinators) TopicsLoaded()                      {}

func (noCoordinators) SaveOffsets(context.Context, map[meta.UUID]string) (map[meta.UUID][]meta.CommittedOffset, error) {
	return nil, nil
}

func (noCoordinators) RestoreOffsets(context.Context, int32, string, meta.UUID, []meta.CommittedOffset) error {
	return nil
}

func testBatch(t *testing.T, value string) []byte {
	var builder batch.Builder
	builder.Append(time.Now().UnixMilli(), nil, []byte(value))
	records, err := builder.Build(nil)
	testutil.Must(t, err)
	return records
}

// memoryResources is a meta.ResourceStore that tests write: only what the observer
// uses is there.
type memoryResources struct {
	meta.ResourceStore

	mu       sync.Mutex
	topics   map[string]*meta.KafkaTopic // mu
	revision int                         // mu
	listErr  error                       // mu
	lists    int                         // mu: how often List was called
	watches  []chan meta.Event           // mu
	deleted  sync.Map                    // ids of the topics that remove has deleted
}

func newMemoryResources() *memoryResources {
	return &memoryResources{topics: map[string]*meta.KafkaTopic{}}
}

func (m *memoryResources) List(context.Context, meta.Kind) ([]meta.Object, string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.lists++
	if m.listErr != nil {
		return nil, "", m.listErr
	}
	var objects []meta.Object
	for _, topic := range m.topics {
		objects = append(objects, topic.Copy())
	}
	return objects, strconv.Itoa(m.revision), nil
}

// Watch sends what happens after the present; a change between List and Watch
// cannot happen in these tests.
func (m *memoryResources) Watch(ctx context.Context, _ meta.Kind, revision string) (<-chan meta.Event, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if revision != strconv.Itoa(m.revision) {
		return nil, meta.ErrGone
	}
	events := make(chan meta.Event, 1000)
	m.watches = append(m.watches, events)
	context.AfterFunc(ctx, func() { m.endWatch(events) })
	return events, nil
}

func (m *memoryResources) endWatch(events chan meta.Event) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if i := slices.Index(m.watches, events); i >= 0 {
		m.watches = slices.Delete(m.watches, i, i+1)
		close(events)
	}
}

// breakWatches ends all watches, as a store does whose watcher fell behind.
func (m *memoryResources) breakWatches(listErr error) {
	m.mu.Lock()
	watches := slices.Clone(m.watches)
	m.listErr = listErr
	m.mu.Unlock()
	for _, events := range watches {
		m.endWatch(events)
	}
}

// put creates or changes topics, in one go.
func (m *memoryResources) put(topics ...*meta.KafkaTopic) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, topic := range topics {
		m.revision++
		kind := meta.Modified
		if m.topics[topic.Metadata.Name] == nil {
			kind = meta.Added
		}
		m.topics[topic.Metadata.Name] = topic
		m.send(meta.Event{Type: kind, Object: topic.Copy(), Revision: strconv.Itoa(m.revision)})
	}
}

func (m *memoryResources) Unreadable() int { return 0 }

func (m *memoryResources) TopicDeleted(id meta.UUID) bool {
	_, ok := m.deleted.Load(id)
	return ok
}

// remove deletes a topic as DeleteTopics does.
func (m *memoryResources) remove(name string) {
	m.mu.Lock()
	m.deleted.Store(m.topics[name].Status.TopicID, true)
	m.mu.Unlock()
	m.vanish(name)
}

// vanish removes a resource as the loss of its file does.
func (m *memoryResources) vanish(name string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.revision++
	topic := m.topics[name]
	delete(m.topics, name)
	m.send(meta.Event{Type: meta.Deleted, Object: topic, Revision: strconv.Itoa(m.revision)})
}

// send is called with mu held.
func (m *memoryResources) send(event meta.Event) {
	for _, events := range m.watches {
		events <- event
	}
}

func (m *memoryResources) listed() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.lists
}

// readyTopic is a reconciled resource.
func readyTopic(name string, id byte, partitions int32, overrides map[string]any) *meta.KafkaTopic {
	topic := meta.NewKafkaTopic(name)
	topic.Metadata.UID = fmt.Sprintf("uid-%d", id)
	topic.Spec.Config = overrides
	topic.Status = meta.KafkaTopicStatus{TopicID: meta.UUID{id}, TopicName: name, PartitionCount: partitions,
		Conditions: []meta.Condition{{Type: meta.ConditionReady, Status: "True"}}}
	// The reconciler copies what it accepts.
	if accepted, err := topic.ConfigOverrides(); err == nil {
		topic.Status.Config = accepted
	}
	return topic
}

func (*memoryResources) MissingBrokerConfigs() []meta.MissingBrokerConfig { return nil }
