package broker

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/codec"
	"kaas/codec/batch"
	"kaas/internal/base/allowance"
	"kaas/internal/base/bufpool"
	"kaas/internal/base/delay"
	"kaas/internal/base/limits"
	"kaas/internal/base/millis"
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
	// produceNameBytesKept is the room for names of topics that a pooled produce keeps: 16 of the longest.
	produceNameBytesKept = 4 << 10
)

// Produce (key 0), v3 to v13; v0 to v2 are advertised, since librdkafka chooses
// its codecs by the range, and answered 35 for each partition (Kafka closes).
//
//	v5   log start offset in the answer
//	v7   zstd; below it 76
//	v8   per-record errors and error message (KIP-467)
//	v9   flexible
//	v10  current leader and its endpoint with 6 (KIP-951)
//	v11  the producer knows TRANSACTION_ABORTABLE
//	v12  writing to a partition adds it to the transaction (KIP-890)
//	v13  topic ids: 100 for an unknown one
//
// The handler runs on the event loop: it appends every partition, patching
// offsets into the frame, and answers
//
//	acks=0   never; any error closes the connection
//	acks=1   after the append
//	acks=-1  when the commit covers the last partition, or with 7 for those that it
//	         does not cover at the timeout; they stay appended. The answer to a
//	         duplicate waits for the commit of the original.
//
// The first batch of a transaction in a partition waits for the transaction's
// coordinator, see produce_transaction.go. Large compressed batches are validated
// by a worker, see produce_recode.go. Appends that may have to wait for the volume
// leave the event loop, see offloop.go.
//
// Exactly one batch a partition: none or two are 87, as are magic 0 and 1; bytes
// behind the batch that are too few for another one are ignored, all as Kafka
// (ProduceRequest.validateRecords). A null instead of records is 87 too, where
// Kafka never answers.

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

// produceOperation is one Produce on its way. Pooled.
//
// Life: pending counts who may still touch it: the handler, each waiter, and the
// timer while it answers. Who takes it to 0 answers, if nobody did, and recycles.
// replied says who answers: the one that sets it.
type produceOperation struct {
	broker    *Broker
	request   *codec.Request
	version   int16
	acks      int16
	timeoutMs int32
	topics    int // with at least one partition
	// transactionalID is "" unless there are transactional batches.
	transactionalID string
	// behindTransactions: this or an earlier request of the connection may wait for a coordinator.
	behindTransactions bool
	// verify: the first batches of transactions need the coordinator's word.
	verify bool
	// refused: all partitions have the same error already.
	refused bool
	// holdExpired: the request has waited for a move in vain, and does not wait again.
	holdExpired bool
	// needsWorker: some batch has to be encoded anew, or is too large to be decompressed on the event loop.
	needsWorker     bool
	compressedBytes int // of all batches
	decoded         int // partitions that the workers are done with
	recordErrors    int // of all partitions
	budget          batch.Budget
	recoder         delay.Job
	partitions      []producePartition
	named           namedPartitions
	names           []byte // of the topics, after releaseFrame
	pending         atomic.Int32
	replied         atomic.Bool
	deadline        delay.Deadline
	timed           bool // deadline was added
	// inFrameOf is the connection while the appends are made in its OnFrame, else nil.
	inFrameOf *netio.Conn
	// pipelined is valid while inFrameOf is set; see pipelining.
	pipelined bool
	// noWait is set while an event loop appends, and wouldBlock when a log has refused that.
	noWait, wouldBlock bool
}

// commitState of a partition.
const (
	commitSettled  = iota // nothing to wait for: the result stands
	commitPending         // the waiter is with the log
	commitArrived         // commitError is set
	commitTimedOut        // answered with 7 before the commit arrived
)

// producePartition is one partition of a produce with its result.
type producePartition struct {
	waiter    logstore.Waiter
	operation *produceOperation

	topicName []byte // view into the frame, or into the operation's names
	topicID   meta.UUID
	index     int32
	first     bool // of its topic
	siblings  int  // partitions of the topic, in the first one
	state     *partitionState
	// batch is a view into the frame while it is to be appended, then nil; before
	// prepare what came as records.
	batch   []byte
	guard   uint64 // of its verification
	stamped bool   // batch, by an append that it could not be taken by yet, or when it was encoded anew
	// validated: the records of batch were checked, and its append need not decompress them.
	validated bool
	// recoded is the room of batch, when that was encoded anew; grownBytes is its size if it waits for a coordinator.
	recoded    *bufpool.Buf
	grownBytes int
	// refused is why batch could not be validated or encoded anew.
	refused error

	code            int16
	message         string // "": null
	records         []logstore.RecordError
	baseOffset      int64
	logAppendTimeMs int64
	logStartOffset  int64

	commit atomic.Uint32
	// commitError is written before commit becomes commitArrived and read after.
	commitError error
}

var producePool sync.Pool // of *produceOperation

