package history

import (
	"math"
	"slices"
	"time"
)

// Rewind returns the history that a cluster owes after a restore. The restored cut has everything that was
// acknowledged before the given time, and each log's End must be that of the restored log. Later operations may be
// lost, but a record below that end must be what its acknowledgement and its consumers said.
//
// Whether a transaction has survived cannot be told from its offsets. So the Reads of transactional logs are
// kept, and the caller must have ended them before the cut.
func (h *History) Rewind(cut time.Duration) *History {
	rewound := &History{Source: h.Source, Sink: h.Sink, Logs: map[Partition]*Log{},
		Offsets: rewindOffsets(h.Offsets, cut), PipelineOffsets: rewindOffsets(h.PipelineOffsets, cut), Queues: h.rewindQueues(cut)}
	for partition, whole := range h.Logs {
		log := *whole
		log.restoredEnd = new(log.End)
		log.Writes, log.Reads = slices.Clone(log.Writes), map[string][]Record{}
		for i, write := range log.Writes {
			log.Writes[i].Acked = write.Acked && (write.Return < cut || write.Offset < log.End)
		}
		for consumer, records := range whole.Reads {
			log.Reads[consumer] = slices.DeleteFunc(slices.Clone(records), func(r Record) bool { return !log.Transactional && r.Offset >= log.End })
		}
		log.EndOffsets = slices.DeleteFunc(slices.Clone(log.EndOffsets), func(e EndOffset) bool { return e.Return >= cut })
		rewound.Logs[partition] = &log
	}
	return rewound
}

// withoutGap returns a function that turns offsets into those that the log would have without the gap
// of its restore.
func (log *Log) withoutGap() func(offset int64) int64 {
	from, to := int64(math.MaxInt64), int64(math.MaxInt64)
	if log.restoredEnd != nil {
		from = *log.restoredEnd
	}
	see := func(offset int64) {
		if offset >= from {
			to = min(to, offset)
		}
	}
	see(log.End)
	for _, record := range log.Final {
		see(record.Offset)
	}
	for _, write := range log.Writes {
		if write.Acked {
			see(write.Offset)
		}
	}
	return func(offset int64) int64 {
		if offset >= to {
			return offset - (to - from)
		}
		return offset
	}
}

func (h *History) rewindQueues(cut time.Duration) map[string][]Delivery {
	rewound := map[string][]Delivery{}
	for group, deliveries := range h.Queues {
		var kept []Delivery
		for _, d := range deliveries {
			if d.Outcome == Confirmed && d.Answered >= cut {
				d.Outcome = Unknown
			}
			if d.Offset < h.Logs[Partition{h.Source, d.Partition}].End {
				kept = append(kept, d)
			}
		}
		rewound[group] = kept
	}
	return rewound
}

func rewindOffsets(all map[string][]OffsetOp, cut time.Duration) map[string][]OffsetOp {
	rewound := map[string][]OffsetOp{}
	for name, ops := range all {
		for _, op := range ops {
			if op.Commit || op.Return < cut {
				op.Acked = op.Acked && op.Return < cut
				rewound[name] = append(rewound[name], op)
			}
		}
	}
	return rewound
}
