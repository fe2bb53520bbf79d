package coordinators

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/cluster/assignment"
	"kaas/codec/batch"
	"kaas/coord"
	"kaas/coord/txn"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/netio/peer"
)

// testCluster is the coordinators of three brokers, with real connections between them. Each topic has
// one partition, whose log goes from broker to broker as it is.
type testCluster struct {
	t                *testing.T
	log              *assignment.Memory
	a, b, c          *testBroker
	offsets, txnLogs *logstore.Partition
}

// testBroker is also its own view of the topics and of the assignment, both of which can lag.
type testBroker struct {
	*Coordinators
	*assignment.Memory
	id    assignment.IncarnationID
	peers *peer.Node
	// known maps names to the logs that the broker has resources of. served and unserved have the logs
	// that it has open, as keys.
	known, served, unserved sync.Map
	// stale is what Current returns, if set.
	stale  atomic.Pointer[assignment.State]
	sealed atomic.Bool
	// refreshes counts the rounds of markers.
	refreshes atomic.Int64
}

func newTestCluster(t *testing.T) *testCluster {
	t.Parallel()
	k := &testCluster{t: t, log: assignment.NewMemory("cluster")}
	k.a, k.b, k.c = k.addBroker(1), k.addBroker(2), k.addBroker(3)
	k.txnLogs, k.offsets = k.addTopic(meta.TransactionStateTopic, k.a), k.addTopic(meta.ConsumerOffsetsTopic, k.b)
	return k
}

func (k *testCluster) brokers() []*testBroker { return []*testBroker{k.a, k.b, k.c} }

func (k *testCluster) update(change func(*assignment.Change)) {
	_, err := k.log.Update(k.t.Context(), func(c *assignment.Change) error { change(c); return nil })
	testutil.Must(k.t, err)
}

func (k *testCluster) addBroker(node int32) *testBroker {
	logger := slog.New(slog.DiscardHandler)
	peers, err := peer.Listen(peer.Options{Key: make([]byte, 32), NodeID: node, ListenerHost: "127.0.0.1", Logger: logger})
	testutil.Must(k.t, err)
	k.t.Cleanup(peers.Close)
	b := &testBroker{Memory: k.log, peers: peers}
	k.update(func(c *assignment.Change) {
		b.id = c.AddIncarnation(assignment.Incarnation{NodeID: node, Phase: assignment.Running, PeerAddress: peers.Address()}).ID
	})
	broker, _, err := config.LoadBroker(nil, nil, nil)
	testutil.Must(k.t, err)
	b.Coordinators = New(Options{
		Config: broker, Authorizer: auth.AllowAll{}, Topics: b, Images: &meta.Images{}, Logger: logger, Clock: time.Now, TrashedLog: b.findUnserved,
		Cluster: &Cluster{Log: b, Self: b.id, Peers: peers, ConfirmFence: b.confirmFence},
	})
	b.TopicsLoaded()
	k.t.Cleanup(b.Close)
	return b
}

// addTopic makes a topic that all brokers know and holder serves.
func (k *testCluster) addTopic(name string, holder *testBroker) *logstore.Partition {
	files := vfs.NewMem()
	k.t.Cleanup(func() { testutil.Must(k.t, files.Close()) })
	store, err := logstore.Open(k.t.Context(), logstore.Options{Dirs: []string{"/data"}, FS: files, Logger: slog.New(slog.DiscardHandler)})
	testutil.Must(k.t, err)
	k.t.Cleanup(func() { testutil.Must(k.t, store.Close(context.Background())) })
	log, err := store.Ensure(name, meta.NewUUID(), 0, logstore.DefaultConfig())
	testutil.Must(k.t, err)
	k.update(func(c *assignment.Change) {
		c.PutTopic(&assignment.Topic{ID: log.TopicID, Name: name, Phase: assignment.Active, Partitions: []assignment.Partition{{Holder: holder.id, Created: true}}})
	})
	for _, b := range k.brokers() {
		b.known.Store(name, log)
	}
	holder.serve(log)
	return log
}

