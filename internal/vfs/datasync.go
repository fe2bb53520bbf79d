package vfs

import (
	"syscall"
	_ "unsafe" // go:linkname
)

// This file has the only use of the Go runtime's internals. Go keeps both functions for linkname
// (go.dev/issue/67401), but the linker checks only their names, so TestDatasyncGoVersion asks for a
// review with each Go release. docs/dev/network.md has the measured gain.

//go:linkname entersyscallblock runtime.entersyscallblock
func entersyscallblock()

//go:linkname exitsyscall runtime.exitsyscall
func exitsyscall()

// waitForDisk releases its P before it makes a system call. An ordinary system call keeps the P until
// sysmon takes it, so a few parallel syncs would leave none for the event loops, and sysmon would
// wake every 20 µs.
//
// The stack must not grow between the two runtime calls, so only nosplit functions may be called there.
//
//go:nosplit
//go:norace
//go:noinline
func waitForDisk(call, a1, a2, a3, a4 uintptr) syscall.Errno {
	entersyscallblock()
	_, _, errno := syscall.RawSyscall6(call, a1, a2, a3, a4, 0, 0)
	exitsyscall()
	return errno
}