func newProduceOperation() *produceOperation {
	if o, pooled := producePool.Get().(*produceOperation); pooled {
		return o
	}
	o := new(produceOperation)
	o.deadline.Owner = o
	o.recoder.Run = o.runRecode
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
	conn := connectionOf(request)
	conn.transactional = conn.transactional || transactional
	o.behindTransactions = conn.transactional
	if refused := o.refusal(&view, transactional); refused != nil {
		o.refuse(refused, "")
		o.refused = true
	}
	if !b.data.held.hold(o) {
		o.begin(true)
	}
}

// begin looks at the partitions and appends, or passes the request to the goroutine that will. The caller
// is the connection's event loop, or has the connection's turn.
func (o *produceOperation) begin(onLoop bool) {
	b := o.broker
	if !o.refused {
		for i := range o.partitions {
			o.prepare(&o.partitions[i])
		}
		if o.transactionalID != "" && o.severalProducers() {
			o.refuse(kerr.InvalidProducerIDMapping, "Transactional records contained more than one producer ID")
		}
	}
	if o.compressedBytes > 0 {
		o.validateInline()
	}
	if b.data.offLoop.enabled && (o.needsWorker || o.behindTransactions) || b.data.offLoop.has(o.request.Session.ID) {
		b.data.offLoop.submit(o, (*produceOperation).decodeOffLoop)
		return
	}
	if b.data.recoding.queue(o) {
		return // goes on when the requests of its connection before it have appended theirs
	}
	if o.needsWorker {
		b.data.recoding.begin(o)
		return
	}
	if o.queuedTransaction() {
		return
	}
	if connection := connectionOf(o.request); onLoop && connection.inFrame {
		o.deferWakes(&connection.wakes)
		o.inFrameOf = connection.conn
		o.pipelined = connection.conn != nil && connection.pipelining.next(connection.conn.InFlight())
	}
	o.noWait = true
	o.append()
}

// queuedTransaction puts a request behind those of its connection that wait for a coordinator; false: it can go on.
func (o *produceOperation) queuedTransaction() bool {
	return o.behindTransactions && o.broker.data.transactions.Queue(o.request.Session.ID, o)
}

// deferWakes leaves the wake of fetches to the end of what came at once.
func (o *produceOperation) deferWakes(wakes *deferredWakes) {
	for i := range o.partitions {
		if p := &o.partitions[i]; p.batch != nil && p.state.purgatory.waiting.Load() > 0 {
			wakes.hold(p.state)
		}
	}
}

// append does all partitions and waits for the commits that they need.
func (o *produceOperation) append() {
	verified := o.appendVerified()
	o.inFrameOf, o.noWait = nil, false
	if o.wouldBlock {
		o.wouldBlock = false
		o.broker.data.offLoop.submit(o, (*produceOperation).decodeOffLoop)
		return
	}
	if !verified {
		o.askCoordinator()
		return
	}
	o.appended()
}

