package logstore

import (
	"kaas/internal/storage/mirrored"
	"kaas/logstore/producer"
)

// BeginVerification begins to verify a producer's first batch of a transaction in this partition (KIP-890): the guard goes
// with its append, after the coordinator has said yes. 0: the transaction is open already.
// raisesEpoch: the producer raises its epoch with each transaction, so where the partition does not know it, it begins with
// sequence 0: else ErrOutOfOrderSequence.
func (p *Partition) BeginVerification(producerID int64, epoch int16, sequence int32, raisesEpoch bool) (guard uint64) {
	return p.log.Producers().BeginVerification(producerID, epoch, sequence, raisesEpoch)
}

// CheckProducer says whether Append would refuse a coordinator's batch for the producer's epoch or, of a marker, for the
// coordinator's; raised as AppendOptions.RaisedEpoch. It changes nothing.
func (p *Partition) CheckProducer(producerID int64, epoch int16, marker, raised bool, coordinatorEpoch int32) error {
	return p.log.Producers().CheckEpochs(producerID, epoch, marker, raised, coordinatorEpoch)
}

// Producers lists the producers that the partition knows, in no order.
func (p *Partition) Producers() []producer.Producer { return p.log.Producers().List() }

// TryProducers is Producers for requests: it returns ErrStalled instead of waiting for a frozen volume.
func (p *Partition) TryProducers() ([]producer.Producer, error) { return p.log.Producers().TryList() }

// OpenTransactions lists the producers that have an open transaction, oldest first.
func (p *Partition) OpenTransactions() []producer.Producer {
	return mirrored.Of(&p.log).OpenTransactions()
}

// ExpireProducers forgets the producers that have been idle for producer.id.expiration.ms and
// have no open transaction. Every run of retention does this too. It must return before Close
// is called.
func (s *Store) ExpireProducers() {
	for _, p := range s.All() {
		p.log.Producers().Expire(s.options.ProducerIDExpirationMs)
	}
}
