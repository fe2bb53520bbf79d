package partition

import (
	"errors"
	"fmt"
	"iter"

	"kaas/codec/batch"
	"kaas/internal/contain"
	"kaas/logstore/index"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
)

// Producers is a log's view of its idempotent and transactional producers.
type Producers struct{ log *Log }

// Producers returns that view.
func (l *Log) Producers() Producers { return Producers{l} }

// List returns the producers in no order.
func (p Producers) List() []producer.Producer {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	return p.log.producers.Producers()
}

// OpenTransactions returns the producers that have an open transaction, oldest first.
func (p Producers) OpenTransactions() []producer.Producer {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	return p.log.producers.OpenTransactions()
}

// TryList is List that returns ErrStalled instead of waiting for a frozen volume.
func (p Producers) TryList() ([]producer.Producer, error) {
	l := p.log
	if err := l.lockOrStalled(); err != nil {
		return nil, l.Wrap(err)
	}
	l.markLocked()
	defer l.mu.Unlock()
	return l.producers.Producers(), nil
}

// IDs yields the producer ids of a log that nobody appends to yet.
func (p Producers) IDs() iter.Seq[int64] { return p.states().IDs() }

// LastBatches returns where each producer has last written, which compaction must keep.
func (p Producers) LastBatches() map[int64]producer.LastBatch {
	return p.states().LastBatches(&p.log.mu)
}

// Expire forgets the producers that have been idle for so long and have no open transaction.
func (p Producers) Expire(idleMs int64) { p.states().Expire(&p.log.mu, p.log.Env.UpMs(), idleMs) }

// states stay guarded by the append lock, also after a recovery has put others in their place.
func (p Producers) states() *producer.States {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	return p.log.producers
}

// BeginVerification begins to verify a producer's first batch of a transaction (KIP-890). The guard
// goes with its append once the coordinator has agreed. It is 0 if the transaction is open already.
// A producer that raises its epoch with each transaction must begin with sequence 0 if it is unknown.
func (p Producers) BeginVerification(id int64, epoch int16, sequence int32, raisesEpoch bool) uint64 {
	defer contain.Fatal()
	nowMs := p.log.Env.UpMs()
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	return p.log.producers.BeginVerification(id, epoch, sequence, raisesEpoch, nowMs)
}

// CheckEpochs says whether an append would refuse a coordinator's batch for the producer's epoch, or
// a marker for the coordinator's. raised is AppendOptions.RaisedEpoch. It changes nothing.
func (p Producers) CheckEpochs(id int64, epoch int16, marker, raised bool, coordinatorEpoch int32) error {
	p.log.mu.Lock()
	defer p.log.mu.Unlock()
	if err := p.log.producers.CheckEpochs(id, epoch, marker, raised, coordinatorEpoch); err != nil {
		return p.log.Wrap(err)
	}
	return nil
}

// setProducers replaces the log's producers, in the store's pool too.
//
// +checklocks:l.mu
func (l *Log) setProducers(states *producer.States) {
	l.producers.Leave()
	l.producers = states
	states.Join(l.Env.Memory.Producers, &l.mu, l.Env.UpMs())
}

// checkProducers checks sequences, epochs and transactions without a change, and reads the markers.
// It returns the earlier batch that the append repeats, if there is one.
//
// +checklocks:a.log.mu
func (a *appendOp) checkProducers() (*producer.Batch, error) {
	l := a.log
	l.markers = l.markers[:0]
	for rest := a.Records; len(rest) > 0; {
		v, after, _ := batch.Next(rest) // validated
		rest = after
		if v.IsControl() {
			if err := a.checkMarker(v); err != nil {
				return nil, err
			}
			continue
		}
		if !v.HasProducerID() {
			continue
		}
		if a.Verify && v.IsTransactional() {
			if err := l.producers.CheckVerified(v, a.Guard); err != nil {
				return nil, err
			}
		}
		repeated, err := l.producers.Check(v, a.Origin == OriginClient)
		if errors.Is(err, producer.ErrOutOfOrderSequence) && l.producers.FollowsLoss(v, l.resumeAt) {
			err = nil
		}
		if err != nil || repeated != nil {
			return repeated, err
		}
		if a.Verify && v.IsTransactional() {
			if err := l.producers.CheckGuard(v, a.Guard); err != nil {
				return nil, err
			}
		}
		if a.Origin == OriginClient {
			if err := l.producers.CheckMemory(v); err != nil {
				return nil, err
			}
		}
	}
	return nil, nil
}

// +checklocks:a.log.mu
func (a *appendOp) checkMarker(v batch.View) error {
	l := a.log
	m, err := producer.ParseMarker(v)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrInvalidRecord, err)
	}
	if err := l.producers.CheckMarker(v, m); err != nil {
		return err
	}
	if a.RaisedEpoch {
		if err := l.producers.CheckRaised(v); err != nil {
			return err
		}
	}
	l.markers = append(l.markers, m)
	return nil
}

// writeAborted adds the append's abort markers, which are in the file already, to the transaction
// index. After an error it has added none.
//
// +checklocks:a.log.mu
func (a *appendOp) writeAborted(g *segment.Segment) error {
	l := a.log
	next := 0
	var aborted []index.AbortedTxn
	for rest := a.Records; len(rest) > 0; {
		v, after, _ := batch.Next(rest) // validated
		rest = after
		if !v.IsControl() || !v.HasProducerID() {
			continue
		}
		m := l.markers[next]
		next++
		if txn, ok := l.producers.AbortedBy(v, m); ok {
			aborted = append(aborted, txn)
		}
	}
	if len(aborted) == 0 {
		return nil
	}
	if !g.Txns.HasFile {
		l.end.FileCreated()
	}
	err := g.Txns.Append(aborted)
	l.Env.Memory.countAborted(&l.memory, g.Txns.InMemory())
	return err
}
