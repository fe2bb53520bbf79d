package broker

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/broker/internal/served"
	"kaas/codec"
	"kaas/codec/batch"
	"kaas/internal/base/allowance"
	"kaas/internal/base/bufpool"
	"kaas/internal/base/delay"
	"kaas/internal/base/limits"
	"kaas/internal/base/millis"
	"kaas/internal/base/schematopic"
	"kaas/internal/base/skim"
	"kaas/logstore"
	"kaas/meta"
	"kaas/netio"
)

const (
	// producePartitionsKept is the most partitions for which a finished produce keeps its memory.
	producePartitionsKept = 2_048
	// producePartitionBytes is the memory for a producePartition and its part of the response.
	producePartitionBytes = 400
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
// the frame. A request that has to wait first goes into its connection's queue (produce_queue.go).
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
	// verify is set if the first batch of a transaction in a partition needs the coordinator's consent.
	verify bool
	// verification is the open question to the coordinator, or nil.
	verification *verification
	// refused is set if all partitions have the same error already.
	refused bool
	// awaitsMove is set if the request named a moving partition when it arrived. moveTimedOut is set
	// if it has waited for that in vain, and must not wait again.
	awaitsMove, moveTimedOut bool
	// needsDecoder is set if a batch must be recoded, or is too large to validate on the event loop.
	needsDecoder bool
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
	// inFrameOf is the connection while the appends are made in its OnFrame, else nil.
	inFrameOf *netio.Conn
	// pipelined is valid while inFrameOf is set; see pipelining.
	pipelined bool
	// onLoop is set while an event loop appends, which must not wait for the volume.
	onLoop bool
}

// commitState of a partition.
const (
	commitSettled  = iota // nothing to wait for: the result stands
	commitPending         // the waiter is with the log
	commitArrived         // commitError is set
	commitTimedOut        // REQUEST_TIMED_OUT was sent before the commit arrived
)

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
	siblings  int  // partitions of the topic, in the first one
	state     *served.Partition
	// batch is what remains to be appended, and nil once the partition has its result. It is a view
	// into the frame, unless it was recoded. Before prepare it has the records as they were sent.
	batch  []byte
	checks batchChecks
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

// batchChecks is what is known of a batch from the steps before its append, and from attempts that
// the log could not take yet.
type batchChecks struct {
	// invalid is the error of its validation or recoding. Such a batch never reaches the log.
	invalid error
	// guard is that of its verification (logstore.Partition.BeginVerification).
	guard uint64
	// validated is set if its records have been checked, so the log need not decompress them.
	validated bool
	// stamped is set if the broker has written the log append time into it, or has recoded it.
	stamped bool
	// unverified is set if it must wait for the coordinator of its transaction.
	unverified bool
}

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
	transactional := o.fill(&view)
	if refused := o.refusal(&view, transactional); refused != nil {
		o.refuse(refused, "")
		o.refused = true
	}
	o.start(connectionOf(request))
}

// prepare looks up the partitions and checks their batches, as far as that needs no wait.
func (o *produceOperation) prepare() {
	if o.refused {
		return
	}
	for i := range o.partitions {
		o.preparePartition(&o.partitions[i])
	}
	if o.transactionalID != "" && o.severalProducers() {
		o.refuse(kerr.InvalidProducerIDMapping, "Transactional records contained more than one producer ID")
	}
	if o.compressedBytes > 0 && !o.needsDecoder {
		o.needsDecoder = !o.validateInline()
	}
}

// appendBatches appends the batches that remain, and reports whether every partition has its result.
// It leaves out those that wait for the coordinator. On an event loop it stops at the first one that
// would wait for the volume.
func (o *produceOperation) appendBatches() (complete bool) {
	complete = true
	for i := range o.partitions {
		p := &o.partitions[i]
		if p.batch == nil {
			continue
		}
		if p.checks.unverified {
			complete = false
			continue
		}
		switch o.appendBatch(p) {
		case needsVolume:
			return false
		case needsVerification:
			p.checks.unverified = true
			complete = false
		}
	}
	return complete
}

// appended goes on when every partition has its offsets or its error.
func (o *produceOperation) appended() {
	if o.acks == -1 {
		o.awaitCommits(millis.Duration(o.timeoutMs))
		return
	}
	o.pending.Store(1)
	o.release()
}

