package partition

import (
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"kaas/codec/batch"
	"kaas/logstore/checkpoint"
	"kaas/logstore/commit"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
	"kaas/logstore/recovery"
	"kaas/logstore/remote"
	"kaas/logstore/segment"
)

// Config is the effective configuration of a log.
type Config = layout.Config

// Log is the log of one partition. Its methods are safe for concurrent use.
//
// With ten thousand logs, every cache line that an append touches is a miss. The fields that every
// append uses therefore come first, up to end.
//
// +checklocksalias:end.mu=mu
// +checklocksalias:segments.log.mu=mu
type Log struct {
	// Owner is for the callbacks in Env. It and Env are immutable.
	Owner any
	Env   *Env

	// These are read without a lock and written with mu held. checklocks can enforce that only for
	// atomic integers.
	config   atomic.Pointer[Config]
	segments segmentList
	failure  atomic.Pointer[error]             // not nil: the log is offline or closed
	mirror   atomic.Pointer[checkpoint.Mirror] // the content of kaas-mirror
	// +checkatomic
	// +checklocks:mu
	leaderEpoch  atomic.Int32
	tooManyFiles atomic.Bool // at the last roll; cleared without the lock
	// +checkatomic
	// +checklocks:mu
	start atomic.Int64
	// +checkatomic
	// +checklocks:mu
	reopens atomic.Int32 // recoveries after a failure; unlike end.Generation, it leaves out moves

	// mu is the append lock.
	mu sync.Mutex
	// +checklocks:mu
	paused bool // appends are refused for a moment
	// +checklocks:mu
	spareWanted bool // the janitor was asked for the next segment's file
	// +checklocks:mu
	epochNoted int32 // epochs has this leader epoch less one; 0: unknown
	// +checklocks:mu
	resumeAt int64 // gaps.ResumeAt
	// +checklocks:mu
	producers *producer.States
	// +checklocks:mu
	rollJitterMs int64
	// +checklocks:mu
	writer  segment.Writer // of the active segment
	commits commit.Member  // belongs to the commit pipeline
	end     commit.End     // guarded by mu
	// +checklocks:mu
	memory memoryTally
	// +checklocks:mu
	epochs checkpoint.Epochs
	// +checklocks:mu
	spare *segment.Spare // the next segment's file, or nil
	// +checklocks:mu
	spareCount int64 // makes their names unique
	// +checklocks:mu
	txnMissing bool // some transaction index has Missing entries
	// +checklocks:mu
	seals []Seal // the sealed segments whose files are not written, oldest first
	// +checklocks:mu
	markers []producer.Marker // of the append in progress

	// These are read without a lock.
	place      atomic.Pointer[place]             // written with editMu and mu held
	remote     atomic.Pointer[remote.List]       // likewise
	gaps       atomic.Pointer[recovery.Gaps]     // likewise; nil: there are none
	epochsCopy atomic.Pointer[checkpoint.Epochs] // for readers that cannot wait for mu

	// volumeMu is locked before mu by callers that may wait for the volume; see lockNoWait.
	volumeMu sync.RWMutex
	// editMu is held by an Edit.
	editMu sync.Mutex
	// checkpointMu is held by a Checkpoint.
	checkpointMu  sync.Mutex
	namesUnsynced bool // index files were made since the directory was synced; belongs to Checkpoint
	// offlineMu keeps the readers of an offline log out while a recovery closes its files.
	offlineMu sync.RWMutex
	snapshots *innerSnapshots // nil without a fence

	// These are immutable once the store has published the log.
	Topic   string
	ID      int32
	TopicID [16]byte

	Progress Progress
	zstd     batch.ZstdChoice // of Validator.Recode; needs no lock
}

// Progress says how far the background work on a log has come. Each field is written by
// Exclusive.Adopt, and by a Checkpoint or the package that its comment names.
type Progress struct {
	// RecoveryPoint is the offset below which a recovery may trust the files.
	RecoveryPoint atomic.Int64
	// RecordedPoint is the RecoveryPoint in the log directory's checkpoint.
	RecordedPoint atomic.Int64
	// RecordedStart is the log start in the partition's own directory.
	RecordedStart atomic.Int64
	// DurableStart is a log start that outlives a crash. Package retention.
	DurableStart atomic.Int64
	// UnrecordedLoss was found by a recovery that had no space to add it to kaas-lost. Package retention.
	UnrecordedLoss atomic.Pointer[checkpoint.LostRange]
	// CleanedTo is the end of the compacted part, or -1. Package compaction.
	CleanedTo atomic.Int64
}

