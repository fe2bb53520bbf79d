package broker

import (
	"errors"
	"runtime"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/codec/batch"
	"kaas/internal/bufpool"
	"kaas/internal/limits"
	"kaas/logstore"
)

// A compressed batch is decompressed to validate it. A batch in another codec than its topic's
// compression.type is also recoded. Both take milliseconds for each MiB, so the event loop validates
// only what is small and stays small. Any other request is decoded in its connection's queue.

const (
	// validateInlineBytes of compressed batches in one request are validated on the event loop, until
	// they have inflated to validateInlinePlainBytes. That takes about 0.3 ms with zstd and 1 ms
	// with gzip.
	validateInlineBytes      = 64 << 10
	validateInlinePlainBytes = 256 << 10
	// validateTurnBytes is how much a request decompresses before it lets other connections have its
	// decoder. It finishes the batch that it has begun.
	validateTurnBytes = 16 << 20
	// There is one decoder for each processor, and at least minDecoders. Each holds at most one batch in
	// memory: as it was sent, decompressed and recoded. So more than fewDecoders need a memory limit of
	// decoderLimitBytes each.
	minDecoders       = 2
	fewDecoders       = 8
	decoderLimitBytes = 128 << 20
	// One part in recodedWaitingPart of the memory for requests may be recoded batches that wait for
	// a transaction coordinator. Above that, Produce gets REQUEST_TIMED_OUT, which clients retry.
	recodedWaitingPart = 4
)

// decoders bounds the CPU time and the memory that decoding takes outside the event loops.
type decoders struct {
	// busy has an element for each goroutine that decodes. Others wait in the order of their arrival.
	busy chan struct{}
	// long has an element for each schema check that may take seconds. Such checks get half of the
	// decoders, so the others stay free for short work. Lock order: long, busy.
	long chan struct{}
	// waitingBytes is the sum of producePartition.waitingBytes.
	waitingBytes atomic.Int64
}

// decoderCount is given 0 for a broker without a memory limit.
func decoderCount(processors int, memoryLimitBytes int64) int {
	count := max(processors, minDecoders)
	if memoryLimitBytes > 0 {
		count = int(min(int64(count), max(memoryLimitBytes/decoderLimitBytes, fewDecoders)))
	}
	return count
}

func (d *decoders) init(memoryLimitBytes int64) {
	d.busy = make(chan struct{}, decoderCount(runtime.GOMAXPROCS(0), memoryLimitBytes))
	d.long = make(chan struct{}, cap(d.busy)/2)
}

func (d *decoders) acquire() { d.busy <- struct{}{} }
func (d *decoders) release() { <-d.busy }

func (d *decoders) beginLong() { d.long <- struct{}{} }
func (d *decoders) endLong()   { <-d.long }

// validateInline validates the compressed batches of a small request without waiting. It returns
// false as soon as they exceed their budget. Uncompressed batches are left to appendBatch, unless their
// topic has schema validation.
func (o *produceOperation) validateInline() bool {
	if o.compressedBytes > validateInlineBytes || o.checkedBytes > validateInlinePlainBytes {
		return false
	}
	defer o.endSchemaCheck()
	o.budget = batch.Budget{LeftBytes: validateInlinePlainBytes, NoWait: true}
	for i := range o.partitions {
		if !o.validate(&o.partitions[i]) {
			return false
		}
	}
	return true
}

// validate checks a batch that is compressed or has schemaRules, unless that has been done. It returns
// false if the batch exceeds the budget of an event loop.
func (o *produceOperation) validate(p *producePartition) bool {
	if !p.needsCheck() || len(p.batch) < batch.HeaderBytes {
		return true
	}
	if p.schemaRules == nil && batch.View(p.batch).Compression() == batch.None {
		return true
	}
	var checked logstore.Checked
	err := o.withSchemaCheck(p, func(v logstore.Validator) (err error) {
		checked, err = v.Check(p.batch, logstore.OriginClient, &o.budget)
		return err
	})
	switch {
	case err == nil:
		p.checked = checked
	case errors.Is(err, batch.ErrOverBudget):
		return false
	default:
		p.invalid = o.limitRecordErrors(err)
	}
	return true
}