// fill makes the partitions before anything is appended: a waiter must not move. One
// that is named again is taken as it is named last, and answered once (Kafka: the
// map in KafkaApis.handleProduceRequest).
func (o *produceOperation) fill(view *codec.ProduceView) (transactional bool) {
	if cap(o.partitions) < view.PartitionCount {
		o.partitions = make([]producePartition, view.PartitionCount)
		for i := range o.partitions {
			p := &o.partitions[i]
			p.waiter.Done, p.waiter.User = produceCommitted, p
		}
	}
	o.partitions, o.topics = o.partitions[:0], 0
	o.named.begin(view.PartitionCount)
	var head *producePartition // of the topic
	for it := view.Partitions(); it.Next(); {
		transactional = transactional || isTransactional(it.Partition.Records)
		if it.Partition.First {
			head = nil
		}
		n := len(o.partitions)
		if n > 0 || o.named.table != nil {
			if p := o.named.findProduced(o.partitions, &it.Partition); p != nil {
				p.batch = it.Partition.Records
				continue
			}
		}
		o.partitions = o.partitions[:n+1]
		p := &o.partitions[n]
		p.operation = o
		p.topicName, p.topicID, p.index = it.Partition.Topic, it.Partition.TopicID, it.Partition.Index
		if p.first, p.siblings = head == nil, 0; p.first {
			head = p
			o.topics++
		}
		head.siblings++
		p.code, p.message, p.records, p.state, p.batch = 0, "", nil, nil, it.Partition.Records
		p.baseOffset, p.logAppendTimeMs, p.logStartOffset = -1, -1, -1
		p.commit.Store(commitSettled)
		p.commitError = nil
	}
	return transactional
}

// refuse answers all partitions alike.
func (o *produceOperation) refuse(code *kerr.Error, message string) {
	for i := range o.partitions {
		p := &o.partitions[i]
		p.batch, p.state, p.message = nil, nil, message
		p.fail(code)
	}
}

// severalProducers says whether transactional batches come from more than one, which
// Kafka refuses before it looks at anything else (ReplicaManager.handleProduceAppend).
func (o *produceOperation) severalProducers() bool {
	var first batch.View
	for i := range o.partitions {
		v := batch.View(o.partitions[i].batch)
		switch {
		case !inTransaction(v):
		case first == nil:
			first = v
		case first.ProducerID() != v.ProducerID() || first.ProducerEpoch() != v.ProducerEpoch():
			return true
		}
	}
	return false
}

// refusal is the error that the whole request gets, before any partition is
// looked at.
func (o *produceOperation) refusal(view *codec.ProduceView, transactional bool) *kerr.Error {
	if o.version < produceLowestServed {
		return kerr.UnsupportedVersion
	}
	if transactional {
		o.transactionalID = transactionalID(o.request, view.TransactionalID)
		o.verify = o.version >= produceAddsPartitions || o.broker.Config.CurrentTransactionPartitionVerification() ||
			o.broker.Store.MayHaveEvictedProducers()
		if view.TransactionalID == nil || !o.broker.allowed(o.request, auth.OperationWrite, auth.ResourceTransactionalID, o.transactionalID) {
			return kerr.TransactionalIDAuthorizationFailed
		}
	}
	return nil
}

// isTransactional looks at the first batch of a partition, as Kafka's RequestUtils.
func isTransactional(records []byte) bool {
	first := batch.View(records)
	if len(first) < batch.HeaderBytes || first.Magic() != 2 || !first.IsTransactional() {
		return false
	}
	whole, _, _, _ := nextBatch(records)
	return whole != nil
}

// preparePartition checks the records that were sent for one partition. Afterwards the partition has
// its batch or its error.
func (o *produceOperation) preparePartition(p *producePartition) {
	b, records := o.broker, p.batch
	p.batch = nil
	l, unknown := b.catalog.Find(o.nameOf(p))
	p.state = l.Partition
	if unknown == kerr.UnknownTopicID {
		p.fail(unknown)
		return
	}
	if !o.mayWrite(p) {
		p.fail(kerr.TopicAuthorizationFailed)
		return
	}
	if unknown != nil {
		p.fail(unknown)
		return
	}
	one, refused, message := oneBatch(records, o.version)
	switch {
	case refused != nil:
		p.fail(refused)
		p.message = message
		return
	case o.acks < -1 || o.acks > 1:
		p.fail(kerr.InvalidRequiredAcks)
		return
	case p.state.Reserved && p.state.TopicName == schematopic.Name:
		p.fail(kerr.InvalidTopicException)
		p.message = schematopic.ErrOwned.Error() + "; change schemas through its REST API"
		return
	case p.state.Reserved && string(o.request.ClientID) != adminClientID:
		p.fail(kerr.InvalidTopicException)
		return
	case len(one) > bufpool.HugeBytes && b.tooLargeToRewrite(p.state, one):
		p.fail(kerr.RecordListTooLarge)
		p.message = "The batch is too large to be compacted or recompressed within the broker's " +
			"memory limit. Send smaller batches, or give the broker eight times the batch's size."
		return
	}
	p.batch = one
	if len(one) < batch.HeaderBytes {
		return // its append refuses it
	}
	if batch.View(one).Compression() != batch.None {
		o.compressedBytes += len(one)
	}
	if p.state.Log.WantsRecode(one) {
		o.needsDecoder = true
	}
}