// StartToRecord returns what a file may say for a log start. While kaas-lost lacks the loss that has
// led to it, that is the earlier start, so that the next recovery finds the loss again.
func (p *Progress) StartToRecord(start int64) int64 {
	if r := p.UnrecordedLoss.Load(); r != nil && start == r.To {
		return r.From
	}
	return start
}

// place is a log directory and the partition's directory in it. It is immutable.
type place struct {
	dir  *LogDir
	path string
}

// Init prepares a log for the directory path in dir. It has no segments until it adopts a State.
func (l *Log) Init(owner any, dir *LogDir, key checkpoint.Key, path string) {
	l.Owner, l.Env = owner, dir.env
	l.Topic, l.ID = key.Topic, key.Partition
	l.place.Store(&place{dir, path})
	if l.Env.Fence != nil {
		l.snapshots = new(innerSnapshots)
	}
	l.segments.init(l)
	l.end.Init(endLog{l}, &l.mu)
	l.commits.Init(commitLog{l})
	l.commits.Join(dir.Commits)
	l.config.Store(Unconfigured)
	l.Progress.CleanedTo.Store(-1)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.producers = producer.New()
}

// Key names the partition.
func (l *Log) Key() checkpoint.Key { return checkpoint.Key{Topic: l.Topic, Partition: l.ID} }

// Dir is the log directory that holds the log.
func (l *Log) Dir() *LogDir { return l.place.Load().dir }

// Path is the log's own directory.
func (l *Log) Path() string { return l.place.Load().path }

// Logger adds the topic and the partition to each message.
func (l *Log) Logger() *slog.Logger {
	return l.Env.Logger.With("topic", l.Topic, "partition", l.ID)
}

// Unconfigured is the configuration of a log that has not been given one. It is compared by
// address. It has no cleanup policy, because the topic may keep its records for ever.
var Unconfigured = func() *Config {
	c := layout.DefaultConfig()
	c.CleanupDelete, c.CleanupCompact, c.RetentionMs, c.RetentionBytes = false, false, -1, -1
	return &c
}()

// Config is the configuration in force, which must not be changed.
func (l *Log) Config() *Config { return l.config.Load() }

// SetConfig changes the configuration for the next append.
func (l *Log) SetConfig(c Config) {
	l.mu.Lock()
	defer l.mu.Unlock()
	last := l.Env.lastConfig.Load()
	if last == nil || *last != c {
		last = &c
		l.Env.lastConfig.Store(last)
	}
	l.config.Store(last)
	// The jitter spreads the rolls of logs that were made together. As in Kafka it stays below
	// segment.ms, or each batch would roll.
	l.rollJitterMs = rand.Int64N(max(min(c.SegmentJitterMs, c.SegmentMs), 1))
}

// ClearConfig puts Unconfigured in force, which stops retention and compaction.
func (l *Log) ClearConfig() { l.config.Store(Unconfigured) }

// LogStartOffset is the first offset that may be read.
func (l *Log) LogStartOffset() int64 { return l.start.Load() }

// LastStableOffset is the first offset of the oldest open transaction, or the high watermark. It is not
// below the log start, also when DeleteRecords has taken the beginning of an open transaction.
func (l *Log) LastStableOffset() int64 { return max(l.end.Stable(), l.start.Load()) }

// HighWatermark is the end of what consumers may see.
func (l *Log) HighWatermark() int64 { return l.end.High() }

// LogEndOffset is the offset that the next record gets.
func (l *Log) LogEndOffset() int64 { return l.end.Offset() }

// DurableOffset is the end of what is on stable storage, in the log's files or in the commit journal.
func (l *Log) DurableOffset() int64 { return l.end.Durable() }

// Synced is the end of what is on stable storage in the log's own files.
func (l *Log) Synced() int64 { return l.end.Synced() }

// Segments returns the local segments. There are none once the log is closed.
func (l *Log) Segments() *segment.List { return l.segments.list.Load() }

// SizeBytes is the size of the local segments.
func (l *Log) SizeBytes() int64 { return l.segments.sizeBytes.Load() }

// Remote returns the segments that are only in the bucket, or nil.
func (l *Log) Remote() *remote.List { return l.remote.Load() }

// Files syncs, prepares and closes the files of a log. None of that changes what the log contains.
type Files struct{ log *Log }

// Files returns the log's files.
func (l *Log) Files() Files { return Files{l} }
