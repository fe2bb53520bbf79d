//go:build linux

package filestore

import (
	"errors"
	"fmt"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
)

// openForWriting says whether somebody has the file open for writing: what is in it
// then is not what will be. The kernel grants a read lease only while nobody has
// (fcntl(2), F_SETLEASE); a file system that is not local or has no leases, and a
// file of another owner, tell nothing, which is false.
//
// Who opens the file for writing while the lease is held, some microseconds, waits
// until it is given back.
func openForWriting(fsys vfs.FS, path string) bool {
	if !vfs.IsOS(fsys) || !leasesAreLocal(path) {
		return false
	}
	fd, err := unix.Open(path, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0) // os.OpenFile would try to poll it
	if err != nil {
		return false
	}
	defer unix.Close(fd) //nolint:errcheck // nothing was written
	_, err = unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_RDLCK)
	if err == nil {
		_, err = unix.FcntlInt(uintptr(fd), unix.F_SETLEASE, unix.F_UNLCK)
	}
	return errors.Is(err, unix.EAGAIN)
}

// leasesAreLocal says that the kernel alone decides on a lease of the file. NFS and CIFS
// refuse one with EAGAIN unless the server has delegated the file, which looks like a
// writer that never closes it, and FUSE knows only the writers on this machine.
func leasesAreLocal(path string) bool {
	var stat unix.Statfs_t
	return vfs.Local(path) || unix.Statfs(path, &stat) == nil && stat.Type == unix.TMPFS_MAGIC
}

// fileIdentity tells a file that was written anew in its place from one that
// replaced it: inode and time of birth, since inodes are used again at once. "" when
// that can't be known.
func fileIdentity(fsys vfs.FS, path string) string {
	var stat unix.Statx_t
	if !vfs.IsOS(fsys) || unix.Statx(unix.AT_FDCWD, path, 0, unix.STATX_INO|unix.STATX_BTIME, &stat) != nil || stat.Mask&unix.STATX_BTIME == 0 {
		return ""
	}
	return fmt.Sprint(stat.Ino, " ", stat.Btime.Sec, " ", stat.Btime.Nsec)
}