// tooLargeToRewrite reports whether the broker would have to hold more copies of a batch than fit.
func (b *Broker) tooLargeToRewrite(state *served.Partition, one []byte) bool {
	return int64(len(one)) > allowance.LargestItemBytes(&b.memory) &&
		(state.Log.Config().CleanupCompact || state.Log.WantsRecode(one))
}

func (o *produceOperation) nameOf(p *producePartition) served.PartitionName {
	return served.PartitionName{ByID: o.version >= produceWithTopicIDs, Topic: p.topicName, TopicID: p.topicID, Index: p.index}
}

// appendOutcome is how an attempt to append a batch has ended.
type appendOutcome uint8

const (
	// hasResult means that the partition has its offsets or its error.
	hasResult appendOutcome = iota
	// needsVolume means that an event loop would have had to wait for the volume.
	needsVolume
	// needsVerification means that the coordinator of the transaction must be asked first.
	needsVerification
)

// appendBatch tries to append the batch of one partition.
func (o *produceOperation) appendBatch(p *producePartition) appendOutcome {
	// The leader may have changed while the request was in the queue.
	if code := o.broker.catalog.Recheck(p.state).Err(); code != nil {
		o.releaseBatch(p)
		p.fail(code)
		return hasResult
	}
	if p.checks.invalid != nil {
		if o.verify && inTransaction(p.batch) && p.checks.guard == 0 {
			// As in Kafka, the coordinator hears even of an invalid batch, and its error comes first.
			return needsVerification
		}
		o.rejectInvalid(p)
		return hasResult
	}
	result, err := p.state.Log.TryAppend(p.batch, logstore.AppendOptions{
		Origin:       logstore.OriginClient,
		LeaderEpoch:  p.state.Log.LeaderEpoch(),
		Verify:       o.verify,
		Guard:        p.checks.guard,
		Stamped:      p.checks.stamped,
		Validated:    p.checks.validated,
		Loop:         o.request.Loop,
		Pipelined:    o.pipelined,
		AwaitsCommit: o.acks == -1,
		NoWait:       o.onLoop,
	})
	if err != nil {
		return o.appendRefused(p, err, result.LogAppendTimeMs >= 0)
	}
	if !result.Duplicate {
		p.state.BytesIn.Add(int64(len(p.batch)))
		p.state.RecordsIn.Add(result.LastOffset - result.BaseOffset + 1)
	}
	o.releaseBatch(p)
	p.baseOffset, p.logAppendTimeMs, p.logStartOffset = result.BaseOffset, result.LogAppendTimeMs, result.LogStartOffset
	if c := o.inFrameOf; c != nil && result.BeganCommit && o.acks == -1 {
		c.YieldWhenIdle()
	}
	if o.acks == -1 {
		p.waiter.Offset = result.LastOffset + 1
		p.waiter.OpenCount = result.OpenCount
		p.commit.Store(commitPending)
	} else if p.state.Log.HighWatermark() <= result.LastOffset {
		connectionOf(o.request).earlyAckAt = o.request.ReceivedAt
	}
	return hasResult
}

// appendRefused handles an error of the log. stamped says that the log has written its append time
// into the batch.
func (o *produceOperation) appendRefused(p *producePartition, err error, stamped bool) appendOutcome {
	p.checks.stamped = p.checks.stamped || stamped
	if errors.Is(err, logstore.ErrWouldBlock) {
		return needsVolume
	}
	unverified := errors.Is(err, logstore.ErrUnverified)
	if unverified && !errors.Is(err, logstore.ErrInvalidProducerEpoch) {
		return needsVerification
	}
	o.releaseBatch(p)
	if unverified {
		p.fail(kerr.InvalidProducerEpoch) // as the coordinator would, without a log start offset
	} else {
		p.appendFailed(o.broker, o.limitRecordErrors(err))
	}
	return hasResult
}

