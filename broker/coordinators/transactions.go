package coordinators

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/codec/batch"
	"kaas/coord"
	"kaas/coord/group"
	"kaas/coord/txn"
	"kaas/internal/contain"
	"kaas/logstore"
	"kaas/meta"
)

// transactionMachines returns what makes the machine of a shard of __transaction_state.
func (c *Coordinators) transactionMachines() func(shard int32) *txn.Machine {
	machine := txn.Config{
		ExpirationMs:            int64(c.config.TransactionalIDExpirationMs),
		AbortTimedOutIntervalMs: int64(c.config.TransactionAbortTimedOutTransactionCleanupIntervalMs),
		RemoveExpiredIntervalMs: int64(c.config.TransactionRemoveExpiredTransactionCleanupIntervalMs),
		Counters:                &c.counters.transactions,
		Logger:                  c.logger.With("room", "txn"),
		Memory:                  c.transactionMemory,
		MarkerRetryMaxMs:        c.mode.markerRetryMaxMs(),
	}
	return func(shard int32) (loaded *txn.Machine) {
		own := machine
		own.WriteMarkers = func(m txn.Markers) { c.writeMarkers(shard, loaded, m) }
		return txn.NewMachine(&own, c.transactions.coordinatorEpoch(shard))
	}
}

// coordinatorEpoch is the leader epoch of the shard's partition.
func (k *kind) coordinatorEpoch(shard int32) int32 {
	if log, ok := k.logs.Load(shard); ok {
		return log.(*logstore.Partition).LeaderEpoch()
	}
	return 0
}

// Enlist asks the coordinator of the transactional id whether the partitions are in
// the producer's transaction, or adds them to it. done is called once, on any
// goroutine, with a code for each partition, after everything that the answer rests
// on is on stable storage. Calls for one id are answered in their order.
func (c *Coordinators) Enlist(id string, producerID int64, epoch int16, partitions []txn.TopicPartition, add bool, done func(codes []int16)) {
	request := txn.AddRequest{TransactionalID: id, ProducerID: producerID, ProducerEpoch: epoch, Partitions: partitions, ClientVersion: txn.Version2}
	if id == "" {
		done(slices.Repeat([]int16{kerr.InvalidRequest.Code}, len(partitions)))
		return
	}
	c.mode.enlist(request, add, done)
}

// enlistHere is Enlist for a transactional id whose coordinator should be this broker.
func (c *Coordinators) enlistHere(request txn.AddRequest, add bool, resume func(codes []int16)) {
	done := func(codes []int16) {
		defer contain.Fatal() // reloading the shard would not repair the caller, who waits for this
		resume(codes)
	}
	all := func(code int16) { done(slices.Repeat([]int16{code}, len(request.Partitions))) }
	c.transactions.submit(request.TransactionalID, func(m *txn.Machine, t *coord.Turn) {
		if add {
			m.AddPartitions(t, request, coord.Once(t, all))
			return
		}
		m.Verify(t, request, coord.Once(t, done))
	}, all)
}

// writeMarkers is how the machines end transactions: on the shard's goroutine. The
// answer goes to the shard that asked, whatever is served: a shard is loaded before
// its topic is in the broker's view.
func (c *Coordinators) writeMarkers(shard int32, asking *txn.Machine, m txn.Markers) {
	results := make([]txn.MarkerResult, len(m.Partitions))
	endAttempt := c.markersUnderWay.begin(m.TransactionalID)
	finished := func() {
		defer endAttempt()
		c.transactions.Post(shard, coord.Event[*txn.Machine]{
			Run: func(machine *txn.Machine, t *coord.Turn) {
				// A later load must wait for its own markers, or one of them could end the next transaction.
				if machine == asking {
					machine.MarkersWritten(t, m, results)
				}
			},
			Refused: func(err error) {
				// Not led here any more, or stopping: the next load writes all markers again.
				c.logger.Debug("cannot record the end of a transaction", "transactionalId", m.TransactionalID, "error", err)
			},
		})
	}
	mark := marker{producerID: m.ProducerID, epoch: m.ProducerEpoch, coordinatorEpoch: m.CoordinatorEpoch, commit: m.Commit, raised: m.Raised}
	c.mode.writeMarkers(markerJob{mark, m.Partitions, results, finished})
}

// marker is the end of one producer's transaction in one partition.
type marker struct {
	producerID       int64
	epoch            int16
	coordinatorEpoch int32
	commit           bool
	raised           bool // the epoch is above that of the transaction
	requested        bool // by a client's WriteTxnMarkers, and not by a coordinator
}

