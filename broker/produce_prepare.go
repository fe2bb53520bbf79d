package broker

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/auth"
	"kaas/broker/served"
	"kaas/codec"
	"kaas/codec/batch"
	"kaas/internal/budget"
	"kaas/internal/bufpool"
	"kaas/meta"
	"kaas/netio/skim"
)

// The first phase of a Produce finds each partition and its one batch, or refuses it. It never waits.

// fill lists the partitions before anything is appended, because a waiter must not move in memory.
// A partition that is named twice gets the last records and one answer, as in Kafka
// (KafkaApis.handleProduceRequest). It reports whether some batch is transactional.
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

// refusal is the error that the whole request gets, before any partition is
// looked at.
func (o *produceOperation) refusal(view *codec.ProduceView, transactional bool) *kerr.Error {
	if o.version < produceLowestServed {
		return kerr.UnsupportedVersion
	}
	if transactional {
		o.transactionalID = transactionalID(o.request, view.TransactionalID)
		o.options.Verify = o.version >= produceAddsPartitions || o.broker.Config.CurrentTransactionPartitionVerification() ||
			o.broker.Store.MayHaveEvictedProducers()
		if view.TransactionalID == nil || !o.broker.allowed(o.request, auth.OperationWrite, auth.ResourceTransactionalID, o.transactionalID) {
			return kerr.TransactionalIDAuthorizationFailed
		}
	}
	return nil
}

// refuse gives all partitions the same error.
func (o *produceOperation) refuse(code *kerr.Error, message string) {
	for i := range o.partitions {
		p := &o.partitions[i]
		p.batch, p.state, p.message = nil, nil, message
		p.fail(code)
	}
}

// prepare looks up the partitions and checks their batches, as far as that needs no wait.
func (o *produceOperation) prepare() {
	o.phase = produceAppending
	for i := range o.partitions {
		o.preparePartition(&o.partitions[i])
	}
	if o.transactionalID != "" && o.severalProducers() {
		o.refuse(kerr.InvalidProducerIDMapping, "Transactional records contained more than one producer ID")
	}
	if (o.compressedBytes > 0 || o.validatesSchemas) && o.phase != produceDecoding && !o.validateInline() {
		o.phase = produceDecoding
	}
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
	case p.state.Reserved && p.state.TopicName == meta.SchemasTopic:
		p.fail(kerr.InvalidTopicException)
		p.message = meta.ErrSchemasTopic.Error() + "; change schemas through its REST API"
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
		return // its validation refuses it
	}
	compressed := batch.View(one).Compression() != batch.None
	if compressed {
		o.compressedBytes += len(one)
	}
	if rules := &l.Topic.Config; rules.ValidatesSchemas() {
		p.schemaRules, o.validatesSchemas = rules, true
		if !compressed && !rules.ChecksOnlySchemaIDs() {
			o.checkedBytes += len(one)
		}
	}
	if p.state.Log.Validator().WantsRecode(one) {
		o.phase = produceDecoding
	}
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

// tooLargeToRewrite reports whether the broker would have to hold more copies of a batch than fit.
func (b *Broker) tooLargeToRewrite(state *served.Partition, one []byte) bool {
	return int64(len(one)) > budget.LargestItemBytes(&b.memory) &&
		(state.Log.Config().CleanupCompact || state.Log.Validator().WantsRecode(one))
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