func (k *testCluster) setPhase(log *logstore.Partition, phase assignment.TopicPhase) {
	k.update(func(c *assignment.Change) { c.EditTopic(log.TopicID).Phase = phase })
}

// takeOver gives a partition to another broker without telling its holder.
func (k *testCluster) takeOver(log *logstore.Partition, to *testBroker) {
	k.update(func(c *assignment.Change) {
		p := &c.EditTopic(log.TopicID).Partitions[0]
		p.Holder, p.Epoch = to.id, p.Epoch+1
	})
	// A marker of an unknown producer raises the log's epoch and means nothing else.
	_, err := log.AppendRecords(batch.EndTxnMarker(nil, 999, 0, false, 0, 0), logstore.AppendOptions{Origin: logstore.OriginCoordinator, LeaderEpoch: log.LeaderEpoch() + 1})
	testutil.Must(k.t, err)
	to.serve(log)
}

func (k *testCluster) move(log *logstore.Partition, from, to *testBroker) {
	from.release(log)
	k.takeOver(log, to)
}

func (b *testBroker) serve(log *logstore.Partition) {
	b.PartitionAdded(log.Topic, 0, log)
	b.served.Store(log, true)
}

func (b *testBroker) release(log *logstore.Partition) {
	b.served.Delete(log)
	b.PartitionRemoved(log.Topic, 0)
}

func (b *testBroker) Current() *assignment.State {
	if stale := b.stale.Load(); stale != nil {
		return stale
	}
	return b.Memory.Current()
}

func (b *testBroker) Changed(version int64) <-chan struct{} {
	if b.stale.Load() != nil {
		version = b.Memory.Current().Version
	}
	return b.Memory.Changed(version)
}

func (b *testBroker) Refresh(ctx context.Context) (*assignment.State, error) {
	b.refreshes.Add(1)
	b.stale.Store(nil)
	return b.Memory.Refresh(ctx)
}

func (b *testBroker) confirmFence(done func(error)) {
	if b.sealed.Load() {
		done(logstore.ErrFenced)
	} else {
		done(nil)
	}
}

func (b *testBroker) findUnserved(name string, _ int32) *logstore.Partition {
	for log := range b.unserved.Range {
		if log := log.(*logstore.Partition); log.Topic == name {
			return log
		}
	}
	return nil
}

func (b *testBroker) Topic(name string) Topic {
	if log, ok := b.known.Load(name); ok {
		return testTopic{b, log.(*logstore.Partition)}
	}
	return nil
}

func (b *testBroker) TopicByID(id meta.UUID) Topic {
	for _, log := range b.known.Range {
		if log := log.(*logstore.Partition); log.TopicID == id {
			return testTopic{b, log}
		}
	}
	return nil
}

type testTopic struct {
	broker *testBroker
	log    *logstore.Partition
}

func (t testTopic) Name() string    { return t.log.Topic }
func (t testTopic) ID() meta.UUID   { return t.log.TopicID }
func (t testTopic) Partitions() int { return 1 }
func (t testTopic) Log(int32) (*logstore.Partition, *kerr.Error) {
	if _, ok := t.broker.served.Load(t.log); !ok {
		return nil, kerr.NotLeaderForPartition
	}
	return t.log, nil
}

// testProducerID is the producer of the transactional id "id".
const testProducerID = 7

func (k *testCluster) initProducer(coordinator *testBroker) {
	k.t.Helper()
	if r := ask(k.t, coordinator.Coordinators, func(m *txn.Machine, turn *coord.Turn, done func(txn.InitResult)) {
		m.InitProducerID(turn, txn.InitRequest{TransactionalID: "id", TimeoutMs: 60_000, ProducerID: -1, ProducerEpoch: -1, FreshProducerID: testProducerID}, done)
	}); r.Code != 0 {
		k.t.Fatalf("InitProducerId: %+v", r)
	}
}