// writeMarker ends a transaction in a partition. done is called once, after the
// commit of the marker, on any goroutine.
func (c *Coordinators) writeMarker(topicName string, partition int32, m marker, done func(err error)) {
	log, unknown := c.markerLog(topicName, partition)
	if unknown != nil {
		done(unknown)
		return
	}
	c.appendMarker(log, m, done)
}

// appendMarker is writeMarker for a log that has been found.
func (c *Coordinators) appendMarker(log *logstore.Partition, m marker, done func(err error)) {
	switch k := c.kindOfTopic[log.Topic]; {
	case k == c.groups.kind:
		// That log has one writer, the group shard; its offsets count from the marker on.
		c.groups.Submit(log.ID, coord.Event[*group.Machine]{
			Run: func(machine *group.Machine, t *coord.Turn) {
				machine.EndTransaction(t, m.producerID, m.epoch, m.coordinatorEpoch, m.commit, m.raised, coord.Once(t, done))
			},
			Refused: done,
		})
	case k != nil:
		done(kerr.InvalidTopicException) // one writer as well, and no transaction is ever open in it
	default:
		write := func() {
			defer contain.Fatal()
			control := batch.EndTxnMarker(nil, m.producerID, m.epoch, m.commit, m.coordinatorEpoch, c.clock().UnixMilli())
			checked, err := log.Validator().Check(control, logstore.OriginCoordinator, nil)
			if err != nil {
				done(err)
				return
			}
			result, err := log.TryAppend(&checked, &logstore.AppendOptions{
				Origin: logstore.OriginCoordinator, LeaderEpoch: log.LeaderEpoch(), RaisedEpoch: m.raised,
			})
			if errors.Is(err, logstore.ErrMirrored) && !m.requested {
				done(nil) // the partition has refused the transaction's records too
				return
			}
			if err != nil {
				done(err)
				return
			}
			log.WhenCommitted(result.Waiter(done))
		}
		if log.Env.Segments.SeveralVolumes() { // this goroutine also serves partitions of other volumes, and the write may block
			go write()
		} else {
			write()
		}
	}
}

// markerLog finds the log for a marker. It asks the trash first: a restored partition is in the view before it
// leaves the trash, and a removed one is in the trash before it leaves the view.
func (c *Coordinators) markerLog(topicName string, partition int32) (*logstore.Partition, *kerr.Error) {
	// An earlier topic of this name in the trash must not take the marker of a partition on another broker.
	if image := c.images.Load(); image.Leadership(image.Topic(topicName), partition).State == meta.LedElsewhere {
		return nil, kerr.NotLeaderForPartition
	}
	for range 2 { // the second look finds a partition that moved between the two questions
		if c.trashedLog != nil {
			if log := c.trashedLog(topicName, partition); log != nil {
				return log, nil
			}
		}
		if topic := c.topics.Topic(topicName); topic != nil {
			return topic.Log(partition)
		}
	}
	return nil, kerr.UnknownTopicOrPartition
}

// markerResult says whether the coordinator has to try again. It has to for a partition that is
// offline or led by another broker: the transaction is still open there.
func (c *Coordinators) markerResult(p txn.TopicPartition, err error) txn.MarkerResult {
	switch {
	case err == nil:
		return txn.MarkerDone
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		// Before all topics are listed, one that is not served may still come.
		if c.topicsLoaded.Load() {
			return txn.MarkerDone
		}
	case errors.Is(err, logstore.ErrInvalidProducerEpoch), errors.Is(err, logstore.ErrCoordinatorFenced):
		c.logger.Warn("a transaction marker was fenced by a newer epoch in the partition", "topic", p.Topic, "partition", p.Partition, "error", err)
		return txn.MarkerDone
	}
	return txn.MarkerAgain
}

// fencedFor is the code of a fenced producer in the form that the client's version
// knows: PRODUCER_FENCED came with KIP-588.
func fencedFor(known bool, code int16) int16 {
	if code == kerr.ProducerFenced.Code && !known {
		return kerr.InvalidProducerEpoch.Code
	}
	return code
}

// ProduceCode is what a producer is told of an answer of Enlist (Kafka:
// AddPartitionsToTxnManager, ReplicaManager.handleProduceAppend), by whether it knows
// TRANSACTION_ABORTABLE and whether it adds partitions by writing to them.
func ProduceCode(code int16, abortable, adds bool) int16 {
	switch code {
	case kerr.ProducerFenced.Code:
		return kerr.InvalidProducerEpoch.Code
	case kerr.TransactionAbortable.Code:
		if !abortable {
			return kerr.InvalidTxnState.Code
		}
	case kerr.ConcurrentTransactions.Code:
		if !adds {
			return kerr.NotEnoughReplicas.Code
		}
	case kerr.NotCoordinator.Code, kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code:
		// Retriable for every producer, and without a refresh of metadata.
		return kerr.NotEnoughReplicas.Code
	}
	return code
}
