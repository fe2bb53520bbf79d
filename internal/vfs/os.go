package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sort"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// OS is the operating system's file system.
var OS FS = osFS{}

type osFS struct{}

// The modes of new directories and files, before the umask. Users outside the group get nothing.
// Files need that too, because a log directory that somebody else made may be open to all.
const (
	dirMode  = 0o750
	openMode = 0o640
)

func (osFS) OpenFile(name string, flag Flag) (File, error) {
	mode := unix.O_CLOEXEC | unix.O_RDWR
	if flag&ReadOnly != 0 {
		mode = unix.O_CLOEXEC | unix.O_RDONLY | unix.O_NONBLOCK // a named pipe would wait for its writer
	}
	if flag&Create != 0 {
		mode |= unix.O_CREAT
	}
	if flag&Exclusive != 0 {
		mode |= unix.O_EXCL
	}
	if flag&Truncate != 0 {
		mode |= unix.O_TRUNC
	}
	if flag&Direct != 0 {
		mode |= unix.O_DIRECT
	}
	// Else the first read after each write changes the inode, also a sendfile on an event loop.
	mode |= unix.O_NOATIME
	// Not os.OpenFile: no finalizer, no poller registration and no extra object for ten thousand idle files.
	for {
		fd, err := openAt(name, mode)
		if err == unix.EPERM && mode&unix.O_NOATIME != 0 { // only the file's owner may ask for that
			mode &^= unix.O_NOATIME
			continue
		}
		if err != nil {
			return nil, &fs.PathError{Op: "open", Path: name, Err: err}
		}
		if flag&ReadOnly != 0 {
			if err := refuseIrregular(fd, name); err != nil {
				return nil, errors.Join(err, unix.Close(fd))
			}
		}
		return &osFile{fd: fd, name: name}, nil
	}
}

// ErrIrregular refuses to read a named pipe, socket or device.
var ErrIrregular = errors.New("not a regular file")

func refuseIrregular(fd int, name string) error {
	var st unix.Stat_t
	if err := unix.Fstat(fd, &st); err != nil {
		return &fs.PathError{Op: "fstat", Path: name, Err: err}
	}
	if kind := st.Mode & unix.S_IFMT; kind != unix.S_IFREG && kind != unix.S_IFDIR {
		return &fs.PathError{Op: "open", Path: name, Err: ErrIrregular}
	}
	return nil
}

// Rename may replace an empty directory, as in Mem. os.Rename prevents that with an lstat, which
// costs a network volume a lookup of the name and of each directory above it that is changing.
func (osFS) Rename(from, to string) error {
	err := renameAt(from, to)
	if err == nil {
		return nil
	}
	if err == unix.EPERM || err == unix.EISDIR { // sshfs reports a directory in the way as EPERM
		if info, statErr := os.Lstat(to); statErr == nil && info.IsDir() {
			err = unix.EEXIST
		}
	}
	return &os.LinkError{Op: "rename", Old: from, New: to, Err: err}
}

func (osFS) Remove(name string) error    { return os.Remove(name) }
func (osFS) RemoveAll(name string) error { return os.RemoveAll(name) }
func (osFS) MkdirAll(name string) error  { return os.MkdirAll(name, dirMode) }

func (osFS) Mkdir(name string) error {
	err := at(name, func(dir int, rest string) error { return unix.Mkdirat(dir, rest, dirMode) })
	if err != nil {
		return pathError("mkdir", name, err)
	}
	return nil
}

func (osFS) Stat(name string) (Entry, error) {
	var st unix.Stat_t
	err := at(name, func(dir int, rest string) error { return unix.Fstatat(dir, rest, &st, 0) })
	if err != nil {
		return Entry{}, pathError("stat", name, err)
	}
	kind := st.Mode & unix.S_IFMT
	return Entry{
		Name: filepath.Base(name), SizeBytes: st.Size, ModifiedMs: time.Unix(st.Mtim.Unix()).UnixMilli(),
		Dir: kind == unix.S_IFDIR, Irregular: kind != unix.S_IFDIR && kind != unix.S_IFREG,
	}, nil
}

func (osFS) List(dir string) ([]Entry, error) {
	d, err := openDir(dir)
	if err != nil {
		return nil, err
	}
	list, err := d.ReadDir(-1)
	if closeErr := d.Close(); err == nil {
		err = closeErr
	}
	if err != nil {
		return nil, err
	}
	out := make([]Entry, len(list))
	for i, e := range list {
		out[i] = Entry{Name: e.Name(), Dir: e.IsDir()}
		if e.Type()&fs.ModeSymlink != 0 {
			out[i].Link = true
			if info, err := os.Stat(filepath.Join(dir, e.Name())); err == nil { // a dangling link is listed as a file
				out[i].Dir = info.IsDir()
			}
		}
	}
	sort.Slice(out, func(i, j int) bool { return out[i].Name < out[j].Name })
	return out, nil
}

func (osFS) SyncDir(dir string) error {
	d, err := openDir(dir)
	if err != nil {
		return err
	}
	err = d.Sync()
	if closeErr := d.Close(); err == nil {
		err = closeErr
	}
	return err
}

func (osFS) Usage(dir string) (totalBytes, usableBytes int64, err error) {
	st, err := statfs(dir)
	if err != nil {
		return 0, 0, &fs.PathError{Op: "statfs", Path: dir, Err: err}
	}
	return int64(st.Blocks) * st.Bsize, int64(st.Bavail) * st.Bsize, nil
}

// statfs is unix.Statfs without its copy of the path on the heap: a log asks each time that it takes space ahead, some times a second.
func statfs(dir string) (st unix.Statfs_t, err error) {
	var path [unix.PathMax]byte // ends with a zero
	if len(dir) >= len(path) {
		return st, unix.ENAMETOOLONG
	}
	copy(path[:], dir)
	for {
		_, _, failed := unix.Syscall(unix.SYS_STATFS, uintptr(unsafe.Pointer(&path)), uintptr(unsafe.Pointer(&st)), 0)
		switch failed {
		case 0:
			return st, nil
		case unix.EINTR:
		default:
			return st, failed
		}
	}
}

// localTypes are file systems on disks of this machine, which have one write cache for all files (statfs f_type).
var localTypes = map[int64]bool{
	unix.EXT4_SUPER_MAGIC: true, unix.XFS_SUPER_MAGIC: true, unix.BTRFS_SUPER_MAGIC: true, unix.F2FS_SUPER_MAGIC: true,
	unix.OVERLAYFS_SUPER_MAGIC: true, 0x2fc12fc1: true /* ZFS */, 0xca451a4e: true, /* bcachefs */
}

// Local says that dir lies on a disk of this machine: not on the network, not in memory.
func Local(dir string) bool {
	st, err := statfs(dir)
	return err == nil && localTypes[int64(st.Type)]
}
