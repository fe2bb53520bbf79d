package logstore

import (
	"log/slog"
	"time"

	"kaas/internal/budget"
	"kaas/internal/vfs"
	"kaas/logstore/commit"
	"kaas/logstore/compaction"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
	"kaas/logstore/remotelog"
	"kaas/logstore/segment"
)

// Options configure a Store. Zero values mean the defaults named at each field.
type Options struct {
	Dirs                         []string // log.dirs, at least one
	FS                           vfs.FS   // nil: the operating system (or memory when InMemory)
	Logger                       *slog.Logger
	OpenFiles                    int64   // how many .log files may be open before those of sealed segments are closed; 0: limits.OpenFiles, and not more
	NumRecoveryThreadsPerDataDir int     // num.recovery.threads.per.data.dir; 0: recoveryThreads
	BrokerID                     int32   // node.id, written to meta.properties
	ClusterID                    string  // "": taken from meta.properties, or made
	FlushWorkers                 int     // parallel fdatasync calls of one group commit; 0: flushWorkers
	JournalBytes                 int64   // a half of the commit journal, at most; 0: 64 MiB on local volumes, else none; -1: none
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
	summariesEveryBytes          int64                // of tests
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
type CleanerOptions = compaction.Options

// Config is the effective configuration of one partition.
type Config = layout.Config

// DefaultConfig returns Kafka's defaults for a topic, except FlushMessages: 1 (every acknowledged write is durable).
func DefaultConfig() Config { return layout.DefaultConfig() }

// Listener hears of what became visible. Methods are called from the goroutine that moved it,
// without a lock that appends or reads need.
type Listener interface {
	Advanced(p *Partition)          // the high watermark or the last stable offset moved
	Failed(p *Partition, err error) // the partition went offline; Append returns ErrStorage until it is recovered
}

// The types of appends and reads, under the names that callers of a Store use.
type (
	Origin          = partition.Origin
	Checked         = partition.Checked
	Validator       = partition.Validator
	AppendOptions   = partition.AppendOptions
	AppendResult    = partition.AppendResult
	Waiter          = commit.Waiter
	Isolation       = partition.Isolation
	ReadRequest     = partition.ReadRequest
	Slice           = segment.Slice
	AbortedTxn      = index.AbortedTxn
	TimestampOffset = segment.TimestampOffset
)

// The origins of an append, and the isolation levels of a read.
const (
	OriginClient      = partition.OriginClient
	OriginCoordinator = partition.OriginCoordinator

	ReadLogEnd      = partition.ReadLogEnd
	ReadUncommitted = partition.ReadUncommitted
	ReadCommitted   = partition.ReadCommitted
)