// appendVerified appends all partitions but those that the coordinator has to be
// asked about; false: there are some.
func (o *produceOperation) appendVerified() bool {
	all := true
	for i := 0; i < len(o.partitions) && !o.wouldBlock; i++ {
		if p := &o.partitions[i]; p.batch != nil && !o.appendOne(p) {
			all = false
		}
	}
	return all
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
		p.code, p.message, p.records, p.state, p.batch, p.guard, p.stamped = 0, "", nil, nil, it.Partition.Records, 0, false
		p.baseOffset, p.logAppendTimeMs, p.logStartOffset, p.validated = -1, -1, -1, false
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
		case len(v) < batch.HeaderBytes || !v.IsTransactional() || !v.HasProducerID():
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

// prepare looks at the records that came for one partition, on the event loop:
// afterwards it has its batch, or its error.
func (o *produceOperation) prepare(p *producePartition) {
	b, records := o.broker, p.batch
	p.batch = nil
	l, unknown := b.leadership(o.nameOf(p))
	p.state = l.served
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
	case meta.IsInternalTopicName(p.state.topicName) && string(o.request.ClientID) != adminClientID:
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
	if p.state.log.WantsRecode(one) {
		o.needsWorker = true
	}
}

// tooLargeToRewrite reports whether the broker would have to hold more copies of a batch than fit.
func (b *Broker) tooLargeToRewrite(state *partitionState, one []byte) bool {
	return int64(len(one)) > allowance.LargestItemBytes(&b.memory) &&
		(state.log.Config().CleanupCompact || state.log.WantsRecode(one))
}

func (o *produceOperation) nameOf(p *producePartition) partitionName {
	return partitionName{byID: o.version >= produceWithTopicIDs, topic: p.topicName, id: p.topicID, index: p.index}
}

// appendOne appends the batch of one partition; what goes wrong stands in it. False:
// the transaction's coordinator has to be asked first, or wouldBlock is set; it is done again.
func (o *produceOperation) appendOne(p *producePartition) (verified bool) {
	// The leader may have changed while the batch waited for its verification or for a worker.
	if code := o.broker.leadershipOf(p.state).err(); code != nil {
		o.doneWithBatch(p)
		p.fail(code)
		return true
	}
	result, err := p.state.log.TryAppend(p.batch, logstore.AppendOptions{
		Origin: logstore.OriginClient, LeaderEpoch: p.state.log.LeaderEpoch(), Verify: o.verify, Guard: p.guard, Stamped: p.stamped,
		Validated: p.validated, Refused: p.refused, Pipelined: o.inFrameOf != nil && o.pipelined,
		AwaitsCommit: o.acks == -1, NoWait: o.noWait,
	})
	if err != nil && errors.Is(err, logstore.ErrWouldBlock) {
		p.stamped = p.stamped || result.LogAppendTimeMs >= 0
		o.wouldBlock = true
		return false
	}
	if err != nil && errors.Is(err, logstore.ErrUnverified) {
		if !errors.Is(err, logstore.ErrInvalidProducerEpoch) {
			p.stamped = result.LogAppendTimeMs >= 0
			return false
		}
		o.doneWithBatch(p)
		p.fail(kerr.InvalidProducerEpoch) // as the coordinator would: without a log start offset
		return true
	}
	if err != nil && p.refused == nil {
		err = o.limitRecordErrors(err)
	}
	if err == nil && !result.Duplicate {
		p.state.bytesIn.Add(int64(len(p.batch)))
		p.state.recordsIn.Add(result.LastOffset - result.BaseOffset + 1)
	}
	o.doneWithBatch(p)
	if err != nil {
		p.appendFailed(o.broker, err)
		return true
	}
	p.baseOffset, p.logAppendTimeMs, p.logStartOffset = result.BaseOffset, result.LogAppendTimeMs, result.LogStartOffset
	if c := o.inFrameOf; c != nil && result.BeganCommit && o.acks == -1 {
		c.YieldWhenIdle()
	}
	if o.acks == -1 {
		p.waiter.Offset = result.LastOffset + 1
		p.waiter.OpenCount = result.OpenCount
		p.commit.Store(commitPending)
	} else if p.state.log.HighWatermark() <= result.LastOffset {
		connectionOf(o.request).earlyAckAt = o.request.ReceivedAt
	}
	return true
}

func (o *produceOperation) mayWrite(p *producePartition) bool {
	name := ""
	switch {
	case p.state != nil:
		name = p.state.topicName
	case o.version >= produceWithTopicIDs:
		name = o.broker.topicName(p.topicID)
	default:
		name = string(p.topicName)
	}
	return o.broker.allowed(o.request, auth.OperationWrite, auth.ResourceTopic, name)
}

func (p *producePartition) fail(code *kerr.Error) { p.code = code.Code }

// appendFailed takes over what the log says (Kafka: ReplicaManager.appendToLocalLog):
// the log start offset goes with the errors that come from the records' content.
func (p *producePartition) appendFailed(b *Broker, err error) {
	if gone := b.noLongerServed(p.state); gone != nil {
		err = gone // that is why the log was closed
	}
	code := kafkaError(err)
	p.code = code.Code
	switch code {
	case kerr.UnknownTopicOrPartition, kerr.NotLeaderForPartition, kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.CorruptMessage, kerr.KafkaStorageError:
	default:
		p.logStartOffset = p.state.log.LogStartOffset()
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
		b.data.faults.Warn(b.Logger, "a transaction was refused", "error", err)
	}
	if errors.Is(err, logstore.ErrWrongCRC) {
		end := p.state.log.LogEndOffset()
		p.message = fmt.Sprintf("The batch for %s-%d does not match its CRC and was not appended at offset %d.", p.state.topicName, p.index, end)
		b.data.faults.Warn(b.Logger, "a produced batch does not match its CRC and was refused", "topic", p.state.topicName, "partition", p.index, "offset", end)
	}
	b.storageFault("append failed", p.state.topicName, p.index, code, err)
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
				p.state.log.WhenCommitted(&p.waiter)
			}
		}
		if o.pending.Load() > 1 {
			o.timed = true
			o.broker.data.produceDeadlines.Add(&o.deadline, max(timeout, limits.ProduceTimeoutFloor))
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
	o.release()
}

// release gives up one share of the operation.
func (o *produceOperation) release() {
	if o.pending.Add(-1) > 0 {
		return
	}
	if o.timed {
		// After this the timer does not know the operation: Expire takes no share when
		// none is left, and runs under the lock that Cancel takes.
		o.broker.data.produceDeadlines.Cancel(&o.deadline)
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

// Expire implements delay.Expirer: it takes a share, unless the last one is gone.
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

// Expired answers what has not been committed with 7. The waiters stay with their
// logs; the last one recycles the operation.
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
		o.doneWithBatch(p)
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
	o.broker, o.transactionalID, o.verify, o.timed, o.needsWorker = nil, "", false, false, false
	o.compressedBytes, o.decoded, o.recordErrors, o.refused = 0, 0, 0, false
	o.replied.Store(false)
	producePool.Put(o)
}
