package txn

import (
	"errors"

	"kaas/coord"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Estimates of the heap, without strings. TestEstimatesMatchTheHeap compares them with the real one.
const (
	idBytes = 390
	// These include the outstanding markers, so that ending a transaction needs no more memory.
	openBytes      = 600
	partitionBytes = 135
)

// MemoryAdvice is what the log says when the share for transactions is full.
func MemoryAdvice() string {
	return "the broker's memory for transactions is full; reuse transactional ids, " +
		"lower transactional.id.expiration.ms or raise the broker's memory limit"
}

func storedBytes(id string) int64 { return idBytes + coord.TextBytes(len(id)) }

// transactionBytes is the size of the open transaction, if there is one.
func (d *metadata) transactionBytes() int64 {
	if len(d.partitions) == 0 {
		return 0
	}
	return openBytes + int64(len(d.partitions))*partitionBytes + d.topicNameBytes
}

// admitID returns the error code for a new transactional id. It is not retriable, because ids take
// days to expire.
func (m *Machine) admitID(id string) int16 {
	err := m.memory.Admit(id, coord.NewKey, storedBytes(id), 0)
	if errors.Is(err, coord.ErrMemoryFull) {
		return kerr.PolicyViolation.Code
	}
	return ErrorCode(err)
}

// admitPartitions returns a retriable error code if there is no memory for the partitions. Other
// transactions free it when they end or time out.
func (m *Machine) admitPartitions(x *transaction, partitions []TopicPartition) int16 {
	var bytes int64
	if len(x.partitions) == 0 {
		bytes = openBytes
	}
	topic := ""
	for _, p := range partitions {
		if _, in := x.partitions[p]; in {
			continue
		}
		bytes += partitionBytes
		if p.Topic != topic {
			topic = p.Topic
			bytes += coord.TextBytes(len(topic))
		}
	}
	if len(x.partitions) == 0 {
		// Transactions that have begun come first, or all of them could wait for each other.
		return ErrorCode(m.memory.Admit(x.id, coord.NewMember, bytes, 0))
	}
	return ErrorCode(m.memory.Admit(x.id, coord.Progress, bytes, x.transactionBytes()))
}
