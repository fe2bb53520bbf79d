package logstore

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"kaas/internal/base/contain"
	"kaas/internal/base/limits"
	"kaas/internal/storage/commit"
	"kaas/internal/storage/logend"
	"kaas/internal/storage/mirrored"
	"kaas/internal/storage/tier"
	"kaas/logstore/checkpoint"
	"kaas/logstore/groupcommit"
	"kaas/logstore/producer"
	"kaas/logstore/segment"
)

// Partition is one log. Its methods are safe for concurrent use. The lock order is in the package comment.
//
// With ten thousand partitions, every cache line that an append touches is a miss. The fields that every
// append uses therefore come first, up to end.
//
// +checklocksalias:end.mu=mu
type Partition struct {
	// Context belongs to the broker: set once right after Ensure or Open, before the partition is published.
	Context any

	store *Store // immutable

	// These are read without a lock and written with mu held. checklocks can enforce that only for
	// atomic integers.
	config   atomic.Pointer[Config]          // shared with partitions that have the same
	active   atomic.Pointer[segment.Segment] // the last of segments, nil when closed
	segments atomic.Pointer[segment.List]    // immutable lists
	failure  atomic.Pointer[error]           // the partition is offline (until it is recovered) or closed

	mirror mirrored.State
	// unnotedLoss waits for room in kaas-lost; nil: nothing does.
	unnotedLoss atomic.Pointer[checkpoint.LostRange]

	// +checkatomic
	// +checklocks:mu
	leaderEpoch  atomic.Int32
	tooManyFiles atomic.Bool // at the last roll; TryAppend clears it without the lock
	// +checkatomic
	// +checklocks:mu
	logStart atomic.Int64
	// durableStart is a log start that outlives a crash. Retention and a DeleteRecords on a full
	// volume move logStart first.
	durableStart atomic.Int64
	// +checkatomic
	// +checklocks:mu
	totalBytes atomic.Int64 // of the local segments
	// +checkatomic
	// +checklocks:mu
	reopens atomic.Int32 // recoveries after a failure; unlike end.Generation, it leaves out moves

	// mu serializes appends. It is never held across a sync or a rename.
	mu sync.Mutex
	// +checklocks:mu
	frozen bool // the last step of a move: appends are refused for a moment
	// +checklocks:mu
	spareWanted bool // the janitor was asked for a spare segment
	// +checklocks:mu
	epochNoted int32 // epochs has this leader epoch less one; 0: unknown
	// +checklocks:mu
	producers *producer.States
	// +checklocks:mu
	rollJitterMs int64
	// These two stand among the fields of mu because every append uses them, and most appends use none
	// of those below.
	commits commit.Member // belongs to the commit pipeline
	end     logend.End    // shares mu
	// +checklocks:mu
	activeBytes int64 // about the size of the active segment, whose index is in memory
	// +checklocks:mu
	tally segmentTally
	// +checklocks:mu
	epochs checkpoint.Epochs
	// +checklocks:mu
	spare *segment.Spare // nil: none
	// +checklocks:mu
	spares int64 // how many were made
	// +checklocks:mu
	txnMissing bool // some segment has TxnMissing
	// +checklocks:mu
	pending []pendingSeal // sealed segments whose files are not written
	// +checklocks:mu
	markers []producer.Marker // scratch of Append

	// These are read without a lock.
	place         atomic.Pointer[place]             // written with headMu and mu held
	remote        tier.Remote                       // its list is published with headMu held
	epochsCopy    atomic.Pointer[checkpoint.Epochs] // for readers that cannot wait for mu; see publishEpochs
	recoveryPoint atomic.Int64                      // recovery may trust everything below; written by the janitor, a recovery and Close
	cleanedTo     atomic.Int64                      // everything below was cleaned, -1: nothing; written by a recovery and the cleaner

	// volumeMu is locked before mu by who may wait for the volume under mu; see lockNoWait.
	volumeMu sync.RWMutex

	// headMu serializes changes of the segment list other than a roll, with their renames: retention,
	// evictions, swaps, moves and the deletion of the partition.
	headMu sync.Mutex
	// +checklocks:headMu
	startNoted int64 // the log start in the partition's own directory

	// writeOutMu serializes the writing of index and snapshot files.
	writeOutMu sync.Mutex
	// +checklocks:writeOutMu
	namesUnsynced bool // index files were made since the directory was synced

	// These are immutable once Ensure has returned the partition.
	id      int32
	topicID [16]byte
	topic   string
	tail    *tailState // nil without a fence

	// This is guarded by the lock of another object, which checklocks cannot follow.
	cleanState cleanState // guarded by compactor.mu

	scrubFoundDamage atomic.Bool
	offline          offlineFiles
}

// pendingSeal is a sealed segment whose index files have to be written, and the producer snapshot at its end.
type pendingSeal struct {
	segment        *segment.Segment
	snapshot       *producer.Snapshot // nil: none to write
	snapshotOffset int64
}

// markLocked tells checklocks that the caller has just taken mu in a way that can fail, which checklocks
// cannot follow. It compiles to nothing.
//
// +checklocksacquire:p.mu
// +checklocksignore: the caller has taken the lock.
func (p *Partition) markLocked() {}

