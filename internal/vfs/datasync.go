package vfs

import (
	"syscall"
	_ "unsafe" // go:linkname
)

// Go's runtime keeps these two for use from outside (go.dev/issue/67401); should one go, the build fails.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

// fdatasync gives its scheduling slot back before it waits for the disk. Any other system call keeps the slot until the runtime's
// monitor takes it away: a few syncs at once would leave the event loops none, and the monitor would wake each 20 µs.
//
// Between the two calls of the runtime the stack must not grow, so nothing may be called there that is not marked like this.
//
//go:nosplit
//go:norace
//go:noinline
func fdatasync(fd int) syscall.Errno {
	entersyscallblock()
	_, _, errno := syscall.RawSyscall6(syscall.SYS_FDATASYNC, uintptr(fd), 0, 0, 0, 0, 0)
	exitsyscall()
	return errno
}
