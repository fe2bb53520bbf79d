package broker

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/coordinators"
	"kaas/codec/batch"
	"kaas/internal/base/bufpool"
	"kaas/internal/base/delay"
	"kaas/internal/base/limits"
	"kaas/logstore"
)

const (
	// validateInlineBytes of compressed batches in one Produce request are validated on the event
	// loop, until they have made validateInlinePlainBytes: about 0.3 ms of zstd, 1 ms of gzip.
	validateInlineBytes      = 64 << 10
	validateInlinePlainBytes = 256 << 10
	// validateTurnBytes is how much a worker decompresses for one request before the requests of
	// other connections get their turn. It finishes the batch that it has begun.
	validateTurnBytes = 16 << 20
	// recodedWaitingPart of the share of requests may be recoded batches that wait for a
	// transaction coordinator. Above it, Produce gets REQUEST_TIMED_OUT, which clients retry.
	recodedWaitingPart = 4
)

// A compressed batch is decompressed to validate it, and one in another codec than its topic's compression.type is encoded again. Both
// take milliseconds a MiB, so the event loop only validates what is small and stays small; the rest goes to a worker. All of its
// request waits, and so do the produce requests of its connection that come after it, whatever their topics: a producer's batches of one
// partition stay in their order, and its sequences with them, also when the configuration changes in between. Other connections go
// on. What waits is bounded by what connections may have in flight, what is decompressed at a time by the workers.

// recoding is the part of dataPart that does so.
type recoding struct {
	// sessions that have requests in order; produce looks at no more while there are none.
	sessions atomic.Int32
	order    coordinators.Order[*produceOperation]
	workers  delay.Queue
	// grownBytes is the sum of producePartition.grownBytes.
	grownBytes atomic.Int64
}

// queue puts a request behind those of its connection that wait; false: none does. On the connection's event loop.
func (r *recoding) queue(o *produceOperation) bool {
	return r.sessions.Load() > 0 && r.order.Queue(o.request.Session.ID, o)
}

// begin hands a request to the workers, before which none of its connection waits. On the connection's event loop.
func (r *recoding) begin(o *produceOperation) {
	r.sessions.Add(1)
	r.order.Begin(o.request.Session.ID)
	r.workers.Push(&o.recoder)
}

// validateInline validates the compressed batches of a small request, on the event loop. It leaves the request to a
// worker as soon as they have made more than their budget. Uncompressed batches are validated by their append.
func (o *produceOperation) validateInline() {
	if o.compressedBytes > validateInlineBytes || o.needsWorker {
		o.needsWorker = true
		return
	}
	o.budget = batch.Budget{LeftBytes: validateInlinePlainBytes, NoWait: true}
	for i := range o.partitions {
		if p := &o.partitions[i]; p.batch != nil && !o.validate(p) {
			o.needsWorker = true
			return
		}
	}
}

// validate decides over a compressed batch, if that is still to do. False: it is over the budget of the event loop.
func (o *produceOperation) validate(p *producePartition) bool {
	if p.validated || p.refused != nil || len(p.batch) < batch.HeaderBytes || batch.View(p.batch).Compression() == batch.None {
		return true
	}
	err := p.state.log.Validate(p.batch, &o.budget)
	if errors.Is(err, batch.ErrOverBudget) {
		return false
	}
	p.validated, p.refused = err == nil, o.limitRecordErrors(err)
	return true
}

// limitRecordErrors keeps the record errors of a request within their bound; it returns err.
func (o *produceOperation) limitRecordErrors(err error) error {
	if rejected, ok := errors.AsType[*logstore.RejectedError](err); ok {
		if most := max(limits.RecordErrors-o.recordErrors, 1); len(rejected.Records) > most {
			rejected.Records = slices.Clone(rejected.Records[:most])
		}
		o.recordErrors += len(rejected.Records)
	}
	return err
}

// runRecode validates and encodes what has to be and goes on with the request, and with those behind it up to the next one that needs a worker.
func (o *produceOperation) runRecode() {
	r, session := &o.broker.data.recoding, o.request.Session.ID
	o.budget = batch.Budget{LeftBytes: validateTurnBytes}
	for ; o.decoded < len(o.partitions); o.decoded++ {
		if o.budget.LeftBytes <= 0 {
			r.workers.Push(&o.recoder)
			return
		}
		if p := &o.partitions[o.decoded]; p.batch != nil && o.decode(p) {
			o.appendOne(p)
		}
	}
	for {
		if !o.queuedTransaction() {
			o.append() // o may be gone now
		}
		next, more := r.order.Next(session)
		if !more {
			r.sessions.Add(-1)
			return
		}
		if o = next; o.needsWorker {
			r.workers.Push(&o.recoder)
			return
		}
	}
}

// decodeOffLoop is the first half of runRecode on a connection's own goroutine: the workers decode, but do not append.
func (o *produceOperation) decodeOffLoop() {
	for i := 0; o.needsWorker && i < len(o.partitions); i++ {
		p, appendNow := &o.partitions[i], false
		if p.batch == nil {
			continue
		}
		o.broker.data.recoding.onWorker(func() {
			o.budget = batch.Budget{LeftBytes: validateTurnBytes}
			appendNow = o.decode(p)
		})
		if appendNow {
			o.appendOne(p)
		}
	}
}

// decode validates one batch on a worker, and replaces it if the topic wants another codec. The new batch may be a thousand
// times larger, so it is to be appended at once, without waiting for the other partitions. That of a transaction has to wait.
func (o *produceOperation) decode(p *producePartition) (appendNow bool) {
	if p.refused != nil || len(p.batch) < batch.HeaderBytes || !p.state.log.WantsRecode(p.batch) {
		o.validate(p)
		return false
	}
	grown, waits := &o.broker.data.recoding.grownBytes, o.behindTransactions
	if waits && grown.Load() > o.broker.memory.Requests.LimitBytes()/recodedWaitingPart {
		p.refused = &logstore.RejectedError{Cause: kerr.RequestTimedOut, Message: "too many recoded batches wait for their transaction coordinator; try again"}
		return false
	}
	room := bufpool.Get(len(p.batch))
	one, err := p.state.log.RecodeWithin(room.B[:0], p.batch, &o.budget)
	o.budget.LeftBytes -= len(p.batch)
	if err != nil {
		room.Release()
		p.refused = o.limitRecordErrors(err)
		return false
	}
	if waits {
		p.grownBytes = cap(one)
		grown.Add(int64(p.grownBytes))
		o.broker.memory.Requests.Take(int64(p.grownBytes))
	}
	p.batch, p.recoded, p.stamped, p.validated = one, room, true, true
	return !waits
}

// doneWithBatch lets go of the batch, and of its room if it was encoded again.
func (o *produceOperation) doneWithBatch(p *producePartition) {
	if p.recoded != nil {
		p.recoded.Release()
		o.broker.data.recoding.grownBytes.Add(-int64(p.grownBytes))
		o.broker.memory.Requests.Release(int64(p.grownBytes))
		p.recoded, p.grownBytes = nil, 0
	}
	p.batch, p.refused = nil, nil
}
