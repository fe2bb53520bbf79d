package broker

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/broker/coordinators"
	"kaas/codec"
	"kaas/codec/batch"
	"kaas/coord/txn"
	"kaas/internal/contain"
	"kaas/internal/limits"
)

// A batch that begins a transaction in a partition waits for the coordinator of its transactional id
// (KIP-890; docs/dev/coordinators.md). It does so in the connection's queue, so the response and all
// later Produce requests of the connection wait too, as in Kafka.

// transactionalID returns the id as a string. A connection nearly always sends the same one, so the
// string is allocated once, unless it is too long to keep.
func transactionalID(r *codec.Request, id []byte) string {
	c, ok := r.Session.Context.(*connection)
	if !ok || len(id) > limits.ClientTextBytes {
		return string(id)
	}
	if c.transactionalID != string(id) {
		c.transactionalID = string(id)
	}
	return c.transactionalID
}

// inTransaction reports whether a batch, which may be invalid, claims to belong to a transaction.
func inTransaction(v batch.View) bool {
	return len(v) >= batch.HeaderBytes && v.IsTransactional() && v.HasProducerID()
}

// verification is a question to the coordinator.
type verification struct {
	asked []*producePartition
	codes chan []int16 // gets an error code for each of them
}

// appendVerified waits for the coordinator's answer, and appends the batches that it accepts.
func (o *produceOperation) appendVerified() {
	v := o.verification
	o.verification = nil
	adds := o.version >= produceAddsPartitions
	codes := <-v.codes
	contain.Point("enlisted produce", o.transactionalID)
	for i, p := range v.asked {
		code := coordinators.ProduceCode(codes[i], o.version >= produceKnowsAbortable, adds)
		if code != 0 {
			o.releaseBatch(p)
			p.code = code
			if code == kerr.InvalidTxnState.Code {
				p.message = "Partition was not added to the transaction" // Kafka's text
			}
			continue
		}
		if o.appendBatch(p) == needsVerification {
			// The batch got no guard because its transaction was open, and that has ended since.
			o.releaseBatch(p)
			p.fail(kerr.InvalidTxnState)
		}
	}
}

// beginVerification takes a guard for each batch that is left, and returns the partitions that the
// coordinator must be asked about.
func (o *produceOperation) beginVerification(adds bool) (asked []*producePartition) {
	for i := range o.partitions {
		p := &o.partitions[i]
		if p.batch == nil {
			continue
		}
		v := batch.View(p.batch)
		p.guard = p.state.Log.Producers().BeginVerification(
			v.ProducerID(), v.ProducerEpoch(), v.BaseSequence(), adds)
		if p.invalid != nil && p.guard == 0 { // the transaction is open already
			o.rejectInvalid(p)
			continue
		}
		asked = append(asked, p)
	}
	return asked
}

// askCoordinator asks about the batches that are left, and does not wait for the answer.
func (o *produceOperation) askCoordinator() {
	adds := o.version >= produceAddsPartitions
	v := &verification{asked: o.beginVerification(adds), codes: make(chan []int16, 1)}
	o.phase, o.verification = produceVerifying, v
	if len(v.asked) == 0 {
		v.codes <- nil
		return
	}
	partitions := make([]txn.TopicPartition, len(v.asked))
	for i, p := range v.asked {
		partitions[i] = txn.TopicPartition{Topic: p.state.TopicName, Partition: p.index}
	}
	first := batch.View(v.asked[0].batch) // all batches have the same producer
	o.broker.coordinators.Enlist(o.transactionalID, first.ProducerID(), first.ProducerEpoch(),
		partitions, adds, func(codes []int16) { v.codes <- slices.Clone(codes) })
}

// onlyUnverifiedLeft reports whether all batches that are left wait for the coordinator.
func (o *produceOperation) onlyUnverifiedLeft() bool {
	for i := range o.partitions {
		if p := &o.partitions[i]; p.batch != nil && !p.unverified {
			return false
		}
	}
	return true
}
