package segment

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
)

// TxnIndex lists the aborted transactions whose markers stand in a segment. It is read from the
// .txnindex file at its first use.
type TxnIndex struct {
	segment *Segment
	// aborted is nil while it is not in memory. The slice is immutable; a longer one replaces it.
	aborted  atomic.Pointer[[]index.AbortedTxn]
	stored   atomic.Int64 // the length of aborted once the txnCache may drop that, and 0 before
	unsynced atomic.Bool  // the file was written since its last sync began

	// These are guarded by the append lock.
	HasFile bool
	Missing int // the newest entries that the file lacks, because the disk was full at a recovery
}

// KnownEmpty reports whether the segment, and any that has replaced it, is known to have no marker
// of an aborted transaction. It needs no reference, because a fetch asks every later segment.
func (t *TxnIndex) KnownEmpty() bool {
	a := t.aborted.Load()
	return a != nil && len(*a) == 0 && t.segment.Sealed.Load()
}

// Entries returns the aborted transactions whose markers stand in the segment. The caller holds a reference.
func (t *TxnIndex) Entries() ([]index.AbortedTxn, error) {
	if a := t.aborted.Load(); a != nil {
		return slices.Clip(*a), nil
	}
	g := t.segment
	g.mu.Lock()
	defer g.mu.Unlock()
	if a := t.aborted.Load(); a != nil {
		return slices.Clip(*a), nil
	}
	name := g.name(layout.TxnIndexSuffix)
	files := index.ReadAborted(g.env.fs, name, g.name(layout.TxnCopySuffix), g.BaseOffset)
	if g.Sealed.Load() && len(files.All) == 0 {
		files.Expect(index.ReadSums(g.env.fs, g.name(layout.SumsSuffix)))
	}
	a := files.All
	doubt := files.Doubt()
	stored := int(t.stored.Load())
	if doubt == nil && len(a) < stored {
		files.Damage = fmt.Errorf("it has %d entries, and had %d", len(a), stored)
		doubt = files.Damage
	}
	if doubt != nil {
		// Nothing is written here: the segment's directory may be another one's by now. The next start does it.
		g.env.logger.Warn("transaction index rebuilt from the log", "file", name, "reason", doubt)
		told, err := recovery.AbortedBefore(g.env.fs, g.dir, g.BaseOffset, g.SizeBytes.Load(), math.MaxInt64)
		switch {
		case err == nil:
			a = told
		case files.Damage != nil:
			return nil, fmt.Errorf("%s can't be rebuilt: %w", name, err)
		default: // only the copy is damaged for sure
			g.env.logger.Warn("transaction index cannot be verified against the log; using it unchanged", "file", name, "error", err)
		}
	}
	t.aborted.Store(&a)
	if doubt == nil && g.Sealed.Load() {
		g.env.txnCache.add(t)
	}
	return slices.Clip(a), nil
}

// WriteCopy durably writes a second copy with a checksum, by which a start or a reader knows
// that the file is whole. An empty index has no copy. The caller holds a reference.
func (t *TxnIndex) WriteCopy() error {
	g := t.segment
	all, err := t.Entries()
	if err != nil || len(all) == 0 {
		return err
	}
	return vfs.WriteFileAtomic(g.env.fs, g.Path(layout.TxnCopySuffix), g.dir, index.EncodeAbortedCopy(all))
}

// Append writes entries to the file and publishes them. The caller holds the append lock. After
// an error only the file may be longer, and the next write goes to the same place.
func (t *TxnIndex) Append(newest []index.AbortedTxn) error {
	if _, err := t.Entries(); err != nil {
		return err
	}
	// Readers may hold the array, but never look beyond the length that they were given.
	grown := append(*t.aborted.Load(), newest...)
	if err := t.Write(grown, t.Missing+len(newest)); err != nil {
		return err
	}
	t.aborted.Store(&grown)
	return nil
}

// Write writes the newest entries of all to the file. The caller holds the append lock.
func (t *TxnIndex) Write(all []index.AbortedTxn, newest int) error {
	f, err := t.segment.env.fs.OpenFile(t.segment.Path(layout.TxnIndexSuffix), vfs.Create)
	if err != nil {
		return err
	}
	from := len(all) - newest
	_, err = f.WriteAt(index.EncodeAbortedAll(all[from:]), int64(from)*index.AbortedEntryBytes)
	err = cmp.Or(err, f.Close())
	if err == nil {
		t.HasFile, t.Missing = true, 0
		t.unsynced.Store(true)
	}
	return err
}

// Sync makes the transaction index durable, if it was written to since the last time.
func (t *TxnIndex) Sync() error {
	if !t.unsynced.Swap(false) {
		return nil
	}
	return t.SyncFile()
}

// SyncFile makes the transaction index durable, whatever else syncs it.
func (t *TxnIndex) SyncFile() error {
	f, err := t.segment.env.fs.OpenFile(t.segment.Path(layout.TxnIndexSuffix), 0)
	if err != nil {
		return err
	}
	err = f.Datasync()
	return cmp.Or(err, f.Close())
}

// InMemory is how many aborted transactions the segment has in memory.
func (t *TxnIndex) InMemory() int {
	if a := t.aborted.Load(); a != nil {
		return len(*a)
	}
	return 0
}

// AllowEviction says that the files of a sealed segment have its aborted transactions, which may
// therefore leave the memory.
func (t *TxnIndex) AllowEviction() {
	if t.stored.Load() == 0 && !t.segment.Linked {
		t.segment.env.txnCache.add(t)
	}
}

// cachedSegmentBytes stands for a segment that only the cache still refers to.
const cachedSegmentBytes = 1 << 10

// txnCache bounds the transaction indexes that sealed segments have in memory. The one that
// came first is dropped first, and read again when it is needed.
type txnCache struct {
	limitBytes int64 // 0: no limit

	mu sync.Mutex
	// +checklocks:mu
	queue []*TxnIndex
	// +checklocks:mu
	bytes int64
}

// LimitAborted bounds the aborted transactions of sealed segments in memory. Call it before the
// first segment is made.
func (e *Env) LimitAborted(bytes int64) { e.txnCache.limitBytes = bytes }

func (t *TxnIndex) cachedBytes() int64 {
	return t.stored.Load()*index.AbortedEntryBytes + cachedSegmentBytes
}

func (c *txnCache) add(t *TxnIndex) {
	count := t.InMemory()
	if count == 0 || c.limitBytes == 0 {
		return
	}
	t.stored.Store(int64(count))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.queue = append(c.queue, t)
	c.bytes += t.cachedBytes()
	for c.bytes > c.limitBytes && len(c.queue) > 1 {
		oldest := c.queue[0]
		c.queue[0] = nil
		c.queue = c.queue[1:]
		c.bytes -= oldest.cachedBytes()
		oldest.aborted.Store(nil)
	}
}
