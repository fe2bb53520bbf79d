package vfs

import (
	"errors"

	"golang.org/x/sys/unix"
)

// On ext4 and XFS, fdatasync has two steps. It writes the file's dirty pages and waits for them.
// Then it commits the inode's size and extents, and flushes the disk's cache. Only the first step
// looks at a range, and the second covers all pages of the file that have been written.
//
// WriteOut and SyncWritten make these steps one by one, with the same kernel code. A caller can so
// write many files first, and have one commit of the file system's journal serve them all. An
// fdatasync in the second place would not do: it would first write what was appended meanwhile,
// and then need a commit of its own.
//
// No manual promises this, and it is not true of every file system. So both methods may be used
// only where SplitsSyncs says so. The power failure tests check it on real ext4 and XFS.

// SplitsSyncs reports whether files in dir may be synced by File.WriteOut and File.SyncWritten.
func SplitsSyncs(fsys FS, dir string) bool {
	for {
		switch f := fsys.(type) {
		case *Mem:
			return true
		case *Faulty:
			fsys = f.FS
		default:
			return fsys == OS && osSplitsSyncs(dir)
		}
	}
}

func osSplitsSyncs(dir string) bool {
	st, err := statfs(dir)
	if err != nil || st.Type != unix.EXT4_SUPER_MAGIC && st.Type != unix.XFS_SUPER_MAGIC {
		return false
	}
	if !writesEveryPage(KernelRelease()) {
		return false
	}
	// A sandbox that refuses these calls gives other errors than the kernel does.
	return errors.Is(unix.SyncFileRange(-1, 0, 0, 0), unix.EBADF) &&
		errors.Is(unix.Msync(nil, unix.MS_SYNC|unix.MS_ASYNC), unix.EINVAL)
}

// writesEveryPage: before Linux 5.2, sync_file_range could skip pages that were busy.
func writesEveryPage(release string) bool { return isAtLeast(release, 5, 2) }

func (f *osFile) WriteOut(from, to int64) error {
	errno := waitForDisk(unix.SYS_SYNC_FILE_RANGE, uintptr(f.fd), uintptr(from), uintptr(to-from),
		unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	if errno != 0 {
		return f.fail("sync_file_range", errno)
	}
	return nil
}

// SyncWritten is an fdatasync of the file's first page only, which is what msync does on Linux.
// The page is never touched. The map is writable, because msync ignores files that are read-only.
func (f *osFile) SyncWritten() error {
	page, err := unix.MmapPtr(f.fd, 0, nil, 1, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return f.Datasync() // for example, the process has no maps left
	}
	errno := waitForDisk(unix.SYS_MSYNC, uintptr(page), 1, unix.MS_SYNC, 0)
	err = unix.MunmapPtr(page, 1)
	if errno != 0 {
		return f.fail("msync", errno)
	}
	if err != nil {
		return f.fail("munmap", err)
	}
	return nil
}

func (f *faultyFile) WriteOut(from, to int64) error {
	op := Op{Kind: OpWriteOut, Name: f.name, Offset: from, Len: int(to - from)}
	if err := f.f.before(op); err != nil {
		return pathError("sync_file_range", f.name, err)
	}
	return f.File.WriteOut(from, to)
}

func (f *faultyFile) SyncWritten() error {
	if err := f.f.before(Op{Kind: OpDatasync, Name: f.name}); err != nil {
		return pathError("msync", f.name, err)
	}
	return f.File.SyncWritten()
}

func (f *memFile) WriteOut(from, to int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.report("sync_file_range"); err != nil {
		return err
	}
	ops := f.node.durable.fileOps
	for i, op := range ops {
		if from <= op.at+op.sent {
			ops[i].sent = max(op.sent, min(to-op.at, int64(len(op.data))))
		}
	}
	return nil
}

// SyncWritten covers the operations up to the last byte that was sent. Of earlier writes, what was
// not sent is lost. The page cache does not know where a write ended, so that byte may be inside one.
func (f *memFile) SyncWritten() error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.report("msync"); err != nil {
		return err
	}
	d := &f.node.durable
	count := 0
	for i, op := range d.fileOps {
		if !op.truncate && op.sent > 0 {
			count = i + 1
		}
	}
	for _, op := range d.fileOps[:count] {
		op.data = op.data[:op.sent]
		d.content = op.apply(d.content, whole)
	}
	if count > 0 {
		if last := &d.fileOps[count-1]; last.sent < int64(len(last.data)) {
			last.at, last.data, last.sent = last.at+last.sent, last.data[last.sent:], 0
			count--
		}
	}
	d.fileOps = d.fileOps[count:]
	return nil
}
