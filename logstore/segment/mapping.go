package segment

import (
	"errors"
	"math"
	"math/bits"
	"os"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"kaas/internal/budget"
	"kaas/internal/clock"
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
func (e *Env) CountMapsIn(share *budget.Share) { e.mapMemory = share }

// wholeMapBytes is the kernel's memory for a mapping of which all is touched.
func wholeMapBytes(mem []byte) int64 { return mapOverheadBytes + int64(len(mem))/tableEntries }

func (e *Env) newLogMap(mem []byte, shorter *logMap) *logMap {
	m := &logMap{mem: mem, shorter: shorter}
	length := int64(len(mem))
	if length>>tableShift == 0 {
		e.countMap(m, wholeMapBytes(mem))
		return m
	}
	m.skewBytes = int64(uintptr(unsafe.Pointer(&mem[0])) % (1 << tableShift))
	m.tables = make([]atomic.Uint64, (m.skewBytes+length)>>tableShift/64+1)
	e.countMap(m, mapOverheadBytes+length/tableEntries/tableEntries)
	return m
}

func (e *Env) countMap(m *logMap, bytes int64) {
	m.countedBytes.Add(bytes)
	e.mapMemory.Take(bytes)
}

// admitTables reports whether there is memory for more page tables, and asks for a sweep in time.
func (e *Env) admitTables() bool {
	if e.unmapDue() {
		e.askForLess()
	}
	if e.mapMemory.FreeBytes() < tableBytes {
		e.mapMemory.CountWait()
		return false
	}
	return true
}

// mmap returns a view of the .log that covers [0, to), of which the caller may touch [from, to). It
// returns nil when the budget of maps or of page tables is spent. reservedBytes is the size at which
// an active segment rolls. Pages beyond what was written must not be touched (SIGBUS), and nobody
// does, because slices end at SizeBytes. The view is valid while the caller holds its reference.
func (g *Segment) mmap(from, to, reservedBytes int64) []byte {
	m := g.log.Load()
	if m == nil || int64(len(m.mem)) < to {
		if m = g.growMap(to, reservedBytes); m == nil {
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
		if !g.env.admitTables() {
			return nil
		}
		if word.Or(bit)&bit == 0 {
			g.env.countMap(m, tableBytes)
		}
	}
	return m.mem
}

func (g *Segment) growMap(end, reservedBytes int64) *logMap {
	if !g.env.admitTables() {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	old := g.log.Load()
	if old != nil && int64(len(old.mem)) >= end {
		return old
	}
	f := g.file.Load()
	if f == nil || !g.env.takeMap() {
		return nil
	}
	mem, err := f.Map(int(g.mapLength(end, reservedBytes)))
	if err != nil {
		g.env.returnMaps(1)
		g.env.logger.Warn("mmap failed, reading by descriptor", "file", g.Path(layout.LogSuffix), "error", err)
		return nil
	}
	m := g.env.newLogMap(mem, old)
	g.log.Store(m)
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
func (e *Env) unmapLog(m *logMap) (err error) {
	for ; m != nil; m = m.shorter {
		err = errors.Join(err, e.unmap(m.mem, m.countedBytes.Load()))
	}
	return err
}

func (e *Env) unmap(mem []byte, countedBytes int64) error {
	err := unix.Munmap(mem)
	e.returnMaps(1)
	e.mapMemory.Release(countedBytes)
	return err
}

func (e *Env) unmapDue() bool {
	crowded := e.mapMemory.FreeBytes() < e.mapMemory.UsedBytes()/3 || e.maps.Load() >= e.maxMaps
	return crowded && clock.MonotonicMillis(time.Now()) >= e.unmapAtMs.Load()
}

// SweepMaps unmaps the logs that nobody is reading, if memory for page tables is short. listOf
// returns the current segments of each of the partitions. It may block.
func (e *Env) SweepMaps(partitions int, listOf func(i int) *List) {
	if !e.unmapDue() {
		return
	}
	e.unmapAtMs.Store(math.MaxInt64) // readers need not ask meanwhile
	var unmapped int64
	for i := range partitions {
		list := listOf(i)
		for _, g := range list.All {
			m := g.detachIdleMap(func() bool { return listOf(i) == list })
			if m == nil {
				continue
			}
			unmapped++
			if err := e.unmapLog(m); err != nil {
				e.logger.Warn("munmap failed", "file", g.Path(layout.LogSuffix), "error", err)
			}
		}
	}
	e.unmapAtMs.Store(clock.MonotonicMillis(time.Now()) + unmapPauseMs + unmapped*unmapPausePerMapMs)
}

// detachIdleMap takes the mapping away from a segment without readers, or returns nil.
//
// A reader takes its reference before it loads g.log. So if only the list has a reference after
// g.log was cleared, nobody has the mapping or can get it. The one reference is the list's if that
// list is still the published one afterwards.
//
// +checklocksignore: it does not know TryLock.
func (g *Segment) detachIdleMap(stillListed func() bool) *logMap {
	if g.log.Load() == nil || g.refs.Load() != 1 || !g.mu.TryLock() {
		return nil
	}
	defer g.mu.Unlock()
	m := g.log.Swap(nil)
	if g.refs.Load() == 1 && stillListed() {
		return m
	}
	g.log.Store(m)
	return nil
}