func (b *testBroker) enlist(topic string, epoch int16, add bool) error {
	codes := make(chan []int16, 1)
	b.Enlist("id", testProducerID, epoch, []txn.TopicPartition{{Topic: topic}}, add, func(c []int16) { codes <- c })
	return kerr.ErrorForCode((<-codes)[0])
}

// produce adds the partition to the transaction through its holder and appends a record.
func (k *testCluster) produce(holder *testBroker, log *logstore.Partition, epoch int16) {
	k.t.Helper()
	testutil.Eventually(k.t, func() error { return holder.enlist(log.Topic, epoch, true) })
	b := batch.Builder{Transactional: true, HasProducer: true, ProducerID: testProducerID, ProducerEpoch: epoch}
	for _, p := range log.Producers().List() {
		if p.ID == testProducerID {
			b.BaseSequence = p.LastSequence + 1
		}
	}
	b.Append(time.Now().UnixMilli(), nil, []byte("record"))
	records, err := b.Build(nil)
	testutil.Must(k.t, err)
	_, err = log.AppendRecords(records, logstore.AppendOptions{LeaderEpoch: log.LeaderEpoch()})
	testutil.Must(k.t, err)
}

func (k *testCluster) commit(coordinator *testBroker, epoch, version int16) {
	k.t.Helper()
	if r := ask(k.t, coordinator.Coordinators, func(m *txn.Machine, turn *coord.Turn, done func(txn.EndResult)) {
		m.EndTransaction(turn, txn.EndRequest{TransactionalID: "id", ProducerID: testProducerID, ProducerEpoch: epoch, Commit: true, ClientVersion: version}, done)
	}); r.Code != 0 {
		k.t.Fatalf("EndTxn: %+v", r)
	}
}

func (k *testCluster) awaitComplete(coordinator *testBroker) {
	k.t.Helper()
	testutil.Await(k.t, "the transaction is complete", func() bool { return stateOf(k.t, coordinator.Coordinators) == "CompleteCommit" })
}

// wantRetries fails unless the coordinator goes on sending markers.
func (k *testCluster) wantRetries(coordinator *testBroker) {
	k.t.Helper()
	before := coordinator.refreshes.Load()
	testutil.Await(k.t, "another attempt", func() bool {
		if state := stateOf(k.t, coordinator.Coordinators); state != "PrepareCommit" {
			k.t.Fatalf("the transaction is %s although a marker is missing", state)
		}
		return coordinator.refreshes.Load() >= before+2
	})
}

func (k *testCluster) wantOpen(log *logstore.Partition, want bool) {
	k.t.Helper()
	for _, p := range log.Producers().List() {
		if p.ID == testProducerID && (p.TxnFirstOffset >= 0) == want {
			return
		}
	}
	k.t.Fatalf("%s has the producers %+v; want an open transaction: %v", log.Topic, log.Producers().List(), want)
}

func (b *testBroker) commitOffset(t *testing.T, topic string, offset int64) error {
	request := kmsg.NewPtrOffsetCommitRequest()
	request.Version, request.Group, request.Generation = 8, "group", -1
	request.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: offset}}}}
	return kerr.ErrorForCode(askKey(t, b.Coordinators, request).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode)
}

// hasOffset returns an error unless OffsetFetch gives this offset.
func (b *testBroker) hasOffset(t *testing.T, topic string, want int64) error {
	request := kmsg.NewPtrOffsetFetchRequest()
	request.Version, request.Group = 7, "group"
	request.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	response := askKey(t, b.Coordinators, request).(*kmsg.OffsetFetchResponse)
	if response.ErrorCode != 0 {
		return kerr.ErrorForCode(response.ErrorCode)
	}
	if got := response.Topics[0].Partitions[0].Offset; got != want {
		return fmt.Errorf("offset %d, want %d", got, want)
	}
	return nil
}
