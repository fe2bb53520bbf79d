package producer

import (
	"math"

	"kaas/codec/batch"
)

// FollowsLoss reports whether lost records explain why a batch is out of sequence: its producer has
// not written since the log's last gap, which ends at resumeAt, and has gone on without the log.
// Refusing the batch would bring nothing back, and librdkafka would end the producer.
func (s *States) FollowsLoss(v batch.View, resumeAt int64) bool {
	e := s.known(v.ProducerID())
	if e == nil || e.count == 0 || e.txnFirstOffset >= 0 || v.IsTransactional() {
		return false
	}
	last := &e.batches[e.count-1]
	ahead := (v.BaseSequence()-last.lastSequence)&math.MaxInt32 < math.MaxInt32/2
	return last.LastOffset < resumeAt && (ahead || v.ProducerEpoch() > e.epoch)
}
