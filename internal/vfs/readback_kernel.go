package vfs

import (
	"os"
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// MayBeCached is false if no page of a file is in the page cache, as after a reboot. Reads of the
// file then show what the disk holds, until a write fails.
func MayBeCached(fsys FS, name string) bool {
	f, err := fsys.OpenFile(name, ReadOnly)
	if err != nil {
		return true
	}
	defer func() { _ = f.Close() }() // only read from
	return mayBeCached(f)
}

func mayBeCached(f File) bool {
	size, err := f.Size()
	if err != nil || size == 0 {
		return err != nil
	}
	mem, err := f.Map(int(size))
	if err != nil {
		return true
	}
	pages := make([]byte, len(mem)/os.Getpagesize()+1)
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&mem[0])),
		uintptr(len(mem)), uintptr(unsafe.Pointer(&pages[0])))
	if err := f.Unmap(mem); err != nil || errno != 0 {
		return true
	}
	return slices.ContainsFunc(pages, func(state byte) bool { return state&1 != 0 })
}

// evict is for file systems without O_DIRECT. It reports whether reads now show what is stored.
func evict(f File) bool {
	var st unix.Statfs_t
	if unix.Fstatfs(f.FD(), &st) == nil && st.Type == unix.TMPFS_MAGIC {
		return true // its pages are its storage
	}
	return unix.Fadvise(f.FD(), 0, 0, unix.FADV_DONTNEED) == nil && !mayBeCached(f)
}

// Of the FIEMAP ioctl, which x/sys/unix lacks.
const (
	ioctlFiemap     = 0xc020660b
	extentUnwritten = 0x800
)

// fiemap is the ioctl's argument, with room for one extent.
type fiemap struct {
	start, length uint64
	_             uint32
	found, room   uint32
	_             uint32
	_             [5]uint64
	extentFlags   uint32
	_             [3]uint32
}

// isUnwritten reports whether a byte is in an unwritten extent. File systems that have those
// support the ioctl.
func isUnwritten(f File, position int64) bool {
	query := fiemap{start: uint64(position), length: 1, room: 1}
	_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(f.FD()), ioctlFiemap,
		uintptr(unsafe.Pointer(&query)))
	return errno == 0 && query.found == 1 && query.extentFlags&extentUnwritten != 0
}
