package segment

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"kaas/internal/vfs"
)

// ErrStorage is wrapped by the errors of a disk.
var ErrStorage = errors.New("storage error")

// Env is what the segments of a store share.
type Env struct {
	Cache     Cache
	Deletions Deletions
	Reclaim   *Reclaimer // removes the files of deleted segments
	allocator allocator
	txnCache  txnCache

	asides  atomic.Int64  // segments that were moved aside
	rebuilt chan struct{} // see Rebuilt
	several atomic.Bool   // see SeveralVolumes

	// These are immutable once the store is open.
	fs            vfs.FS
	logger        *slog.Logger
	clock         func() time.Time
	lookups       *LookupCounters
	damaged       *atomic.Int64        // see CountDamagedIn
	checkColdRead func(*Segment) error // see OnColdRead
	pacers        map[string]Pacer     // by log directory
	devices       map[uint64]bool      // of the log directories
	network       bool                 // some log directory is on a network volume
	shared        bool                 // see Share
}

// LookupCounters count what should be rare, for what it does.
type LookupCounters struct {
	TimeLookupBatches  atomic.Int64 // batches decoded to answer a lookup by time
	UndecodableBatches atomic.Int64 // batches that a lookup by time passed over because their records can't be decoded
}

// NewEnv is the environment of a store that is being made. lookups may be read at any time.
func NewEnv(fsys vfs.FS, logger *slog.Logger, clock func() time.Time, lookups *LookupCounters) *Env {
	e := &Env{Reclaim: NewReclaimer(fsys, logger), fs: fsys, logger: logger, clock: clock, lookups: lookups}
	e.rebuilt, e.devices = make(chan struct{}, 1), map[uint64]bool{}
	e.Cache.init(e)
	return e
}

// AddDevice notes the file system of a log directory. It is called while the store is opened.
func (e *Env) AddDevice(device uint64) {
	e.devices[device] = true
	e.several.Store(len(e.devices) > 1 || e.network)
}

// AddNetworkVolume notes that a log directory is on a network volume. It is called while the store is opened.
//
// Nothing is mapped then. A page fault that waits for a server keeps its P, so the next garbage collection stops the whole process.
func (e *Env) AddNetworkVolume() {
	e.network = true
	e.several.Store(true)
}

// Network reports whether some log directory is on a network volume.
func (e *Env) Network() bool { return e.network }

// Share prepares for a volume on which another broker may link the files at any time. Segments use appendFS, and deleted files are
// removed through removeFS. It is called before the first segment is made.
func (e *Env) Share(appendFS, removeFS vfs.FS) {
	e.fs, e.shared = appendFS, true
	e.Reclaim.Share(removeFS)
}

// SeveralVolumes says that a write may block for long while the broker has other work: the log directories are on more than one
// file system, or one of them is on a network volume.
func (e *Env) SeveralVolumes() bool { return e.several.Load() }

// notify signals on a channel with room for one signal, unless one is pending.
func notify(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