// limitRecordErrors keeps the record errors of a request within their bound, and returns err.
func (o *produceOperation) limitRecordErrors(err error) error {
	if rejected, ok := errors.AsType[*logstore.RejectedError](err); ok {
		if most := max(limits.RecordErrors-o.recordErrors, 1); len(rejected.Records) > most {
			rejected.Records = slices.Clone(rejected.Records[:most])
		}
		o.recordErrors += len(rejected.Records)
	}
	return err
}

// decodeBatches validates or recodes every batch that needs it. It blocks.
func (o *produceOperation) decodeBatches() {
	defer o.endSchemaCheck()
	for next := 0; next < len(o.partitions); {
		var recoded *producePartition
		next, recoded = o.decodeTurn(next)
		if recoded != nil {
			o.appendBatch(recoded)
		}
	}
}

// decodeTurn holds a decoder for about validateTurnBytes. It begins at the partition from, and
// returns where the next turn begins.
//
// A recoded batch may be a thousand times larger than it was sent, so it is appended before the next
// one is decoded. The decoder is held meanwhile, which bounds that memory. With several volumes, one
// that blocks would then stop the decoding for all. So the turn ends there, and returns the batch
// for the caller to append.
func (o *produceOperation) decodeTurn(from int) (next int, recoded *producePartition) {
	data := &o.broker.data
	data.decoders.acquire()
	defer data.decoders.release()
	o.budget = batch.Budget{LeftBytes: validateTurnBytes}
	for next = from; next < len(o.partitions) && o.budget.LeftBytes > 0; next++ {
		p := &o.partitions[next]
		if !o.decode(p) {
			continue
		}
		if data.severalVolumes {
			return next + 1, p
		}
		o.appendBatch(p)
	}
	return next, nil
}

// decode validates one batch, and replaces it if the topic wants another codec. It reports whether
// there is a new batch to append at once. One that may have to wait for a coordinator is charged to
// the memory for requests instead.
func (o *produceOperation) decode(p *producePartition) (appendNow bool) {
	if p.invalid != nil || len(p.batch) < batch.HeaderBytes || !p.state.Log.Validator().WantsRecode(p.batch) {
		o.validate(p)
		return false
	}
	waitingBytes, memory := &o.broker.data.decoders.waitingBytes, o.broker.memory.Requests
	if o.options.Verify && waitingBytes.Load() > memory.LimitBytes()/recodedWaitingPart {
		p.invalid = &logstore.RejectedError{
			Cause:   kerr.RequestTimedOut,
			Message: "too many recoded batches wait for their transaction coordinator; try again",
		}
		return false
	}
	buffer := bufpool.Get(len(p.batch))
	var recoded logstore.Checked
	err := o.withSchemaCheck(p, func(v logstore.Validator) (err error) {
		recoded, err = v.Recode(buffer.B[:0], p.batch, &o.budget)
		return err
	})
	o.budget.LeftBytes -= len(p.batch)
	if err != nil {
		buffer.Release()
		p.invalid = o.limitRecordErrors(err)
		return false
	}
	p.batch, p.checked, p.recodeBuffer = recoded.Records, recoded, buffer
	if !o.options.Verify {
		return true
	}
	p.waitingBytes = cap(recoded.Records)
	waitingBytes.Add(int64(p.waitingBytes))
	memory.Take(int64(p.waitingBytes))
	return false
}

// releaseBatch drops a partition's batch, and frees its memory if it was recoded.
func (o *produceOperation) releaseBatch(p *producePartition) {
	if p.recodeBuffer != nil {
		p.recodeBuffer.Release()
		o.broker.data.decoders.waitingBytes.Add(-int64(p.waitingBytes))
		o.broker.memory.Requests.Release(int64(p.waitingBytes))
		p.recodeBuffer, p.waitingBytes = nil, 0
	}
	p.batch, p.checked.Records, p.invalid, p.schemaRules = nil, nil, nil, nil
	p.guard, p.unverified = 0, false
}