// EndOffsetForEpoch answers OffsetForLeaderEpoch: the largest epoch <= epoch and the end of it, or the epoch itself and the start of the first
// one; -1, -1 for -1 and for an epoch of the future.
func (p *Partition) EndOffsetForEpoch(epoch int32) (epochFound int32, endOffset int64) {
	if !p.lockNoWait() {
		if epochs := p.epochsCopy.Load(); epochs != nil {
			current := epochs.Clone()
			current.TruncateStart(p.logStart.Load())
			return p.mirror.EndOfEpoch(current, epoch, p.LeaderEpoch(), p.end.Offset())
		}
		// A new log, whose first append may be waiting for the volume.
		return new(checkpoint.Epochs).EndOffset(epoch, p.end.Offset())
	}
	p.markLocked()
	defer p.mu.Unlock()
	return p.mirror.EndOfEpoch(&p.epochs, epoch, p.LeaderEpoch(), p.end.Offset())
}

// LeaderEpoch is the newest epoch that the log knows; 0 for a new log. In a mirrored
// partition it is the serving epoch.
func (p *Partition) LeaderEpoch() int32 { return p.leaderEpoch.Load() }

// place is a log directory and the partition's directory in it. Immutable.
type place struct {
	dir  *logDir
	path string
}

func (p *Partition) logDir() *logDir { return p.place.Load().dir }
func (p *Partition) path() string    { return p.place.Load().path }

// Topic is the topic's name.
func (p *Partition) Topic() string { return p.topic }

// ID is the partition's number.
func (p *Partition) ID() int32 { return p.id }

// TopicID is the id in partition.metadata.
func (p *Partition) TopicID() [16]byte { return p.topicID }

// Dir is the log directory (an element of Options.Dirs) that holds the partition.
func (p *Partition) Dir() string { return p.logDir().path }

// SetConfig changes the configuration; the next append obeys it.
func (p *Partition) SetConfig(c Config) {
	p.mu.Lock()
	defer p.mu.Unlock()
	shared := p.store.lastConfig.Load()
	if shared == nil || *shared != c {
		shared = &c
		p.store.lastConfig.Store(shared)
	}
	p.config.Store(shared)
	// The jitter spreads the rolls of partitions that were made together. As in Kafka it stays below
	// segment.ms, or each batch would roll.
	p.rollJitterMs = rand.Int64N(max(min(c.SegmentJitterMs, c.SegmentMs), 1))
}

// Config is the configuration in force.
func (p *Partition) Config() Config { return *p.config.Load() }

// LogStartOffset is the first offset that may be read.
func (p *Partition) LogStartOffset() int64 { return p.logStart.Load() }

// HighWatermark is the end of what the flush policy holds for.
func (p *Partition) HighWatermark() int64 { return p.end.High() }

// LastStableOffset is the first offset of the oldest open transaction, or the high watermark. It is not below the log start,
// also when DeleteRecords took the beginning of an open transaction.
func (p *Partition) LastStableOffset() int64 { return max(p.end.Stable(), p.logStart.Load()) }

// LogEndOffset is the offset that the next record gets.
func (p *Partition) LogEndOffset() int64 { return p.end.Offset() }

// DurableOffset is the end of what is on stable storage.
func (p *Partition) DurableOffset() int64 { return p.end.Durable() }

// SizeBytes is the sum of the sizes of the local segments. Tiers has the others.
func (p *Partition) SizeBytes() int64 { return p.totalBytes.Load() }

// Err says why the partition is offline: nil while it serves.
func (p *Partition) Err() error {
	if f := p.failure.Load(); f != nil {
		return *f
	}
	return nil
}

// readErr is Err for readers. A partition that is offline only because a sync found the disk full still serves what is visible,
// if all of that is durable: the recovery cuts nothing below it. The files may lack some of it; see offlineFiles.read.
func (p *Partition) readErr(iso Isolation) error {
	f := p.failure.Load()
	if f == nil || iso != ReadLogEnd && errors.Is(*f, logend.ErrSyncFull) && p.end.High() <= p.end.Durable() {
		return nil
	}
	return *f
}

// Stalled says that the disk has not answered a commit for so long that appends are refused. It ends by itself when the
// commit returns.
func (p *Partition) Stalled() bool {
	since := p.commits.SinceMs.Load()
	return since != 0 && p.store.upMs()-since >= limits.CommitStalledMs
}

// wrap adds topic and partition to a sentinel.
func (p *Partition) wrap(err error) error { return fmt.Errorf("%s-%d: %w", p.topic, p.id, err) }

// fail takes the partition offline. What the disk has is known only after a recovery; the healer tries one until it works.
func (p *Partition) fail(cause error) {
	defer contain.Fatal()
	if fenced := p.store.fence.Err(); fenced != nil {
		p.failFenced(fenced)
		return
	}
	err := p.wrap(fmt.Errorf("%w: %w (the partition is offline until the disk responds again; check the volume of %s)", ErrStorage, cause, p.logDir().path))
	p.mu.Lock()
	if !p.failure.CompareAndSwap(nil, &err) {
		p.mu.Unlock()
		return
	}
	waiters := p.end.TakeWaiters()
	p.mu.Unlock()
	p.store.logger.Error("partition offline", "topic", p.topic, "partition", p.id, "error", cause)
	if l := p.store.options.Listener; l != nil {
		l.Failed(p, err)
	}
	groupcommit.Complete(waiters, err)
	p.store.healer.Add(p)
}

// setSegments publishes a list.
//
// +checklocks:p.mu
func (p *Partition) setSegments(all []*segment.Segment) {
	p.segments.Store(&segment.List{All: all})
	var active *segment.Segment
	if len(all) > 0 {
		active = all[len(all)-1]
		p.countActive(active.SizeBytes.Load())
	} else {
		p.countActive(0)
	}
	p.active.Store(active)
	p.store.segmentMemory.count(p)
}
