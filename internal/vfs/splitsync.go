package vfs

import (
	"errors"

	"golang.org/x/sys/unix"
)

// An fdatasync of a growing file first writes what was appended meanwhile, and then needs a commit
// of the file system's journal for those bytes. A caller with many such files can do better. It sends
// the bytes of all with WriteOut, and then calls SyncTo for just those, so that one commit serves all.
//
// Only SyncTo makes anything durable, and it does not depend on WriteOut.

// SplitsSyncs reports whether File.WriteOut and File.SyncTo are known to be quicker than Datasync
// for files in dir.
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
	// A sandbox that refuses these calls gives other errors than the kernel does.
	return errors.Is(unix.SyncFileRange(-1, 0, 0, 0), unix.EBADF) &&
		errors.Is(unix.Msync(nil, unix.MS_SYNC|unix.MS_ASYNC), unix.EINVAL)
}

func (f *osFile) WriteOut(from, to int64) error {
	errno := waitForDisk(unix.SYS_SYNC_FILE_RANGE, uintptr(f.fd), uintptr(from), uintptr(to-from),
		unix.SYNC_FILE_RANGE_WRITE_AND_WAIT)
	if errno != 0 {
		return f.fail("sync_file_range", errno)
	}
	return nil
}

// SyncTo uses msync, for which POSIX promises the data integrity of all mapped pages, as it does for
// a whole file with fdatasync. No page is touched. The map is writable, because msync ignores files
// that are read-only.
func (f *osFile) SyncTo(end int64) error {
	length := uintptr(max(end, 1))
	pages, err := unix.MmapPtr(f.fd, 0, nil, length, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		return f.Datasync() // for example, the process has no maps left
	}
	errno := waitForDisk(unix.SYS_MSYNC, uintptr(pages), length, unix.MS_SYNC, 0)
	err = unix.MunmapPtr(pages, length)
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

func (f *faultyFile) SyncTo(end int64) error {
	if err := f.f.before(Op{Kind: OpDatasync, Name: f.name}); err != nil {
		return pathError("msync", f.name, err)
	}
	return f.File.SyncTo(end)
}

func (f *memFile) WriteOut(_, _ int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	return f.report("sync_file_range")
}

// SyncTo covers the operations up to the last write that begins before end. Of earlier writes, what
// lies after end is lost. The page cache does not know where a write ended, so end may be inside one.
func (f *memFile) SyncTo(end int64) error {
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.report("msync"); err != nil {
		return err
	}
	d := &f.node.durable
	count := 0
	for i, op := range d.fileOps {
		if !op.truncate && op.at < end {
			count = i + 1
		}
	}
	covered := 0
	for _, op := range d.fileOps[:count] {
		covered = int(min(max(end-op.at, 0), int64(len(op.data))))
		op.data = op.data[:covered]
		d.content = op.apply(d.content, whole)
	}
	if count > 0 && covered < len(d.fileOps[count-1].data) {
		count--
		rest := &d.fileOps[count]
		rest.at, rest.data = end, rest.data[covered:]
	}
	d.fileOps = d.fileOps[count:]
	return nil
}
