// Package vfs is the broker's interface to the file system, on Linux. Every durable operation goes
// through an FS, so that a test can clone what a crash would leave, fail an operation or delay it.
//
// OS is the operating system. Mem keeps files in memfds, so descriptors, sendfile and mmap work as
// on a disk, and a recording Mem knows what was synced. Faulty wraps either. Readers use the
// descriptor of a File directly.
//
// On top of FS, Replace replaces a file atomically, Volume bypasses the caches of a network
// volume's client, and CheckOnDisk reads data back after a failed write.
//
// The package starts no goroutines. Mem has one mutex, held for memory operations only. Faulty has
// none, and calls its hook before it calls the file system below.
package vfs