// rejectInvalid gives a partition the error that the validation or recoding of its batch has found.
func (o *produceOperation) rejectInvalid(p *producePartition) {
	p.appendFailed(o.broker, p.checks.invalid)
	o.releaseBatch(p)
}

func (o *produceOperation) mayWrite(p *producePartition) bool {
	name := ""
	switch {
	case p.state != nil:
		name = p.state.TopicName
	case o.version >= produceWithTopicIDs:
		name = o.broker.catalog.TopicName(p.topicID)
	default:
		name = string(p.topicName)
	}
	return o.broker.allowed(o.request, auth.OperationWrite, auth.ResourceTopic, name)
}

func (p *producePartition) fail(code *kerr.Error) { p.code = code.Code }

// appendFailed takes over what the log says (Kafka: ReplicaManager.appendToLocalLog):
// the log start offset goes with the errors that come from the records' content.
func (p *producePartition) appendFailed(b *Broker, err error) {
	if gone := b.catalog.NoLongerServed(p.state); gone != nil {
		err = gone // that is why the log was closed
	}
	code := kafkaError(err)
	p.code = code.Code
	switch code {
	case kerr.UnknownTopicOrPartition, kerr.NotLeaderForPartition, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.CorruptMessage, kerr.KafkaStorageError:
	default:
		p.logStartOffset = p.state.Log.LogStartOffset()
	}
	var rejected *logstore.RejectedError
	if errors.As(err, &rejected) {
		p.records, p.message = rejected.Records, rejected.Message
	}
	if errors.Is(err, logstore.ErrMirrored) {
		p.message = err.Error()
	}
	if errors.Is(err, logstore.ErrNoProducerMemory) {
		p.message = err.Error()
		b.data.faults.Warn(b.Logger, "a new producer or transaction was refused", "topic", p.state.TopicName, "error", err)
	}
	if errors.Is(err, logstore.ErrWrongCRC) {
		end := p.state.Log.LogEndOffset()
		p.message = fmt.Sprintf("The batch for %s-%d does not match its CRC and was not appended at offset %d.", p.state.TopicName, p.index, end)
		b.data.faults.Warn(b.Logger, "a produced batch does not match its CRC and was refused", "topic", p.state.TopicName, "partition", p.index, "offset", end)
	}
	b.storageFault("append failed", p.state.TopicName, p.index, code, err)
}

// oneBatch cuts the one batch out of the records of a partition.
func oneBatch(records []byte, version int16) (one []byte, refused *kerr.Error, message string) {
	one, rest, refused, message := nextBatch(records)
	if refused != nil || one == nil {
		if skim.Dropped(records) {
			// Not MESSAGE_TOO_LARGE, after which the Java producer splits its batches and retries.
			return nil, kerr.RecordListTooLarge, "The request is too large for the broker's memory " +
				"limit. Send smaller requests, or give the broker five times the request's size."
		}
		return nil, orInvalidRecord(refused), message
	}
	view := batch.View(one)
	if view.Magic() != 2 {
		return nil, kerr.InvalidRecord, ""
	}
	if version < produceWithZstd && view.Compression() == batch.Zstd {
		return nil, kerr.UnsupportedCompressionType, ""
	}
	if len(rest) > 0 {
		if second, _, refused, _ := nextBatch(rest); refused != nil || second != nil {
			return nil, orInvalidRecord(refused), ""
		}
	}
	return one, nil, ""
}

func orInvalidRecord(code *kerr.Error) *kerr.Error {
	if code == nil {
		return kerr.InvalidRecord
	}
	return code
}

// The least that Kafka's ByteBufferLogInputStream looks at: offset i64, size i32
// (of what follows it), leader epoch or CRC i32, magic i8.
const (
	batchOverheadBytes = 12
	batchMagicAt       = 16
	leastBatchSize     = 14 // of a record of magic 0
)

