// Package history checks what the clients of a cluster saw against the logs that are left at the end.
// It does no I/O and imports no package of the broker, so it cannot share a bug with it.
//
// Times are durations since the start of a run, all from one monotonic clock.
package history

import (
	"fmt"
	"time"
)

// Partition names a partition of a topic.
type Partition struct {
	Topic string
	Index int32
}

func (p Partition) String() string { return fmt.Sprintf("%s-%d", p.Topic, p.Index) }

// Span is the time from before a request was sent until after its response arrived.
type Span struct{ Call, Return time.Duration }

// Write is one attempt to produce a record. Without Acked, its outcome is unknown.
type Write struct {
	Span
	// ID is unique among the writes of a partition.
	ID, Key string
	// Producer names an idempotent producer, whose records must keep their order. It may be empty.
	Producer string
	Acked    bool
	Offset   int64
}

// Record is a record that a consumer has received.
type Record struct {
	Offset int64
	// Epoch is the leader epoch of its batch.
	Epoch   int32
	ID, Key string
}

// EndOffset is a successful ListOffsets request for the latest offset.
type EndOffset struct {
	Span
	Offset int64
	Epoch  int32
}

// Leader is what one broker's Metadata response said about a partition.
type Leader struct {
	Broker, Leader, Epoch int32
}

// Log is everything that is known about one partition.
type Log struct {
	// restoredEnd is where a restore has left the log, which goes on behind a gap, or nil.
	restoredEnd *int64

	// Compacted logs may lack a record whose key has a later one.
	Compacted bool
	// Retention, if not 0, is the age from which records may be deleted.
	Retention time.Duration
	// Transactional logs are written by the pipeline and read with read_committed. They have no Writes.
	Transactional bool

	// Writes are in the order of their calls.
	Writes []Write
	// Reads has the records that each consumer received during the run, in that order.
	Reads      map[string][]Record
	EndOffsets []EndOffset
	// Leaders are in the order in which each broker answered.
	Leaders []Leader

	// Final are the records from Start up to End after all writers had stopped, as read by ReadAt.
	Final      []Record
	Start, End int64
	ReadAt     time.Duration
}

// OffsetOp is an OffsetCommit or a successful OffsetFetch. Each commit has an offset of its own, and
// a commit without Acked has an unknown outcome.
type OffsetOp struct {
	Span
	Commit, Acked bool
	Offset        int64
	Broker        int32
}

// NoOffset is what OffsetFetch returns before the first commit.
const NoOffset = -1

// History is one run.
type History struct {
	Logs map[Partition]*Log
	// Offsets has the operations on each committed offset that the clients write directly.
	Offsets map[string][]OffsetOp
	// PipelineOffsets has the fetches of each offset that the pipeline commits in its transactions.
	PipelineOffsets map[string][]OffsetOp
	// The pipeline copies each record of the topic Source to the topic Sink, and keeps its ID. The
	// copies of one partition all go to one partition.
	Source, Sink string
	// Queues has the deliveries of each share group. They consume the topic Source.
	Queues map[string][]Delivery
}

// Kind is the promise that a violation breaks.
type Kind string

// The kinds of violations.
const (
	Lost            Kind = "lost write"
	Duplicate       Kind = "duplicate record"
	Reordered       Kind = "records out of order"
	OffsetReused    Kind = "two records at one offset"
	Unwritten       Kind = "record that nobody wrote"
	Gap             Kind = "gap in the offsets"
	Skipped         Kind = "consumer skipped a record"
	Vanished        Kind = "consumed record vanished"
	EpochFell       Kind = "leader epoch fell"
	TwoLeaders      Kind = "two leaders in one epoch"
	OffsetWentBack  Kind = "committed offset went back"
	NotExactlyOnce  Kind = "pipeline not exactly once"
	Redelivered     Kind = "record delivered after its confirmed completion"
	Undelivered     Kind = "unacknowledged record not delivered"
	NotLinearizable Kind = "not linearizable"
	Undecided       Kind = "linearizability check timed out"
)

// Violation is one broken promise.
type Violation struct {
	Kind Kind
	Text string
}

// Report is the result of a check.
type Report struct {
	Violations []Violation

	// The numbers of operations checked.
	Acked, Unknown, Consumed, Leaders, OffsetOps, Copied, Linearized int
	// The numbers of acknowledged records that compaction and retention have rightly removed.
	Compacted, Expired int
	Queue              QueueCounts
}

func (r *Report) add(kind Kind, where any, format string, arguments ...any) {
	r.Violations = append(r.Violations, Violation{kind, fmt.Sprintf("%v: %s", where, fmt.Sprintf(format, arguments...))})
}

// Check runs all checks.
func (h *History) Check() *Report {
	r := &Report{}
	for partition, log := range h.Logs {
		r.checkLog(partition, log)
		r.checkLeaders(partition, log.Leaders)
		if len(log.EndOffsets) > 0 {
			r.linearize(partition, logModel, logOperations(log))
		}
	}
	for name, ops := range h.Offsets {
		r.checkCommits(name, ops)
		r.linearize(name, registerModel, registerOperations(ops))
	}
	for name, fetches := range h.PipelineOffsets {
		r.checkRising(name, fetches)
	}
	r.checkPipeline(h)
	r.checkQueues(h)
	return r
}
