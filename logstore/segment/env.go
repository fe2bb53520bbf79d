package segment

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/budget"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// heapIndexSweepBytes of index files may be read into the heap, as on a network volume, before the segments that nobody has
// read since the last time are closed. Idle indexes therefore hold about twice as much.
const heapIndexSweepBytes = 32 << 20

// ErrStorage is wrapped by the errors of a disk.
var ErrStorage = errors.New("storage error")

// Env is what the segments of a store share.
type Env struct {
	indexSweepBytes int64 // see LimitHeapIndexes
	abortedCache    abortedCache
	deletedMemory   *budget.Share // see CountDeletedIn
	mapMemory       *budget.Share // see CountMapsIn
	damaged         *atomic.Int64 // see CountDamagedIn
	unmapAtMs       atomic.Int64  // the earliest time of the next SweepMaps

	checkColdRead func(*Segment) error // see OnColdRead

	Reclaim *Reclaimer // removes the files of deleted segments when they are buried

	fs      vfs.FS
	logger  *slog.Logger
	clock   func() time.Time
	lookups *LookupCounters
	maps    atomic.Int64 // mmaps in use
	dead    graveyard
	burials sync.RWMutex // shared by who buries; before Segment.mu
	ahead   ahead
	files   openFiles
	asides  atomic.Int64 // segments that were moved aside
	rebuilt chan struct{}
	indexes atomic.Int64 // bytes of index files read into the heap since indexRead last asked for a sweep

	pacers map[string]Pacer // by log directory; immutable once the store is open

	maxMaps int64           // immutable
	devices map[uint64]bool // of the log directories; immutable once the store is open
	several atomic.Bool     // there is more than one, or one on the network
	network bool            // some log directory is on a network volume; immutable once the store is open
	shared  bool            // see Share; immutable once the store is open
}

// LookupCounters count what should be rare, for what it does.
type LookupCounters struct {
	TimeLookupBatches  atomic.Int64 // batches decoded to answer a lookup by time
	UndecodableBatches atomic.Int64 // batches that a lookup by time passed over because their records can't be decoded
}

// NewEnv is the environment of a store that is being made. lookups may be read at any time. The last argument is ignored.
func NewEnv(fsys vfs.FS, logger *slog.Logger, clock func() time.Time, lookups *LookupCounters) *Env {
	e := &Env{Reclaim: NewReclaimer(fsys, logger), fs: fsys, logger: logger, clock: clock, lookups: lookups}
	e.rebuilt, e.maxMaps, e.devices = make(chan struct{}, 1), mapBudget(), map[uint64]bool{}
	e.dead.wake = make(chan struct{}, 1)
	e.files.crowded = make(chan struct{}, 1)
	e.LimitFiles(limits.OpenFiles)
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

// mapBudget leaves a quarter of vm.max_map_count to the Go runtime, which cannot go on when it is refused a map.
func mapBudget() int64 {
	text, err := os.ReadFile("/proc/sys/vm/max_map_count")
	count, parseErr := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil || parseErr != nil {
		return limits.FileMaps
	}
	return min(limits.FileMaps, count*3/4)
}

// takeMap reserves one mmap of the budget.
func (e *Env) takeMap() bool {
	if e.network {
		return false
	}
	if e.maps.Add(1) > e.maxMaps {
		e.maps.Add(-1)
		e.askForLess()
		return false
	}
	return true
}

// LimitHeapIndexes lowers heapIndexSweepBytes. Call it before the first segment is made.
func (e *Env) LimitHeapIndexes(bytes int64) { e.indexSweepBytes = min(bytes, heapIndexSweepBytes) }

// indexRead counts an index that is held in the heap instead of a map, and now and then has idle segments closed.
func (e *Env) indexRead(bytes int) {
	if e.indexes.Add(int64(bytes)) > cmp.Or(e.indexSweepBytes, heapIndexSweepBytes) {
		e.indexes.Store(0)
		e.askForLess()
	}
}

func (e *Env) returnMaps(n int) { e.maps.Add(-int64(n)) }

// MapsInUse is how many mmaps there are.
func (e *Env) MapsInUse() int64 { return e.maps.Load() }

// graveyard holds segments whose last reference went away, until bury closes them.
type graveyard struct {
	mu sync.Mutex
	// +checklocks:mu
	head *Segment
	wake chan struct{}
}

func (y *graveyard) add(g *Segment) {
	y.mu.Lock()
	g.buryNext, y.head = y.head, g
	y.mu.Unlock()
	select {
	case y.wake <- struct{}{}:
	default: // a wake-up is pending already
	}
}

func (y *graveyard) take() *Segment {
	y.mu.Lock()
	defer y.mu.Unlock()
	g := y.head
	y.head = nil
	return g
}

// Wake says that a segment died: somebody has to call bury.
func (e *Env) Wake() <-chan struct{} { return e.dead.wake }

// Bury closes the segments that died since the last call.
func (e *Env) Bury() {
	e.burials.RLock()
	defer e.burials.RUnlock()
	e.buryDead(true)
}

// CloseReleased is Bury, except that it leaves segments with files to unlink to the next Bury: an unlink blocks on a frozen volume.
func (e *Env) CloseReleased() {
	e.burials.RLock()
	defer e.burials.RUnlock()
	e.buryDead(false)
}

// FreeDead returns when the deleted segments of a log directory that nobody holds take no space any more, whoever buries them.
func (e *Env) FreeDead(logDir string) {
	e.burials.Lock()
	e.buryDead(true)
	e.burials.Unlock()
	e.Reclaim.FlushDir(logDir)
}

func (e *Env) buryDead(unlink bool) {
	for g := e.dead.take(); g != nil; {
		next := g.buryNext
		g.buryNext = nil
		if !unlink && g.unlinks() {
			e.dead.add(g)
		} else if err := g.bury(unlink); err != nil {
			e.logger.Warn("segment not closed cleanly", "file", g.Path(layout.LogSuffix), "error", err)
		}
		g = next
	}
}

// unlinks says that bury has files to remove.
func (g *Segment) unlinks() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.deleted != nil && g.deleted.remover == nil
}

