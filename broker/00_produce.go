package broker

import (
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/served"
	"kaas/codec"
	"kaas/codec/batch"
	"kaas/internal/bufpool"
	"kaas/internal/delay"
	"kaas/internal/limits"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/meta/schemacheck"
	"kaas/netio"
)

const (
	// producePartitionsKept is the most partitions for which a finished produce keeps its memory.
	producePartitionsKept = 2_048
	// producePartitionBytes is the memory for a producePartition and its part of the response.
	producePartitionBytes = 416
	// produceNameBytesKept is the memory for topic names that a pooled produce keeps: 16 of the longest.
	produceNameBytesKept = 4 << 10
)

// Produce (key 0), v3 to v13. v0 to v2 are advertised, because librdkafka chooses its codecs by the
// range. They get UNSUPPORTED_VERSION for each partition, where Kafka closes the connection.
//
//	v5   log start offset in the response
//	v7   zstd; earlier versions get UNSUPPORTED_COMPRESSION_TYPE
//	v8   per-record errors and error message (KIP-467)
//	v9   flexible
//	v10  current leader and its endpoint with NOT_LEADER_OR_FOLLOWER (KIP-951)
//	v11  the producer knows TRANSACTION_ABORTABLE
//	v12  writing to a partition adds it to the transaction (KIP-890)
//	v13  topic ids; an unknown one gets UNKNOWN_TOPIC_ID
//
// The handler runs on the event loop. It appends every partition's batch, patching the offsets into
// the frame. A request that has to wait goes into its connection's queue; see producePhase.
// The response depends on acks:
//
//	acks=0   There is none. Any error closes the connection.
//	acks=1   It leaves after the append.
//	acks=-1  It leaves when all partitions are committed. Those not committed by the timeout get
//	         REQUEST_TIMED_OUT, and their records stay in the log. The response to a duplicate waits
//	         for the commit of the original.
//
// As in Kafka (ProduceRequest.validateRecords), a partition must have exactly one batch. No batch,
// two batches, and magic 0 or 1 get INVALID_RECORD. Bytes after the batch that are too few for
// another one are ignored. Null records get INVALID_RECORD too, where Kafka never responds.

const produceKey = 0

// Produce versions at which the request or the answer changes.
const (
	produceLowestServed     = 3
	produceWithLogAppend    = 2
	produceWithThrottle     = 1
	produceWithLogStart     = 5
	produceWithZstd         = 7
	produceWithRecordErrors = 8
	produceFlexible         = 9
	produceWithLeader       = 10
	produceKnowsAbortable   = 11
	produceAddsPartitions   = 12
	produceWithTopicIDs     = 13
)

// adminClientID is the client id that may write to internal topics (Kafka:
// AdminUtils.ADMIN_CLIENT_ID).
const adminClientID = "__admin_client"

func (b *Broker) produceAPI() codec.API {
	return codec.API{Key: produceKey, Name: "Produce", MinVersion: 0, MaxVersion: 13, Class: codec.TwoPhase,
		Note:          "v0–v2 are advertised for librdkafka and return UNSUPPORTED_VERSION",
		EstimateBytes: func(codec.Header, int) int { return 4096 },
		Handle:        b.handleProduce,
	}
}

// producePhase is the next step of a Produce request. It only advances, and may skip steps. The event
// loop takes those that need no wait, and the connection's queue the others (produce_queue.go).
type producePhase uint8

const (
	// produceAwaitingMove waits for a partition that changes its leader (moving.go), and then prepares
	// the batches (produce_prepare.go). Without such a partition the event loop prepares them at once.
	produceAwaitingMove producePhase = iota
	// produceDecoding recodes batches, or validates those that are too much work for an event loop
	// (produce_decode.go, produce_schemas.go).
	produceDecoding
	// produceAppending appends the batches (produce_append.go).
	produceAppending
	// produceVerifying waits for the transaction coordinator, and appends the batches that needed its
	// consent (produce_transaction.go).
	produceVerifying
	// produceCommitting has a result for every partition. It waits for the commits (produce_commit.go)
	// and responds (produce_reply.go).
	produceCommitting
)

// produceOperation is one Produce request in progress. It is pooled.
//
// Until its batches are appended it has one owner: the event loop, then perhaps the connection's
// queue. Afterwards pending counts the references to it: the owner's, one for each waiter, and the
// timer's while that responds. The goroutine that drops the last one finishes it, or has its event
// loop do so (on_loop.go). The goroutine that sets replied sends the response.
type produceOperation struct {
	// The fields that a commit touches come first, to keep them in one cache line.

	pending atomic.Int32
	replied atomic.Bool
	// lone is set if the commit may respond itself; see connection.isLone.
	lone       bool
	connection *connection
	finishing  delay.Job // runs finish

	broker    *Broker
	request   *codec.Request
	version   int16
	acks      int16
	timeoutMs int32
	topics    int // with at least one partition
	// transactionalID is "" unless there are transactional batches.
	transactionalID string
	phase           producePhase
	// moveTimedOut is set if the request has waited for a move in vain, and must not wait again.
	moveTimedOut bool
	// options are those of the next append. NoWait is set while an event loop appends.
	options logstore.AppendOptions
	// verification is the open question to the coordinator in produceVerifying.
	verification *verification
	// backlogBytes is what the request counts in its connection's backlog.
	backlogBytes    int32
	compressedBytes int // of all batches
	recordErrors    int // of all partitions
	budget          batch.Budget
	partitions      []producePartition
	named           namedPartitions
	names           []byte // of the topics, after releaseFrame
	deadline        delay.Deadline
	timer           *delay.Timer // set once deadline was added to it
	// validatesSchemas says that some partition has schemaRules. checkedBytes is the size of the
	// uncompressed batches of which more than the ids are checked.
	validatesSchemas bool
	checkedBytes     int
	schemaCheck      schemacheck.Check
	// inFrameOf is the connection while the appends are made in its OnFrame, else nil.
	inFrameOf *netio.Conn
}

