package logstore

import (
	"log/slog"
	"time"

	"kaas/internal/base/budget"
	"kaas/internal/base/remotelog"
	"kaas/internal/base/vfs"
	"kaas/internal/storage/commit"
	"kaas/internal/storage/locallog"
	"kaas/logstore/cleaner"
	"kaas/logstore/groupcommit"
	"kaas/logstore/index"
	"kaas/logstore/logconfig"
	"kaas/logstore/segment"
)

// Options configure a Store. Zero values mean the defaults named at each field.
type Options struct {
	Dirs                         []string // log.dirs, at least one
	FS                           vfs.FS   // nil: the operating system (or memory when InMemory)
	Logger                       *slog.Logger
	OpenFiles                    int64   // how many .log files may be open before those of sealed segments are closed; 0: limits.OpenFiles, and not more
	NumRecoveryThreadsPerDataDir int     // num.recovery.threads.per.data.dir; 0: 2
	BrokerID                     int32   // node.id, written to meta.properties
	ClusterID                    string  // "": taken from meta.properties, or made
	FlushWorkers                 int     // parallel fdatasync calls of one group commit; 0: flushWorkers
	JournalBytes                 int64   // a half of the commit journal, at most; 0: 64 MiB on local volumes, else none; -1: none
	WholeSyncs                   bool    // log.flush.split.enable=false: no sync is made in two steps
	ProducerIDExpirationMs       int64   // producer.id.expiration.ms; 0: 86,400,000
	RetentionCheckIntervalMs     int64   // log.retention.check.interval.ms; 0: 300,000
	CheckpointIntervalMs         int64   // log.flush.offset.checkpoint.interval.ms; 0: 60,000
	InitialDelayMs               int64   // log.initial.task.delay.ms; 0: 30,000
	ReopenIntervalMs             int64   // how often a partition that a failing disk took down is tried again; 0: reopenIntervalMs
	ProbeIntervalMs              int64   // how often a log directory is asked whether it takes writes; 0: limits.ProbeIntervalMs, but not InMemory; -1: never
	MoveMaxBytesPerSecond        float64 // replica.alter.log.dirs.io.max.bytes.per.second; 0: no bound
	InMemory                     bool    // dev mode: memfd files, nothing reaches a disk
	Cleaner                      CleanerOptions
	Listener                     Listener
	waves                        commit.Waves         // of tests
	Clock                        func() time.Time     // nil: time.Now. For what outlives the process: timestamps, retention
	Uptime                       func() time.Duration // nil: by Clock. For how long something takes: it does not jump when somebody sets the clock

	// Fence puts the store into shared mode: another broker may take its partitions over at any time, so nothing is
	// acknowledged or destroyed before Fence has confirmed that none has. nil: the log directories are the store's alone.
	Fence Fence
	// FenceFailed is called once, on a goroutine of its own, after a check of Fence has failed. All partitions refuse reads and
	// appends by then. It is not called for Abandon, and may be nil.
	FenceFailed func(error)
	// ProducerIDs replaces the store's own file of producer ids. It may be nil.
	ProducerIDs ProducerIDSource
	// Remote reads segments that are only in the bucket. nil: none is evicted, and a read of one is ErrStorage.
	Remote remotelog.Reader
	// Memory bounds producers, the cleaner, the journal, recoveries and indexes. nil: no limit.
	Memory *budget.Budget
}

// CleanerOptions configure compaction.
type CleanerOptions = cleaner.Options

// Config is the effective configuration of one partition.
type Config = logconfig.Config

// DefaultConfig returns Kafka's defaults for a topic, except FlushMessages: 1 (every acknowledged write is durable).
func DefaultConfig() Config { return logconfig.Default() }

// Listener hears of what became visible. Methods are called from the goroutine that moved it,
// without a lock that appends or reads need.
type Listener interface {
	Advanced(p *Partition)          // the high watermark or the last stable offset moved
	Failed(p *Partition, err error) // the partition went offline; Append returns ErrStorage until Recovered
}

// RecoveryListener is what a Listener may implement, too.
type RecoveryListener interface {
	Recovered(p *Partition) // the disk is back: the partition was recovered from it and serves again
}

// Origin says who appends: only a coordinator may write control batches.
type Origin uint8

// Origins of an append.
const (
	OriginClient      = Origin(locallog.FromClient)
	OriginCoordinator = Origin(locallog.FromCoordinator)
)

// AppendOptions go with one Append.
type AppendOptions struct {
	Origin      Origin
	LeaderEpoch int32 // written into the batches; must not be lower than the partition's epoch
	// Verify refuses a client's batch that begins a transaction without the Guard of BeginVerification: ErrUnverified when
	// there is none, ErrInvalidTxnState when it holds no more.
	Verify bool
	Guard  uint64
	// Stamped: these records were refused with ErrUnverified before, and are stamped since (LogAppendTimeMs of the result was not -1), or
	// Recode has made them.
	Stamped bool
	// Validated: Validate has passed the batch, or Recode has made it. Without it Append decompresses a client's compressed
	// batch itself, which an event loop must not do.
	Validated bool
	// Refused is what Validate or Recode has found wrong with the records: they are not appended.
	Refused error
	// RaisedEpoch: the epoch of the marker is above that of its transaction (transaction version 2), so a marker with the
	// epoch of an open transaction is refused: ErrInvalidProducerEpoch.
	RaisedEpoch bool
	// Loop is the number of the event loop that has read the batches. Each counts its appends apart.
	Loop int
	// Pipelined: the producer sends on without waiting for this commit, which may therefore wait a
	// moment for more appends.
	Pipelined bool
	// AwaitsCommit: nobody is told of these records before WhenCommitted has answered, as with
	// acks=all. They need not outlive the process until then, so they may be buffered in memory.
	AwaitsCommit bool
	// NoWait is for event loops: ErrWouldBlock instead of a likely wait for the volume. Append the
	// records again without it, and with Stamped if LogAppendTimeMs of the result is not -1.
	NoWait bool
}

// AppendResult tells where the records stand.
type AppendResult struct {
	BaseOffset      int64
	LastOffset      int64
	LogAppendTimeMs int64 // -1 under CreateTime; of a duplicate the largest timestamp of the first append
	LogStartOffset  int64
	Duplicate       bool // the batch was appended before; the offsets are the first append's
	BeganCommit     bool // it woke the goroutine that commits

	OpenCount int32 // of the partition at the append; a Waiter for these records needs it
}

// Waiter returns a waiter for the commit of the appended records.
func (r AppendResult) Waiter(done func(error)) *Waiter {
	return &Waiter{
		Offset:    r.LastOffset + 1,
		OpenCount: r.OpenCount,
		Done:      func(_ *Waiter, err error) { done(err) },
	}
}

// Isolation bounds what a read may see.
type Isolation = locallog.Isolation

// ReadRequest describes a read.
type ReadRequest = locallog.ReadRequest

// Isolation levels.
const (
	ReadLogEnd      = locallog.ReadLogEnd      // everything that was appended
	ReadUncommitted = locallog.ReadUncommitted // below the high watermark
	ReadCommitted   = locallog.ReadCommitted   // below the last stable offset
)

// AbortedTxn is one entry of the aborted-transaction index.
type AbortedTxn = index.AbortedTxn

// TimestampOffset is the answer of a lookup by time.
type TimestampOffset = segment.TimestampOffset

// Slice is what a read returns: a range of a segment file that holds whole batches, pinned until its Release.
type Slice = segment.Slice

// Waiter waits for a commit; see WhenCommitted.
type Waiter = groupcommit.Waiter
