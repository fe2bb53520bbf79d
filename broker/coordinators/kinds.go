package coordinators

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/codec"
	"kaas/coord"
	"kaas/coord/group"
	"kaas/coord/txn"
	"kaas/meta"
	"kaas/obs"
)

// addKinds fills the table of coordinators. A kind may send events to those above it, so Close
// goes from the last to the first.
func (c *Coordinators) addKinds() {
	c.kindOfTopic, c.kindOfKeyType = map[string]*kind{}, map[int8]*kind{}
	c.addShareKind()
	c.groups = addKind(c, c.groupMachines(), &kind{
		name: "group", topic: meta.ConsumerOffsetsTopic, keyType: coordinatorGroup, errorCode: group.ErrorCode,
		checkKey: c.needsDescribe(auth.ResourceGroup, kerr.GroupAuthorizationFailed), heartbeats: true,
	})
	c.transactions = addKind(c, c.transactionMachines(), &kind{
		name: "transaction", topic: meta.TransactionStateTopic, keyType: coordinatorTransaction, errorCode: txn.ErrorCode,
		checkKey: c.needsDescribe(auth.ResourceTransactionalID, kerr.TransactionalIDAuthorizationFailed),
	})
}

// kind is one row of the table: a coordinator with a shard for each partition of an internal topic.
type kind struct {
	name      string // the label in metrics
	topic     string
	keyType   int8                                           // in FindCoordinator
	checkKey  func(r *codec.Request, key string) *kerr.Error // may the client find this key's coordinator?
	errorCode func(error) int16                              // for an event that coord refuses

	topics  Topics
	runtime interface {
		Load(shard int32, log coord.Log)
		Unload(shard int32)
		Shards() []int32
		Close(context.Context) error
	}
	logs  sync.Map                      // of the shards: int32 to *logstore.Partition
	loads atomic.Pointer[obs.Histogram] // nil until Metrics is called

	heartbeats bool // its shards answer them, so they must not wait for the volume
}

// coordinator is a kind together with the type of its machines.
type coordinator[M coord.Machine] struct {
	*kind
	*coord.Runtime[M]
}

func addKind[M coord.Machine](c *Coordinators, newMachine func(shard int32) M, k *kind) coordinator[M] {
	runtime := coord.NewRuntime(coord.Options[M]{
		NewMachine: newMachine, Logger: c.logger.With("room", "coord", "coordinator", k.name), Clock: c.clock,
		QueueAppends: k.heartbeats,
		Loaded: func(_ int32, records int64, took time.Duration) {
			c.counters.loadedRecords.Add(records)
			if h := k.loads.Load(); h != nil {
				h.Update(took.Seconds())
			}
		},
	})
	k.topics, k.runtime = c.topics, runtime
	c.kinds, c.kindOfTopic[k.topic], c.kindOfKeyType[k.keyType] = append(c.kinds, k), k, k
	return coordinator[M]{k, runtime}
}

// partitionOf is the key's shard. It is false until FindCoordinator has created the topic.
func (k *kind) partitionOf(key string) (txn.TopicPartition, bool) {
	topic := k.topics.Topic(k.topic)
	if topic == nil {
		return txn.TopicPartition{}, false
	}
	return txn.TopicPartition{Topic: k.topic, Partition: coord.PartitionFor(key, int32(topic.Partitions()))}, true
}

// submit routes an event to the key's shard. failed is called instead of run, perhaps on another
// goroutine, with the error code for the client.
func (k coordinator[M]) submit(key string, run func(M, *coord.Turn), failed func(code int16)) {
	k.submitBrief(key, nil, run, failed)
}

// submitBrief is submit with coord.Event.Brief.
func (k coordinator[M]) submitBrief(
	key string, brief func(M, *coord.Turn) bool, run func(M, *coord.Turn), failed func(code int16),
) {
	shard, ok := k.partitionOf(key)
	if !ok {
		failed(kerr.NotCoordinator.Code)
		return
	}
	k.Submit(shard.Partition, coord.Event[M]{Key: key, Run: run, Brief: brief, Refused: func(err error) { failed(k.errorCode(err)) }})
}

// listShards joins the lists of all shards that are here. If one fails, done gets its code and no list.
// A shard that has moved away is listed by its new coordinator.
func listShards[M coord.Machine, T any](r *codec.Request, k coordinator[M], list func(M, *coord.Turn, func([]T, error)), done func([]T, int16)) {
	var lists [][]T
	var code int16
	shards := k.Shards()
	all := newGather(len(shards), func() {
		if code != 0 {
			lists = nil
		}
		done(slices.Concat(lists...), code)
	})
	part := func(items []T, err error) {
		all.part(func() {
			lists = append(lists, items)
			if err != nil && !errors.Is(err, coord.ErrNotCoordinator) {
				code = k.errorCode(err)
			}
		})
	}
	run := reserving(r, func(m M, t *coord.Turn) { list(m, t, coord.Once2(t, part)) }, func(int16) { part(nil, coord.ErrOverloaded) })
	for _, shard := range shards {
		k.Submit(shard, coord.Event[M]{Run: run, Refused: func(err error) { part(nil, err) }})
	}
}