// producePartition is one partition of a produce with its result.
type producePartition struct {
	waiter    logstore.Waiter
	operation *produceOperation
	commit    atomic.Uint32
	// commitError is written before commit becomes commitArrived and read after.
	commitError error

	topicName []byte // view into the frame, or into the operation's names
	topicID   meta.UUID
	index     int32
	first     bool // of its topic
	// unverified is set if the batch must wait for the coordinator of its transaction.
	unverified bool
	siblings   int // partitions of the topic, in the first one
	state      *served.Partition
	// batch is what remains to be appended, and nil once the partition has its result. It is a view
	// into the frame, unless it was recoded. Before prepare it has the records as they were sent.
	batch []byte
	// The validation or recoding of the batch sets checked, or invalid if the log must not get it.
	checked logstore.Checked
	invalid error
	// schemaRules is the topic's configuration if that has schema validation.
	schemaRules *config.Topic
	// guard is that of the batch's verification (Producers.BeginVerification).
	guard uint64
	// recodeBuffer is the buffer of a recoded batch. waitingBytes is what that batch is charged while
	// it may wait for a coordinator.
	recodeBuffer *bufpool.Buf
	waitingBytes int

	code            int16
	message         string // "": null
	records         []logstore.RecordError
	baseOffset      int64
	logAppendTimeMs int64
	logStartOffset  int64
}

// needsCheck reports whether the batch has yet to be validated.
func (p *producePartition) needsCheck() bool { return p.checked.Records == nil && p.invalid == nil }

func (p *producePartition) fail(code *kerr.Error) { p.code = code.Code }

var producePool sync.Pool // of *produceOperation

func newProduceOperation() *produceOperation {
	if o, pooled := producePool.Get().(*produceOperation); pooled {
		return o
	}
	o := new(produceOperation)
	o.deadline.Owner = o
	o.finishing.Run = o.finish
	return o
}

func (b *Broker) handleProduce(request *codec.Request) {
	view, err := codec.ParseProduce(request.Version, request.Body)
	if err != nil {
		request.Fail(fmt.Errorf("produce v%d: %w", request.Version, err))
		return
	}
	if view.PartitionCount > limits.ProducePartitions {
		request.Fail(fmt.Errorf("produce to %d partitions: at most %d are allowed in one request", view.PartitionCount, limits.ProducePartitions))
		return
	}
	if !request.Need(int64(view.PartitionCount) * producePartitionBytes) {
		return // it waits for memory and is handled again
	}
	o := newProduceOperation()
	o.broker, o.request, o.version, o.acks, o.timeoutMs = b, request, request.Version, view.Acks, view.TimeoutMs
	o.options = logstore.AppendOptions{
		Loop: request.Loop, AwaitsCommit: view.Acks == -1, AcknowledgesEarly: view.Acks == 1,
	}
	transactional := o.fill(&view)
	switch refusal := o.refusal(&view, transactional); {
	case refusal != nil:
		o.refuse(refusal, "")
		o.phase = produceAppending // it has no batches left, and only keeps its place in the order
	case o.namesMovingPartition():
		o.phase = produceAwaitingMove
	default:
		// This also runs for a request that will wait, in parallel with the appends before it.
		o.prepare()
	}
	o.start(connectionOf(request))
}

func (o *produceOperation) nameOf(p *producePartition) served.PartitionName {
	return served.PartitionName{ByID: o.version >= produceWithTopicIDs, Topic: p.topicName, TopicID: p.topicID, Index: p.index}
}

func (o *produceOperation) recycle() {
	for i := range o.partitions {
		p := &o.partitions[i]
		p.waiter.Offset = 0
		o.releaseBatch(p)
		p.operation, p.topicName, p.state, p.batch, p.records, p.commitError = nil, nil, nil, nil, nil, nil
	}
	o.partitions = o.partitions[:0]
	if cap(o.partitions) > producePartitionsKept {
		o.partitions = nil
	}
	o.names = o.names[:0]
	if cap(o.names) > produceNameBytesKept {
		o.names = nil
	}
	o.named.end()
	o.broker, o.connection, o.timer = nil, nil, nil
	o.transactionalID, o.compressedBytes, o.recordErrors, o.moveTimedOut = "", 0, 0, false
	o.validatesSchemas, o.checkedBytes = false, 0
	o.replied.Store(false)
	producePool.Put(o)
}
