package logfile

import (
	"io"
	"unsafe"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
)

const (
	// If at most one in coldMissingPart of the pages ahead of a read is missing, the read has met a hole
	// in a cached segment, and only that read leaves the event loop.
	coldMissingPart = 8
	// A cold read yields the CPU after each populateStepBytes.
	populateStepBytes = 64 << 10
)

// Resident says whether length bytes of a file (mem: their map, or nil) are in memory, without touching them.
func Resident(fd int, offset int64, length int, mem []byte) bool {
	if length == 0 {
		return true
	}
	if mem == nil {
		var b [lookupBytes]byte
		_, first := pread(fd, b[:], offset, true)
		_, last := pread(fd, b[:], max(offset, offset+int64(length)-lookupBytes), true)
		return first != ErrWouldBlock && last != ErrWouldBlock
	}
	return lacksAtMost(mem, 0)
}

// MostlyResident reports whether no more than a small part of a map's pages is missing. mem is not empty.
func MostlyResident(mem []byte) bool {
	return lacksAtMost(mem, len(mem)/pageBytes/coldMissingPart)
}

func lacksAtMost(mem []byte, missing int) bool {
	var state [1024]byte // 4 MiB at a time
	start, left := pages(mem)
	for left > 0 {
		n := min(left, len(state)*pageBytes)
		pages := (n + pageBytes - 1) / pageBytes
		if _, _, errno := unix.Syscall(unix.SYS_MINCORE, start, uintptr(n), uintptr(unsafe.Pointer(&state[0]))); errno != 0 {
			return false
		}
		for _, b := range state[:pages] {
			if b&1 == 0 {
				if missing--; missing < 0 {
					return false
				}
			}
		}
		start += uintptr(n)
		left -= n
	}
	return true
}

// pages is the range of mem, from the start of its first page.
func pages(mem []byte) (start uintptr, length int) {
	start = uintptr(unsafe.Pointer(&mem[0]))
	in := int(start % pageBytes)
	return start - uintptr(in), len(mem) + in
}

// Load brings a range of a file into memory and into the page table, and reads from each page, so
// that sending it does not wait. It returns an error if some of the bytes cannot be read. It blocks,
// so never call it on an event loop.
//
// Between its steps it offers the processor to other threads. One that is woken behind a thread that
// computes, also in a system call, runs only at the scheduler's next tick, up to 4 ms later.
func Load(fd int, offset int64, length int, mem []byte) error {
	if length == 0 || mem != nil && populateMap(mem) {
		return nil
	}
	// Older kernels, slices without a map, and pages that cannot be read: reading fills the page cache, or tells why not.
	buf := make([]byte, min(length, populateStepBytes))
	for at := 0; at < length; {
		n, err := vfs.Pread(fd, buf[:min(len(buf), length-at)], offset+int64(at))
		if err != nil {
			return err
		}
		if n == 0 {
			return io.ErrUnexpectedEOF
		}
		at += n
		yieldCPU()
	}
	return nil
}

// populateMap loads the pages of a map. It returns false if that fails, as it does before Linux
// 5.14.
func populateMap(mem []byte) bool {
	start, left := pages(mem)
	for left > 0 {
		n := min(left, populateStepBytes)
		if _, _, errno := unix.Syscall(unix.SYS_MADVISE, start, uintptr(n), unix.MADV_POPULATE_READ); errno != 0 {
			return false
		}
		touch(start, n)
		start += uintptr(n)
		left -= n
		yieldCPU()
	}
	return true
}

// touch reads one byte of each page, and returns the number of pages that it has read.
//
// In a virtual machine, the first access to a page that the disk has filled may wait for the host,
// 3 to 5 ms for each MiB (docs/dev/network.md). Otherwise the copy into the socket would wait for
// that on an event loop. The kernel does the reads, so a page that is gone gives an error instead
// of SIGBUS. The pages are the local side of process_vm_writev, because the remote side would be
// pinned page by page. If a sandbox forbids the call, only the copy is slower.
func touch(start uintptr, n int) int {
	var each [len(touched)]unix.RemoteIovec // laid out as an iovec
	count := min((n+pageBytes-1)/pageBytes, len(each))
	for i := range each[:count] {
		each[i] = unix.RemoteIovec{Base: start + uintptr(i*pageBytes), Len: 1}
	}
	into := unix.RemoteIovec{Base: uintptr(unsafe.Pointer(&touched)), Len: count}
	read, _, errno := unix.Syscall6(unix.SYS_PROCESS_VM_WRITEV, uintptr(self), uintptr(unsafe.Pointer(&each)), uintptr(count), uintptr(unsafe.Pointer(&into)), 1, 0)
	if errno != 0 {
		return 0
	}
	return int(read)
}

var (
	self = unix.Getpid()
	// touched is written by the kernel for all callers of touch, and never read. A stack could move before the call.
	touched [populateStepBytes / pageBytes]byte
)

// yieldCPU lets a waiting thread run. It cannot fail.
func yieldCPU() { _, _, _ = unix.Syscall(unix.SYS_SCHED_YIELD, 0, 0, 0) }
