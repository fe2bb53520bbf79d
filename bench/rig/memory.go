package rig

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"kaas/bench/driver"
	"kaas/internal/budget"
)

// Memory sees to it that what a run writes comes from pages that this machine has. In a virtual machine, free pages may belong
// to the host: the first write to each costs the writer several times what it costs on pages that the guest holds, and a run would
// measure the host. Such a host takes what was touched and given back within seconds, and some have the page cache dropped, too.
//
// So as much as a run will write is touched before it and held, and given back piece by piece while the run takes free memory: the
// kernel hands out first what was freed last.
//
// The zero value holds nothing. Warm and Close are for one goroutine; between them another one, feed, owns the reserve.
type Memory struct {
	reserve [][]byte // of huge pages where there are any: to give those back costs the run next to nothing
	scraps  [][]byte // what was free in smaller pieces, which the kernel would hand out before those of the reserve
	pins    [][]byte // of WarmSlow
	stop    chan struct{}
	fed     chan error
	free    func() (int64, error) // of tests; nil: the machine's free bytes
}

const (
	memoryPieceBytes = 16 << 20
	// memoryAheadBytes are free ahead of the run, enough for one memoryTick at 6 GB/s.
	memoryAheadBytes = 64 << 20
	memoryTick       = 10 * time.Millisecond
	// memorySpareBytes more than a run writes are held: the kernel keeps about so much of what is given back in lists of its
	// processors, where the page cache does not look.
	memorySpareBytes = 2 << 30
	// memoryJumpBytes more that are free all at once are not from those lists: files were removed, or their pages dropped.
	memoryJumpBytes = 512 << 20
	hugePageOrder   = 9
)

// Warm prepares for a run that writes so many bytes: at once before it, after what an earlier one wrote is removed. It holds no more
// than half of the machine's memory or a quarter of a container's, and takes no more than is free: a page cache that is full is warm.
// A nil Memory does nothing.
func (m *Memory) Warm(bytes int64) error {
	if m == nil {
		return nil
	}
	if err := errors.Join(m.endFeed(), resize(&m.pins, 0, 0)); err != nil {
		return err
	}
	most, err := m.mostBytes()
	if err != nil {
		return err
	}
	scraps := int64(len(m.scraps)) * memoryPieceBytes
	bytes = min(bytes+bytes/4+memorySpareBytes, most)
	scraps = min(scraps, most-bytes)
	if err := errors.Join(resize(&m.scraps, scraps, 0), resize(&m.reserve, bytes, unix.MADV_HUGEPAGE)); err != nil {
		return err
	}
	if err := m.holdScraps(most - bytes); err != nil {
		return err
	}
	return m.beginFeed()
}

// holdScraps adds what is free in pieces below a huge page to those that are held, up to mostBytes in all.
func (m *Memory) holdScraps(mostBytes int64) error {
	buddies, _ := os.ReadFile("/proc/buddyinfo") // where a sandbox hides it, none are known
	return resize(&m.scraps, min(int64(len(m.scraps))*memoryPieceBytes+scrapBytes(string(buddies)), mostBytes), unix.MADV_NOHUGEPAGE)
}

// WarmSlow prepares for runs that write so many bytes in all, slowly, and whose latencies count. What Warm sets free ahead of such a
// run the host takes first: the disk stands still while it does.
// So here the begin of each huge page is held, and its rest is freed: no host is told of such scraps, and they are used first.
//
// A compaction of memory makes huge pages of whatever scraps are free, and the host takes those, too. So all other scraps are held,
// and a long scenario calls it for each run instead of once for all.
func (m *Memory) WarmSlow(bytes int64) error {
	if m == nil {
		return nil
	}
	if err := errors.Join(m.endFeed(), resize(&m.reserve, 0, 0), resize(&m.pins, 0, 0)); err != nil {
		return err
	}
	most, err := m.mostBytes()
	if err != nil {
		return err
	}
	bytes = min(bytes+bytes/4+memoryAheadBytes, most)
	if err := errors.Join(m.holdScraps(most-bytes), resize(&m.pins, bytes, unix.MADV_HUGEPAGE)); err != nil {
		return err
	}
	page := os.Getpagesize()
	for _, piece := range m.pins {
		_ = unix.Madvise(piece, unix.MADV_NOHUGEPAGE) // or the kernel would make them whole again; refused where there are none
		for huge := range slices.Chunk(piece, page<<hugePageOrder) {
			huge[0] = 1                                   // a page of zeros is not kept
			_ = unix.Madvise(huge[page:], unix.MADV_COLD) // splits it now; before Linux 5.4 that waits for a want of memory
			if err := unix.Madvise(huge[page:], unix.MADV_DONTNEED); err != nil {
				return fmt.Errorf("release touched memory: %w", err)
			}
		}
	}
	return nil
}

// mostBytes is what may be held.
func (m *Memory) mostBytes() (int64, error) {
	free, total, err := machineMemory()
	most := min(total/2, int64(len(m.reserve)+len(m.scraps))*memoryPieceBytes+free*3/4)
	if limit := budget.MemoryLimit(os.DirFS("/")); limit > 0 {
		most = min(most, limit/4)
	}
	return most, err
}

// Close gives all of it back; Warm may follow.
func (m *Memory) Close() error {
	if m == nil {
		return nil
	}
	return errors.Join(m.endFeed(), resize(&m.reserve, 0, 0), resize(&m.scraps, 0, 0), resize(&m.pins, 0, 0))
}

