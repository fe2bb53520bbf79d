package vfs

import (
	"path/filepath"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// LargestFolioBytes is the largest piece in which the page cache holds a file, aligned: what one page of a page table maps.
var LargestFolioBytes = int64(unix.Getpagesize() / 8 * unix.Getpagesize())

// Sole says that f and name are the only ways to a file now: it has no other hard link, neither name nor its directory is a symbolic
// link, and no process has it open or mapped otherwise, which is when the kernel grants a write lease (fcntl(2)). Where that can't
// be known (another owner, most network volumes, Mem) the answer is no.
func Sole(f File, name string) bool {
	var opened, named, dir unix.Stat_t
	if unix.Fstat(f.FD(), &opened) != nil || unix.Lstat(name, &named) != nil || unix.Lstat(filepath.Dir(name), &dir) != nil ||
		opened.Nlink != 1 || opened.Dev != named.Dev || opened.Ino != named.Ino || dir.Mode&unix.S_IFMT != unix.S_IFDIR {
		return false
	}
	// Who opens it between the two calls causes a SIGIO, which Go ignores.
	if _, err := unix.FcntlInt(uintptr(f.FD()), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return false
	}
	_, err := unix.FcntlInt(uintptr(f.FD()), unix.F_SETLEASE, unix.F_UNLCK)
	return err == nil
}

// Evict asks the page cache to drop [from, to), multiples of the page size, and says whether none of it is there afterwards. Pages
// stay that are dirty, or that a socket or a pipe holds.
func Evict(f File, from, to int64) bool {
	var cached unix.Cachestat_t // from Linux 6.5 on
	if unix.Cachestat(uint(f.FD()), &unix.CachestatRange{Off: uint64(from), Len: uint64(to - from)}, &cached, 0) == nil && cached.Dirty > 0 {
		return false // to ask would have them written
	}
	if unix.Fadvise(f.FD(), from, to-from, unix.FADV_DONTNEED) != nil {
		return false
	}
	mem, err := unix.Mmap(f.FD(), from, int(to-from), unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return false
	}
	pages := make([]byte, len(mem)/unix.Getpagesize())
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mem[0])), uintptr(len(mem)), uintptr(unsafe.Pointer(&pages[0])))
	return unix.Munmap(mem) == nil && errno == 0 && !slices.ContainsFunc(pages, func(state byte) bool { return state&1 != 0 })
}
