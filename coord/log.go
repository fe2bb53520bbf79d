package coord

import (
	"context"

	"kaas/codec/batch"
)

// Log is one partition of the internal topic, as a shard sees it. The broker
// implements it over logstore.Partition.
type Log interface {
	// Append writes whole record batches, in order, and returns the offset after
	// the last record. The bytes are borrowed and may be patched. It does not wait
	// for a commit. One call runs at a time. After ErrStalled nothing was written, and
	// the call may be repeated.
	Append(batches []byte) (endOffset int64, err error)
	// WhenCommitted calls done once: with nil when every record below endOffset is
	// committed, with an error when the log has failed or is closed. On any
	// goroutine, possibly before WhenCommitted returns.
	WhenCommitted(endOffset int64, done func(err error))
	// Replay calls visit for every batch of the log, also for those not yet
	// committed, in offset order, and returns the offset after the last one. The
	// view is valid during the call. An error of visit ends it.
	Replay(ctx context.Context, visit func(batch.View) error) (endOffset int64, err error)
	// CheckProducer says whether Append would refuse a batch of this producer: records
	// of a transaction, or with marker its end, which carries a coordinator epoch and,
	// with raised, an epoch above that of its transaction. It neither waits nor changes
	// anything.
	CheckProducer(producerID int64, producerEpoch int16, marker, raised bool, coordinatorEpoch int32) error
	// MaxBatchBytes is the largest batch that Append takes (max.message.bytes).
	MaxBatchBytes() int
	// LeaderCheck returns nil for a log that no other broker can take over.
	LeaderCheck() LeaderCheck
}

// LeaderCheck guards a log that another broker can take over before this one learns of it. A commit
// proves that this has not happened. A reply that waits for no commit of its own turn waits for this
// check. It calls done once, on any goroutine: with nil if the log was still this broker's at some
// time after the call.
type LeaderCheck func(done func(err error))

// Record is one key and value of the log.
type Record struct {
	Key   []byte
	Value []byte // nil: a tombstone
	// Offset is known at load only; -1 for a record that was just emitted.
	Offset int64
	// Batch is what Turn.ReplyAfter takes to wait for this record. Emit sets it; it is 0 at load.
	Batch uint64
	// InTransaction: the record counts when the producer's transaction commits, see
	// Machine.ReplayMarker. The other two fields are set only then.
	InTransaction bool
	ProducerID    int64
	ProducerEpoch int16
}

// Machine is the state machine of one shard. Its methods run one at a time, on the shard's
// goroutine or in a brief event.
type Machine interface {
	// Replay applies one record; it is the only mutator of the durable part. The
	// record's bytes are valid during the call. At load an error means that the
	// record is skipped and counted; for a record that the machine itself has
	// emitted an error is a bug.
	Replay(r *Record) error
	// ReplayMarker ends the transaction that this producer has open in the log.
	ReplayMarker(producerID int64, producerEpoch int16, commit bool) error
	// DamageHandler returns the function that is told of the batches that a load skips, or nil. With
	// one, the load also skips batches whose checksum is wrong.
	DamageHandler() func(offset int64, err error)
	// Loaded is the first turn after the log was replayed.
	Loaded(t *Turn)
	// Unloaded ends the machine: it answers with err whatever it has parked
	// itself. No method is called afterwards.
	Unloaded(err error)
}