func (m *Memory) beginFeed() error {
	level, err := m.freeBytes()
	if err == nil {
		level, err = m.feed(level + memoryAheadBytes)
	}
	if err != nil {
		return err
	}
	m.stop, m.fed = make(chan struct{}), make(chan error, 1)
	go func() {
		var err error
		defer func() { m.fed <- err }()
		ticker := time.NewTicker(memoryTick)
		defer ticker.Stop()
		for err == nil && len(m.reserve) > 0 {
			select {
			case <-m.stop:
				return
			case <-ticker.C:
				level, err = m.feed(level)
			}
		}
	}()
	return nil
}

func (m *Memory) endFeed() error {
	if m.stop == nil {
		return nil
	}
	close(m.stop)
	err := <-m.fed
	m.stop = nil
	return err
}

// feed gives back until level bytes are free, and returns the level from now on: it rises with what others set free, which will
// be cold soon.
func (m *Memory) feed(level int64) (int64, error) {
	for {
		free, err := m.freeBytes()
		if free > level+memoryJumpBytes {
			level = free
		}
		if err != nil || free >= level || len(m.reserve) == 0 {
			return level, err
		}
		if err := resize(&m.reserve, int64(len(m.reserve)-1)*memoryPieceBytes, 0); err != nil {
			return level, err
		}
	}
}

func (m *Memory) freeBytes() (int64, error) {
	if m.free != nil {
		return m.free()
	}
	free, _, err := machineMemory()
	return free, err
}

// resize lets pieces have so many bytes, rounded down; new ones are touched, with an advice of madvise(2) about huge pages.
func resize(pieces *[][]byte, bytes int64, advice int) error {
	count := int(bytes / memoryPieceBytes)
	for n := len(*pieces); n > count; n-- {
		if err := unix.Munmap((*pieces)[n-1]); err != nil {
			return fmt.Errorf("release touched memory: %w", err)
		}
		*pieces = (*pieces)[:n-1]
	}
	for len(*pieces) < count {
		piece, err := unix.Mmap(-1, 0, memoryPieceBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS)
		if err != nil {
			return fmt.Errorf("touch %d bytes: %w", bytes, err)
		}
		*pieces = append(*pieces, piece)
		_ = unix.Madvise(piece, advice)                           // a kernel without huge pages refuses it
		if unix.Madvise(piece, unix.MADV_POPULATE_WRITE) != nil { // before Linux 5.14
			for at := 0; at < len(piece); at += os.Getpagesize() {
				piece[at] = 1
			}
		}
	}
	return nil
}

// scrapBytes is what /proc/buddyinfo shows as free in pieces below a huge page.
func scrapBytes(buddyinfo string) (bytes int64) {
	const before = 4 // Node 0, zone Normal
	for line := range strings.Lines(buddyinfo) {
		for i, field := range strings.Fields(line) {
			if count, err := strconv.ParseInt(field, 10, 64); err == nil && i >= before && i-before < hugePageOrder {
				bytes += count * int64(os.Getpagesize()) << (i - before)
			}
		}
	}
	return bytes
}

// machineMemory is in bytes; free is what neither a process nor the page cache has.
func machineMemory() (free, total int64, err error) {
	var info unix.Sysinfo_t
	if err := unix.Sysinfo(&info); err != nil {
		return 0, 0, fmt.Errorf("sysinfo: %w", err)
	}
	return int64(info.Freeram) * int64(info.Unit), int64(info.Totalram) * int64(info.Unit), nil
}

// Kept are files that are held in memory.
type Kept struct {
	Caveat string // for the rows, when they could only be read
	maps   [][]byte
}

// Release lets them go.
func (k *Kept) Release() error { return resize(&k.maps, 0, 0) }

// KeepLogs reads the .log files below dir into memory and holds them there until Release, which is to be called after an error, too.
// Some machines page out what they take for unused although memory is free, and a backlog with holes is not a warm one. Beyond
// RLIMIT_MEMLOCK the files are only read. An empty dir has none.
func KeepLogs(dir string) (k Kept, err error) {
	err = filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		if err == nil && filepath.Ext(path) == ".log" && !strings.HasSuffix(filepath.Dir(path), "-delete") {
			var mem []byte
			if mem, err = mapWhole(path); len(mem) > 0 {
				k.maps = append(k.maps, mem)
				if err := unix.Mlock(mem); err != nil {
					k.Caveat = fmt.Sprintf("some of the backlog may have come from the disk (mlock: %v; raise ulimit -l)", err)
				}
			}
		}
		if errors.Is(err, os.ErrNotExist) { // its broker has removed it meanwhile
			return nil
		}
		return err
	})
	return k, err
}

func mapWhole(path string) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil || info.Size() == 0 {
		return nil, err
	}
	mem, err := unix.Mmap(int(file.Fd()), 0, int(info.Size()), unix.PROT_READ, unix.MAP_SHARED|unix.MAP_POPULATE)
	if err != nil {
		return nil, fmt.Errorf("map %s: %w", path, err)
	}
	return mem, nil
}

// KeepBacklog produces so many bytes without consumers, and keeps the logs below dir in memory.
func KeepBacklog(d *driver.Driver, bytes int64, dir string) (Kept, error) {
	consumers := d.Consumers
	d.Consumers = 0
	_, failure := d.Run(bytes)
	d.Consumers = consumers
	kept, err := KeepLogs(dir)
	return kept, errors.Join(failure, err)
}
