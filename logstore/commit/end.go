package commit

import (
	"sync"
	"sync/atomic"

	"kaas/logstore/producer"
	"kaas/logstore/segment"
)

// EndLog is what commits and syncs need of the rest of a partition. Appends and reads do not use it.
type EndLog interface {
	Topic() string
	// Err is not nil while the log is offline or closed.
	Err() error
	// Segments does not change while the append lock is held, and is empty only if Err is not nil.
	Segments() *segment.List
	// Producers is called with the append lock held.
	Producers() *producer.States
	// SplitsSyncs reports whether the volume can sync a part of a file.
	SplitsSyncs() bool
	// OnNetwork reports whether the volume may report lost pages to a write instead of a sync.
	OnNetwork() bool
	// SyncDir makes the names of the log's files durable.
	SyncDir() error
	// Confirm fails if another broker may have taken the log over.
	Confirm() error
}

// End is the end of one log: how far it is appended, visible and durable, who waits for that, and
// which files need a sync. It is a field of the log. The fields that appends use come first, up to
// waiters, so that they share cache lines with those of the log.
//
// # Invariants
//
//  1. stable <= high <= end, and synced <= durable <= end. Records between synced and durable are
//     on stable storage only in the journal. No offset goes back within a generation.
//  2. A recovery or a move begins a new generation of the files. A commit that began in an earlier
//     one changes nothing, whether it succeeds or fails.
//  3. After a failed sync, every sync of that generation fails. The kernel may have dropped the
//     dirty pages and reports that once, so the next fdatasync would succeed without writing them.
//  4. The journal commits nothing while a file of the log has no durable name.
//
// # Locks
//
// An End uses the append lock of its log, so that an append takes only one. The caller holds it
// for the methods annotated with it. The offsets are read without a lock. All other methods take
// the lock themselves, and none holds it across I/O.
// docs/dev/architecture.md has the lock order.
type End struct {
	// These are read without a lock and written with mu held.
	end    segment.Mark // log end
	high   segment.Mark // high watermark
	stable segment.Mark // last stable offset

	// +checklocks:mu
	unflushed int64 // records since the last commit began
	// +checklocks:mu
	flushDueMs int64 // flush.ms deadline, 0: none
	// +checklocks:mu
	waiters waiterList

	log EndLog      // immutable
	mu  *sync.Mutex // the log's append lock
	// +checklocks:mu
	generation int64
	// +checklocks:mu
	committedTo segment.Position // where durable stands in the files
	// +checklocks:mu
	dirUnsynced bool // a file was created since the directory was synced
	// +checklocks:mu
	dirSyncing bool // that sync runs; until it has ended, a crash may lose the name of a segment
	// +checkatomic
	// +checklocks:mu
	durable atomic.Int64
	synced  atomic.Int64 // written with mu held, or by Restored
	// +checklocks:mu
	syncErr error // a failed sync sets it before it releases syncMu

	// syncMu serializes syncs of the files. Appends, reads and watermarks do not wait for it.
	syncMu sync.Mutex
	// +checklocks:syncMu
	syncing []*segment.Segment
}

// Init ties e to its log and that log's append lock, before any other call.
func (e *End) Init(log EndLog, mu *sync.Mutex) {
	e.log, e.mu = log, mu
}

// Offset is the offset that the next record gets.
func (e *End) Offset() int64 { return e.end.Offset() }

// Position is Offset with its place in the files.
func (e *End) Position() segment.Position { return e.end.Load() }

// Durable is the end of what is on stable storage, in the log's files or in the journal.
func (e *End) Durable() int64 { return e.durable.Load() }

// Synced is the end of what is on stable storage in the log's own files.
func (e *End) Synced() int64 { return e.synced.Load() }

// CommittedIn is the position in the active segment at which the next commit begins.
//
// +checklocks:e.mu
func (e *End) CommittedIn(active *segment.Segment) int64 {
	if e.committedTo.Base != active.BaseOffset {
		return 0
	}
	return e.committedTo.At
}

// Generation counts the calls of Reset.
//
// +checklocks:e.mu
func (e *End) Generation() int64 { return e.generation }

// Appended publishes the end of an append.
//
// +checklocks:e.mu
func (e *End) Appended(end segment.Position) { e.end.Store(end) }

// Rolled moves the end to the start of a new segment, whose name is not durable yet.
//
// +checklocks:e.mu
func (e *End) Rolled(base int64) {
	e.FileCreated()
	e.end.Store(segment.Position{Offset: base, Base: base})
}

// FileCreated makes the next commit sync the log's directory.
//
// +checklocks:e.mu
func (e *End) FileCreated() { e.dirUnsynced = true }

// Reset begins a new generation at the end that a recovery has found. All records are durable
// and visible, so that the high watermark never goes back behind what a client has seen. Those from
// synced on are only in the journal. The waiters stay.
//
// +checklocks:e.mu
func (e *End) Reset(end segment.Position, synced int64, dirUnsynced bool) {
	e.end.Store(end)
	e.high.Store(end)
	e.stable.Store(stableBelow(end, e.log.Producers()))
	e.durable.Store(end.Offset)
	e.synced.Store(synced)
	e.committedTo = end
	e.unflushed, e.flushDueMs = 0, 0
	e.dirUnsynced, e.dirSyncing = dirUnsynced, false
	e.syncErr = nil
	e.generation++
}

// Restored says that the files of an offline log were rewritten from the journal up to an offset.
func (e *End) Restored(offset int64) { e.synced.Store(offset) }
