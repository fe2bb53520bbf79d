package recovery

import (
	"fmt"
	"log/slog"

	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/journal"
)

// Mode says why a directory is recovered, and so what is known of its last writer.
type Mode int

const (
	// AtStart is for a log that this process has not served. Unless Known.Stop is set, any whole
	// batch may have been acknowledged, and nothing says where the log ended.
	AtStart Mode = iota
	// OnArrival is for a directory that another store has just released, or that a takeover has
	// staged. Its files are synced, and its handover file may record a clean stop.
	OnArrival
	// InPlace is for a log that this process has served, and that has failed or was copied to
	// another log directory. Input.Served says what was durable.
	InPlace
)

// Input is all that a recovery is told.
type Input struct {
	FS     vfs.FS
	Logger *slog.Logger
	Dir    string // the partition's directory

	Mode Mode
	// Known is what is recorded under the directory's name. Its offsets are ignored if the
	// directory has another topic id, and its Key is taken from Dir.
	Known  Known
	Served Served // only for InPlace

	NowMs              int64
	IndexIntervalBytes int64
	// MaxProducers is how many producers without an open transaction are kept; 0: all that a
	// snapshot can hold.
	MaxProducers int
	// AwaitMemory is called at most once, before many producers are loaded. It may be nil.
	AwaitMemory func()
	// Lost is told of acknowledged offsets [from, to) before the log goes on without them. Its
	// error ends the recovery. It may be nil.
	Lost func(topicID [16]byte, from, to int64) error
}

// Served is what a process knows of a log that it has served.
type Served struct {
	// Durable is the end of the committed records. Later ones are cut, although the page cache may
	// show them.
	Durable int64
	// Relaxed says that later records may be acknowledged, so they are written again instead.
	Relaxed bool
	// KeepDurable makes the recovery fail instead of giving up records between the recovery point
	// and Durable.
	KeepDurable bool
	// Unwritten is the end of the log, if the caller has applied the commit journal and the volume
	// had no space for all of it.
	Unwritten *journal.UnwrittenError
}

// cutsAtDurable reports whether exactly the offsets below Served.Durable were acknowledged.
func (in *Input) cutsAtDurable() bool { return in.Mode == InPlace && !in.Served.Relaxed }

// mayDiscard reports whether the records from an offset on can go without a trace. Either this
// process knows that none was acknowledged, or the log is a mirror that fetches them again.
func (in *Input) mayDiscard(plan *Plan, offset int64) bool {
	return in.cutsAtDurable() && offset >= in.Served.Durable || plan.fetchesAgain(offset)
}

// refuseLoss fails a recovery in place that does not find the offsets [from, to), although this
// process has committed some of them. A volume that has just failed may show a wrong size or wrong
// bytes for a while, so nothing is cut or replaced on its word.
func (in *Input) refuseLoss(l *draft, from, to int64) error {
	from, to = max(from, l.RecoveryPoint, l.dir.plan.LogStart), min(to, in.Served.Durable)
	if in.Mode != InPlace || !in.Served.KeepDurable || from >= to {
		return nil
	}
	return fmt.Errorf("%s lacks the acknowledged offsets %d to %d; check the volume, "+
		"or restart the broker to continue without them", in.Dir, from, to-1)
}

// Known is what a log directory, or the running store, knows of a partition.
type Known struct {
	Key     checkpoint.Key
	TopicID [16]byte // zero: not known

	// Point is the recovery point. All below it was synced, with its indexes and leader epochs.
	Point    int64
	LogStart int64
	// CleanedTo is where compaction has got to, or -1. Kafka's cleaner leaves gaps below it.
	CleanedTo    int64
	Acknowledged int64 // the offsets below it were acknowledged
	// StartKnown says that the log starts at LogStart or ListedStart, whichever is larger.
	StartKnown  bool
	ListedStart int64
	Stop        *StopMark // nil: the last stop was not clean

	UsedByKafka bool              // Apache Kafka has run on the log directory
	Journal     *journal.Contents // the log directory's commit journal; nil: there is none
	// JournalStays lets the recovery leave the journal's batches unsynced; see Result.Replayed.
	JournalStays bool
	Summary      *journal.Summary // nil: the journal has none of the partition
}

// For returns what applies to the log with a topic id. See Describes.
func (k Known) For(id [16]byte) Known {
	if !Describes(k.TopicID, id) {
		k = Known{Key: k.Key, CleanedTo: -1, UsedByKafka: k.UsedByKafka, Journal: k.Journal}
	}
	k.TopicID = id
	return k
}

// StopMark is what a clean stop has recorded of a partition.
type StopMark struct {
	EndOffset, ActiveBase, ActiveSize int64
	ProducersKnown                    bool
	Sums                              *index.Sums // of the active segment's indexes; nil: not known
	Epoch                             *int64      // the newest leader epoch; nil: not known
}

// ParseStopMark reads the numbers of a line of kaas-log-end-checkpoint, or returns nil if there
// are none. Earlier releases wrote only the first four.
func ParseStopMark(n []int64) *StopMark {
	if n == nil {
		return nil
	}
	stop := &StopMark{EndOffset: n[0], ActiveBase: n[1], ActiveSize: n[2], ProducersKnown: n[3] != 0}
	if len(n) < stopNumbers {
		return stop
	}
	stop.Epoch = &n[8]
	if n[4] >= 0 {
		stop.Sums = &index.Sums{
			Offsets: index.Sum{Bytes: n[4], CRC: uint32(n[5])},
			Times:   index.Sum{Bytes: n[6], CRC: uint32(n[7])},
		}
	}
	return stop
}
