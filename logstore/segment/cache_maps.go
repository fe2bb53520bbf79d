package segment

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"os"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"kaas/internal/budget"
	"kaas/internal/clock"
	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
)

// The cgroup is charged for the page tables of a mapping, and the kernel keeps them until munmap,
// even if it has evicted the pages. With pages of 4 KiB, each 2 MiB of address space that a reader
// touches takes one table, and each GiB another. So they grow with the number of partitions and
// with the bytes that were read. Three rules bound them:
//
//   - A short segment gets a short mapping, which shares its tables with its neighbours.
//   - A table is counted before a reader gets bytes that need it. While the count is at its limit,
//     such a read uses the descriptor.
//   - From three quarters of the limit, the janitor unmaps the logs that nobody is reading at that
//     moment. The next read maps its segment again, and needs only the tables at its position.

const (
	// An active segment is mapped with these lengths first, and then with its final one.
	shortMapBytes  = 128 << 10
	mediumMapBytes = 64 << 20
	// mapOverheadBytes is the kernel's description of a mapping.
	mapOverheadBytes = 256

	// Sweeps are unmapPauseMs apart, plus unmapPausePerMapMs for each mapping that the last one
	// removed. That bounds the CPU time for mapping again when the readers never fit.
	unmapPauseMs       = 500
	unmapPausePerMapMs = 2
)

var (
	tableBytes   = int64(os.Getpagesize())
	tableEntries = tableBytes / 8
	// One page table covers 1<<tableShift bytes.
	tableShift = uint(bits.TrailingZeros64(uint64(tableBytes * tableEntries)))
)

// logMap is one mapping of a .log file.
type logMap struct {
	mem []byte
	// tables has a bit for each page table that is counted. It is nil for a mapping that is shorter
	// than what one table covers, which is counted as a whole.
	tables       []atomic.Uint64
	skewBytes    int64 // where mem begins in its first table
	countedBytes atomic.Int64
	shorter      *logMap // the mapping that this one replaced; slices may still point into it
}

// CountMapsIn names the share for the kernel's memory of mappings. Call it before the first segment
// is made.
func (c *Cache) CountMapsIn(share *budget.Share) { c.mapMemory = share }

// wholeMapBytes is the kernel's memory for a mapping of which all is touched.
func wholeMapBytes(mem []byte) int64 { return mapOverheadBytes + int64(len(mem))/tableEntries }

func (c *Cache) newLogMap(mem []byte, shorter *logMap) *logMap {
	m := &logMap{mem: mem, shorter: shorter}
	length := int64(len(mem))
	if length>>tableShift == 0 {
		c.countMap(m, wholeMapBytes(mem))
		return m
	}
	m.skewBytes = int64(uintptr(unsafe.Pointer(&mem[0])) % (1 << tableShift))
	m.tables = make([]atomic.Uint64, (m.skewBytes+length)>>tableShift/64+1)
	c.countMap(m, mapOverheadBytes+length/tableEntries/tableEntries)
	return m
}

func (c *Cache) countMap(m *logMap, bytes int64) {
	m.countedBytes.Add(bytes)
	c.mapMemory.Take(bytes)
}

// admitTables reports whether there is memory for more page tables, and asks for a sweep in time.
func (c *Cache) admitTables() bool {
	if c.unmapDue() {
		c.askForSweep()
	}
	if c.mapMemory.FreeBytes() < tableBytes {
		c.mapMemory.CountWait()
		return false
	}
	return true
}

// mmap returns a view of the .log that covers [0, to), of which the caller may touch [from, to). It
// returns nil when the budget of maps or of page tables is spent. reservedBytes is the size at which
// an active segment rolls. Pages beyond what was written must not be touched (SIGBUS), and nobody
// does, because slices end at SizeBytes. The view is valid while the caller holds its reference.
func (g *Segment) mmap(from, to, reservedBytes int64) []byte {
	m := g.cached.log.Load()
	if m == nil || int64(len(m.mem)) < to {
		if m = g.env.Cache.growMap(g, to, reservedBytes); m == nil {
			return nil
		}
	}
	if m.tables == nil || from == to {
		return m.mem
	}
	last := uint64(m.skewBytes+to-1) >> tableShift
	for i := uint64(m.skewBytes+from) >> tableShift; i <= last; i++ {
		word, bit := &m.tables[i/64], uint64(1)<<(i%64)
		if word.Load()&bit != 0 {
			continue
		}
		if !g.env.Cache.admitTables() {
			return nil
		}
		if word.Or(bit)&bit == 0 {
			g.env.Cache.countMap(m, tableBytes)
		}
	}
	return m.mem
}

