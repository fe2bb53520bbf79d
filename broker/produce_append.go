package broker

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/codec/batch"
	"kaas/logstore"
)

// The append phase of a Produce gives each partition its offsets or its error. A batch is validated
// once, however often its append is tried.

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
		if p.unverified {
			complete = false
			continue
		}
		switch o.appendBatch(p) {
		case needsVolume:
			return false
		case needsVerification:
			p.unverified = true
			complete = false
		}
	}
	return complete
}

// appendBatch tries to append the batch of one partition.
func (o *produceOperation) appendBatch(p *producePartition) appendOutcome {
	// The leader may have changed while the request was in the queue.
	if code := o.broker.catalog.Recheck(p.state).Err(); code != nil {
		o.releaseBatch(p)
		p.fail(code)
		return hasResult
	}
	log, options := p.state.Log, &o.options
	if p.needsCheck() {
		if o.broker.data.severalVolumes && options.NoWait && !(options.AwaitsCommit && log.MayBuffer(len(p.batch))) {
			return needsVolume // the queue appends it in any case, and can validate it too
		}
		var err error
		p.checked, err = log.Validator().Check(p.batch, logstore.OriginClient, nil)
		if err != nil {
			p.invalid = o.limitRecordErrors(err)
		}
	}
	if p.invalid != nil {
		if options.Verify && inTransaction(p.batch) && p.guard == 0 {
			// As in Kafka, the coordinator hears even of an invalid batch, and its error comes first.
			return needsVerification
		}
		o.rejectInvalid(p)
		return hasResult
	}
	options.LeaderEpoch, options.Guard = log.LeaderEpoch(), p.guard
	result, err := log.TryAppend(&p.checked, options)
	if err != nil {
		return o.appendRefused(p, err)
	}
	if !result.Duplicate {
		p.state.BytesIn.Add(int64(len(p.batch)))
		p.state.RecordsIn.Add(result.LastOffset - result.BaseOffset + 1)
		// Only an appended batch is traced, so a refused one cannot claim another's producer id.
		view := batch.View(p.batch)
		o.connection.meter.Wrote(&p.state.TopicID, p.state.TopicName, len(view), view.ProducerID(), view.ProducerEpoch())
	}
	o.releaseBatch(p)
	p.baseOffset, p.logAppendTimeMs, p.logStartOffset = result.BaseOffset, result.LogAppendTimeMs, result.LogStartOffset
	if !options.AwaitsCommit {
		if log.HighWatermark() <= result.LastOffset {
			o.connection.earlyAckAt = o.request.ReceivedAt
		}
		return hasResult
	}
	if o.inFrameOf != nil && result.BeganCommit {
		o.inFrameOf.YieldWhenIdle()
	}
	p.waiter.Offset = result.LastOffset + 1
	p.waiter.OpenCount = result.OpenCount
	p.commit.Store(commitPending)
	return hasResult
}

// appendRefused handles an error of the log.
func (o *produceOperation) appendRefused(p *producePartition, err error) appendOutcome {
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
		p.appendFailed(o.broker, err)
	}
	return hasResult
}

// rejectInvalid gives a partition the error that the validation or recoding of its batch has found.
func (o *produceOperation) rejectInvalid(p *producePartition) {
	p.appendFailed(o.broker, p.invalid)
	o.releaseBatch(p)
}

// appendFailed turns an error of the log into the partition's result. As in Kafka, errors in the
// records' content come with the log start offset (ReplicaManager.appendToLocalLog).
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