// bury closes everything. Called once, by the graveyard, when refs is zero.
func (g *Segment) bury(unlink bool) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.aheadMu.Lock()
	g.forgetAhead()
	g.aheadMu.Unlock()
	g.SetDamage(nil)
	errs := []error{g.env.unmapLog(g.log.Swap(nil))}
	for _, m := range g.oldMaps {
		errs = append(errs, g.env.unmap(m, wholeMapBytes(m)))
	}
	if x := g.files.Load(); x != nil {
		for _, m := range []index.Mapped{x.Offsets, x.Times} {
			if m.Mapped {
				errs = append(errs, g.env.unmap(m.B, wholeMapBytes(m.B)))
			}
		}
	}
	g.Buffer().Close()
	if f := g.file.Load(); f != nil {
		errs = append(errs, f.Close())
		g.env.files.open.Add(-1)
	}
	if g.deleted == nil {
		return errors.Join(errs...)
	}
	switch r := g.deleted.remover; {
	case r == nil:
		for _, name := range g.deleted.files {
			g.env.Reclaim.Remove(name)
		}
	case !unlink:
		r.Release()
	case r.refs.Add(-1) == 0: // here, because callers of Bury rely on the files being gone
		errs = append(errs, r.bury(true))
	}
	return errors.Join(errs...)
}

// MoveAside renames the segment's files to .<n>.deleted; they are unlinked when the last reader has let go. Who has its reference from
// an older list and opens it later finds them there.
func (g *Segment) MoveAside() error {
	var errs []error
	g.mu.Lock()
	defer g.mu.Unlock()
	// A segment that compaction made may stand aside beside the one that it replaced.
	aside := fmt.Sprintf(".%d%s", g.env.asides.Add(1), layout.DeletedSuffix)
	for _, suffix := range layout.SegmentSuffixes {
		name := g.Path(suffix)
		err := g.env.fs.Rename(name, name+aside)
		if err == nil {
			g.deleted = cmp.Or(g.deleted, new(deletion))
			g.deleted.files = append(g.deleted.files, name+aside)
		} else if !errors.Is(err, fs.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	if g.Linked && len(errs) == 0 {
		return recovery.RemoveLength(g.env.fs, g.dir, g.BaseOffset)
	}
	return errors.Join(errs...)
}
