package coordinators

import (
	"cmp"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/broker/lag"
	"kaas/codec"
	"kaas/coord"
	"kaas/coord/group"
	"kaas/coord/share"
	"kaas/coord/txn"
	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

// Topic is one topic of the cluster, at one moment.
type Topic interface {
	Name() string
	ID() meta.UUID
	Partitions() int
	// Log returns the log of a partition that is served here. Errors: NOT_LEADER_OR_FOLLOWER if
	// another broker leads it, KAFKA_STORAGE_ERROR if it is offline, UNKNOWN_TOPIC_OR_PARTITION.
	Log(partition int32) (*logstore.Partition, *kerr.Error)
}

// checkOffsetPartition is the error for committing or deleting an offset of the partition. A group's
// coordinator need not lead the partitions that the group reads. In a cluster an offline partition is
// NOT_LEADER_OR_FOLLOWER too.
func (c *Coordinators) checkOffsetPartition(topic Topic, partition int32) *kerr.Error {
	_, err := topic.Log(partition)
	if err == kerr.NotLeaderForPartition {
		return nil
	}
	return err
}

// Topics finds the topics of the cluster, lock-free; nil: nothing of that name or id.
type Topics interface {
	Topic(name string) Topic
	TopicByID(id meta.UUID) Topic
}

// Options are what Coordinators are made of; all must be given.
type Options struct {
	Config     *config.Broker
	Authorizer auth.Authorizer
	Images     *meta.Images
	Topics     Topics
	// TrashedLog finds a partition in the trash that still takes transaction markers. It may be nil.
	TrashedLog func(topic string, partition int32) *logstore.Partition
	// NextProducerID returns one that nobody ever had; it may wait for the disk.
	NextProducerID func() (int64, error)
	// Submit runs a function on the worker pool. It never blocks; false: the pool is
	// full, and the function is not run.
	Submit func(func()) bool
	// CreateTopic has an internal topic made and waits for it, for a bounded time.
	CreateTopic func(name string)
	// CreateTopicsAs runs a CreateTopics request in the name of the client of cause. It never blocks.
	CreateTopicsAs func(cause *codec.Request, request *kmsg.CreateTopicsRequest, done func(*kmsg.CreateTopicsResponse, error))
	// Backlogs asks the leaders of partitions for their high watermarks. It blocks, on the worker pool.
	Backlogs func([]lag.Position) []lag.Backlog
	// Endpoint is where the client of the session finds a broker; false: nowhere.
	Endpoint func(session *codec.Session, image *meta.Image, broker *meta.BrokerInfo) (meta.Endpoint, bool)
	Logger   *slog.Logger
	Clock    func() time.Time
	// Cluster is nil outside cluster mode.
	Cluster *Cluster
	// Memory has the shares for groups, transactions and producers. Nil: no limit.
	Memory *budget.Budget
	// MustVerify overrides transaction.partition.verification.enable=false. It may be nil.
	MustVerify func() bool
}

// Coordinators are the group, transaction and share coordinators of one broker. The fields
// are immutable.
type Coordinators struct {
	config         *config.Broker
	authorizer     auth.Authorizer
	images         *meta.Images
	topics         Topics
	trashedLog     func(topic string, partition int32) *logstore.Partition
	nextProducerID func() (int64, error)
	submitWork     func(func()) bool
	createTopic    func(name string)
	createTopicsAs func(*codec.Request, *kmsg.CreateTopicsRequest, func(*kmsg.CreateTopicsResponse, error))
	backlogs       func([]lag.Position) []lag.Backlog
	endpoint       func(*codec.Session, *meta.Image, *meta.BrokerInfo) (meta.Endpoint, bool)
	logger         *slog.Logger
	clock          func() time.Time
	mustVerify     func() bool

	mode mode

	// groupMemory also has the state of the share coordinator.
	groupMemory, transactionMemory *coord.Ledger
	producerPace                   producerPace

	counters counters
	// kinds is the table of coordinators; groups and transactions are its rows with their types.
	kinds         []*kind
	kindOfTopic   map[string]*kind
	kindOfKeyType map[int8]*kind
	groups        coordinator[*group.Machine]
	transactions  coordinator[*txn.Machine]
	shares        *shareState

	// topicsLoaded: a topic that is not served now does not exist.
	topicsLoaded atomic.Bool
	// refusedPatterns limits the lines about patterns of ListTransactions.
	refusedPatterns obs.Limited
	topicAttempts   topicAttempts

	markersUnderWay markersUnderWay
}

// New makes coordinators that lead no shard yet.
func New(o Options) *Coordinators {
	c := &Coordinators{
		config: o.Config, authorizer: o.Authorizer, images: o.Images, topics: o.Topics, trashedLog: o.TrashedLog,
		nextProducerID: o.NextProducerID, submitWork: o.Submit, createTopic: o.CreateTopic, endpoint: o.Endpoint, logger: o.Logger, clock: o.Clock,
		createTopicsAs: o.CreateTopicsAs,
		backlogs:       o.Backlogs,
		mustVerify:     o.MustVerify,
	}
	memory := cmp.Or(o.Memory, &budget.Budget{})
	c.groupMemory = coord.NewLedger(memory.Groups, o.Logger, group.MemoryAdvice())
	c.transactionMemory = coord.NewLedger(memory.Transactions, o.Logger, txn.MemoryAdvice())
	c.producerPace.share = memory.Producers
	c.mode = alone{c}
	if o.Cluster != nil {
		cluster := newCluster(c, *o.Cluster)
		c.mode, c.topics = cluster, assignedTopics{cluster}
	}
	c.addKinds()
	c.mode.start()
	return c
}

// APIs are the API keys of this package.
func (c *Coordinators) APIs() []codec.API {
	return []codec.API{
		c.findCoordinatorAPI(),
		c.offsetCommitAPI(), c.offsetFetchAPI(), c.joinGroupAPI(), c.heartbeatAPI(), c.leaveGroupAPI(), c.syncGroupAPI(),
		c.describeGroupsAPI(), c.listGroupsAPI(), c.deleteGroupsAPI(), c.offsetDeleteAPI(),
		c.consumerGroupHeartbeatAPI(), c.consumerGroupDescribeAPI(),
		c.shareGroupHeartbeatAPI(), c.shareGroupDescribeAPI(),
		c.describeShareGroupOffsetsAPI(), c.alterShareGroupOffsetsAPI(), c.deleteShareGroupOffsetsAPI(),
		c.streamsGroupHeartbeatAPI(), c.streamsGroupDescribeAPI(), c.streamsGroupTopologyDescriptionUpdateAPI(),
		c.initProducerIDAPI(), c.addPartitionsToTxnAPI(), c.addOffsetsToTxnAPI(), c.endTxnAPI(), c.writeTxnMarkersAPI(),
		c.txnOffsetCommitAPI(), c.describeProducersAPI(), c.describeTransactionsAPI(), c.listTransactionsAPI(),
	}
}

// PartitionAdded is told before the partition is served.
func (c *Coordinators) PartitionAdded(topic string, partition int32, log *logstore.Partition) {
	if k := c.kindOfTopic[topic]; k != nil {
		k.logs.Store(partition, log)
		k.runtime.Load(partition, c.mode.newShardLog(log))
	}
}

// PartitionRemoved is told when the partition is not served any more and its log
// still there. When it returns, the shard has answered what waited and appends nothing more.
func (c *Coordinators) PartitionRemoved(topic string, partition int32) {
	if k := c.kindOfTopic[topic]; k != nil {
		k.runtime.Unload(partition)
		k.logs.Delete(partition)
	}
}

// TopicsRemoved is told the ids by name, after PartitionRemoved of all partitions. It keeps the map.
func (c *Coordinators) TopicsRemoved(topics map[string][16]byte) {
	c.tellGroups(func(m *group.Machine, t *coord.Turn) { m.TopicsDeleted(t, topics) })
}

// TopicsLoaded is told once, after the first complete list of topics is served.
func (c *Coordinators) TopicsLoaded() {
	c.topicsLoaded.Store(true)
	c.mode.topicsLoaded()
}

// DropDeletedTopics removes the offsets and share state of topics whose deletion a crash has interrupted. deleted is
// called on the goroutines of the shards.
func (c *Coordinators) DropDeletedTopics(deleted func(meta.UUID) bool) {
	c.shares.deletedTopics.Store(&deleted)
	c.shares.tellOfDeletion(func(m *share.Machine, t *coord.Turn) { m.DropTopics(t, c.shares.deleted) })
	c.tellGroups(func(m *group.Machine, t *coord.Turn) {
		m.DropDeletedTopics(t, func(id [16]byte) bool { return deleted(id) })
	})
}

func (c *Coordinators) topicIDOf(name string) [16]byte {
	if t := c.topics.Topic(name); t != nil {
		return t.ID()
	}
	return [16]byte{}
}

// allowed asks the authorizer whether the client of r may do operation.
func (c *Coordinators) allowed(r *codec.Request, operation auth.Operation, resource auth.ResourceType, name string) bool {
	return c.visible(r, operation, resource, name) || auth.Denied(c.authorizer, r.API.Name, r.Session.Principal, r.Session.RemoteHost, operation, resource, name)
}

// visible is allowed for what the request does not depend on: a denial is not told.
func (c *Coordinators) visible(r *codec.Request, operation auth.Operation, resource auth.ResourceType, name string) bool {
	return c.authorizer.Authorize(r.Session.Principal, r.Session.RemoteHost, operation, resource, name)
}

// offLoopWhenLarge runs a handler that only reads on the worker pool when the request
// is so large that it would hold up the other connections of the loop, or here when
// the pool is full: what it costs is bounded by the memory for responses.
func (c *Coordinators) offLoopWhenLarge(handle func(*codec.Request)) func(*codec.Request) {
	return func(r *codec.Request) {
		if len(r.Body) > limits.InlineBodyBytes && c.submitWork(codec.Guarded(r, c.logger, handle)) {
			return
		}
		handle(r)
	}
}