// nextBatch answers nil without an error when the bytes hold no whole batch.
func nextBatch(b []byte) (one, rest []byte, refused *kerr.Error, message string) {
	if len(b) < batchOverheadBytes {
		return nil, nil, nil, ""
	}
	size := int(int32(uint32(b[8])<<24 | uint32(b[9])<<16 | uint32(b[10])<<8 | uint32(b[11])))
	if size < leastBatchSize {
		return nil, nil, kerr.CorruptMessage, fmt.Sprintf("Record size %d is less than the minimum record overhead (%d)", size, leastBatchSize)
	}
	if len(b) <= batchMagicAt {
		return nil, nil, nil, ""
	}
	if magic := int8(b[batchMagicAt]); magic < 0 || magic > 2 {
		return nil, nil, kerr.CorruptMessage, fmt.Sprintf("Invalid magic found in record: %d", magic)
	}
	end := batchOverheadBytes + size
	if end > len(b) {
		return nil, nil, nil, ""
	}
	return b[:end:end], b[end:], nil, ""
}

// awaitCommits hands the waiters to the logs. From the first one on other
// goroutines may touch the operation.
func (o *produceOperation) awaitCommits(timeout time.Duration) {
	waiting := int32(0)
	for i := range o.partitions {
		if o.partitions[i].commit.Load() == commitPending {
			waiting++
		}
	}
	o.pending.Store(waiting + 1)
	if waiting > 0 {
		o.releaseFrame()
		for i := range o.partitions {
			if p := &o.partitions[i]; p.waiter.Offset > 0 {
				p.state.Log.WhenCommitted(&p.waiter)
			}
		}
		if o.pending.Load() > 1 {
			o.timer = o.broker.data.produceDeadlines.Of(o.request.Loop)
			o.timer.Add(&o.deadline, max(timeout, limits.ProduceTimeoutFloor))
		}
	}
	o.release()
}

// releaseFrame keeps of the request what its answer needs, the names of its topics.
// The records are in their logs; held until the commit, their memory would be cold
// when it is read into again, and as much as all producers have in flight. What
// dispatch has reserved stays: it also bounds what waits for a slow disk.
func (o *produceOperation) releaseFrame() {
	var name []byte
	for i := range o.partitions {
		p := &o.partitions[i]
		if p.first {
			o.names = append(o.names, p.topicName...) // when it grows, earlier names keep the old array
			name = o.names[len(o.names)-len(p.topicName):]
		}
		p.topicName = name
	}
	o.request.ReleaseFrame()
}

// produceCommitted is the Done of every waiter.
func produceCommitted(w *logstore.Waiter, err error) {
	p := w.User.(*producePartition)
	o := p.operation
	p.commitError = err
	p.commit.CompareAndSwap(commitPending, commitArrived)
	switch {
	case o.pending.Add(-1) > 0:
	case o.replied.Load(): // by the timer
		o.finish()
	default:
		o.connection.Continue(&o.finishing, o.lone)
	}
}

// release drops one reference to the operation.
func (o *produceOperation) release() {
	if o.pending.Add(-1) == 0 {
		o.finish()
	}
}

// finish responds, unless the timer has, and recycles the operation. It has no references left.
func (o *produceOperation) finish() {
	if o.timer != nil {
		// After this the timer does not know the operation: Expire takes no reference when
		// none is left, and runs under the lock that Cancel takes.
		o.timer.Cancel(&o.deadline)
	}
	if o.replied.CompareAndSwap(false, true) {
		redirected := o.settleCommits()
		if redirected && o.holdRefusal() {
			return
		}
		o.reply(redirected)
	}
	o.recycle()
}

// Expire implements delay.Expirer: it takes a reference, unless the last one is gone.
func (o *produceOperation) Expire() bool {
	for {
		n := o.pending.Load()
		if n == 0 {
			return false
		}
		if o.pending.CompareAndSwap(n, n+1) {
			return true
		}
	}
}

// Expired responds with REQUEST_TIMED_OUT for the partitions that are not committed. The waiters stay
// with their logs, and the last one recycles the operation.
func (o *produceOperation) Expired() {
	if o.replied.CompareAndSwap(false, true) {
		for i := range o.partitions {
			p := &o.partitions[i]
			if p.commit.CompareAndSwap(commitPending, commitTimedOut) {
				p.code = kerr.RequestTimedOut.Code
			}
		}
		o.reply(o.settleCommits())
	}
	o.release()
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
	o.transactionalID, o.verify, o.needsDecoder = "", false, false
	o.compressedBytes, o.recordErrors, o.refused, o.moveTimedOut = 0, 0, false, false
	o.replied.Store(false)
	producePool.Put(o)
}