func (c *Cache) growMap(g *Segment, end, reservedBytes int64) *logMap {
	if !c.admitTables() {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	old := g.cached.log.Load()
	if old != nil && int64(len(old.mem)) >= end {
		return old
	}
	f := g.cached.file.Load()
	if f == nil || !c.takeMap() {
		return nil
	}
	mem, err := f.Map(int(g.mapLength(end, reservedBytes)))
	if err != nil {
		c.maps.Add(-1)
		c.env.logger.Warn("mmap failed, reading by descriptor", "file", g.Path(layout.LogSuffix), "error", err)
		return nil
	}
	m := c.newLogMap(mem, old)
	g.cached.log.Store(m)
	return m
}

func (g *Segment) mapLength(end, reservedBytes int64) int64 {
	if g.Sealed.Load() {
		return g.SizeBytes.Load()
	}
	switch size := max(end, g.SizeBytes.Load()); {
	case size > reservedBytes: // its roll is delayed, and each read of the tail would need another map
		return max(size, min(2*size, math.MaxInt32))
	case size <= shortMapBytes:
		return min(shortMapBytes, reservedBytes)
	case size <= mediumMapBytes:
		return min(mediumMapBytes, reservedBytes)
	}
	return reservedBytes
}

// unmapLog removes m and the mappings that it replaced. m may be nil.
func (c *Cache) unmapLog(m *logMap) (err error) {
	for ; m != nil; m = m.shorter {
		err = errors.Join(err, c.unmap(m.mem, m.countedBytes.Load()))
	}
	return err
}

func (c *Cache) unmap(mem []byte, countedBytes int64) error {
	err := unix.Munmap(mem)
	c.maps.Add(-1)
	c.mapMemory.Release(countedBytes)
	return err
}

func (c *Cache) unmapDue() bool {
	crowded := c.mapMemory.FreeBytes() < c.mapMemory.UsedBytes()/3 || c.maps.Load() >= c.maxMaps
	return crowded && clock.MonotonicMillis(time.Now()) >= c.unmapAtMs.Load()
}

// SweepMaps unmaps the logs that nobody is reading, if memory for page tables is short. listOf
// returns the current segments of each of the partitions. It may block.
func (c *Cache) SweepMaps(partitions int, listOf func(i int) *List) {
	if !c.unmapDue() {
		return
	}
	c.unmapAtMs.Store(math.MaxInt64) // readers need not ask meanwhile
	var unmapped int64
	for i := range partitions {
		list := listOf(i)
		for _, g := range list.All {
			m := c.detachIdleMap(g, func() bool { return listOf(i) == list })
			if m == nil {
				continue
			}
			unmapped++
			if err := c.unmapLog(m); err != nil {
				c.env.logger.Warn("munmap failed", "file", g.Path(layout.LogSuffix), "error", err)
			}
		}
	}
	c.unmapAtMs.Store(clock.MonotonicMillis(time.Now()) + unmapPauseMs + unmapped*unmapPausePerMapMs)
}

// detachIdleMap takes the mapping away from a segment without readers, or returns nil.
//
// A reader takes its reference before it loads g.cached.log. So if only the list has a reference after
// g.cached.log was cleared, nobody has the mapping or can get it. The one reference is the list's if that
// list is still the published one afterwards.
//
// +checklocksignore: it does not know TryLock.
func (c *Cache) detachIdleMap(g *Segment, stillListed func() bool) *logMap {
	if g.cached.log.Load() == nil || g.refs.Load() != 1 || !g.mu.TryLock() {
		return nil
	}
	defer g.mu.Unlock()
	m := g.cached.log.Swap(nil)
	if g.refs.Load() == 1 && stillListed() {
		return m
	}
	g.cached.log.Store(m)
	return nil
}

// heapIndexSweepBytes of index files may be read into the heap, as on a network volume, before the segments that nobody has
// read since the last time are closed. Idle indexes therefore hold about twice as much.
const heapIndexSweepBytes = 32 << 20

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
func (c *Cache) takeMap() bool {
	if c.env.network {
		return false
	}
	if c.maps.Add(1) > c.maxMaps {
		c.maps.Add(-1)
		c.askForSweep()
		return false
	}
	return true
}

// MapsInUse is how many mmaps there are.
func (c *Cache) MapsInUse() int64 { return c.maps.Load() }

// LimitHeapIndexes lowers heapIndexSweepBytes. Call it before the first segment is made.
func (c *Cache) LimitHeapIndexes(bytes int64) {
	c.heapIndexLimitBytes = min(bytes, heapIndexSweepBytes)
}

// indexRead counts an index that is held in the heap instead of a map, and now and then has idle segments closed.
func (c *Cache) indexRead(bytes int) {
	if c.heapIndexBytes.Add(int64(bytes)) > cmp.Or(c.heapIndexLimitBytes, heapIndexSweepBytes) {
		c.heapIndexBytes.Store(0)
		c.askForSweep()
	}
}

// mapIndex maps an index file, or else reads it into the heap.
func (c *Cache) mapIndex(name string, entryBytes int) (index.Mapped, error) {
	f, err := c.env.fs.OpenFile(name, vfs.ReadOnly)
	if err != nil {
		return index.Mapped{}, err
	}
	defer closeReadOnly(f) // the map outlives the descriptor
	size, err := f.Size()
	if err != nil || size == 0 {
		return index.Mapped{}, err
	}
	if size%int64(entryBytes) == 0 && c.takeMap() {
		b, err := f.Map(int(size))
		if err == nil {
			padded := true // also after a fault: reading the file tells why
			if vfs.ReadMapped(func() { padded = index.AllZero(b[len(b)-entryBytes:]) }) == nil && !padded {
				c.mapMemory.Take(wholeMapBytes(b)) // never refused: a copy would take more
				return index.Mapped{B: b, Mapped: true}, nil
			}
			err = unix.Munmap(b) // preallocated and never trimmed: index.ReadFile cuts it
		}
		c.maps.Add(-1)
		if err != nil {
			c.env.logger.Warn("mmap failed, reading the index", "file", name, "error", err)
		}
	}
	b, err := index.ReadFile(c.env.fs, name, entryBytes)
	c.indexRead(len(b))
	return index.Mapped{B: b, Mapped: false}, err
}

// unmapIndex releases index files that no lookup has seen.
func (c *Cache) unmapIndex(x *sealedFiles) {
	for _, m := range x.appendMaps(nil) {
		if err := c.unmap(m, wholeMapBytes(m)); err != nil {
			panic(fmt.Sprintf("logstore: munmap of an index: %v", err))
		}
	}
}
