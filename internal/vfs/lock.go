package vfs

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

const (
	// LockName is the lock file of a log directory.
	LockName = ".lock"
	// MarkedLockBytes is a size to which the owner extends the lock file, to leave a mark for the next
	// one. Lock keeps that size, and the bytes after the first LockPIDBytes.
	MarkedLockBytes = 32
	LockPIDBytes    = 15
	// MarkName is a file that repeats the mark, for a lock file that is missing or empty. Lock
	// gives the mark back to such a lock file.
	MarkName = "kaas-dirty"
)

// LockedError says who holds a lock.
type LockedError struct {
	Name string
	PID  int // 0: unknown
}

func (e *LockedError) Error() string {
	if e.PID == 0 {
		return fmt.Sprintf("%s is locked by another process", e.Name)
	}
	return fmt.Sprintf("%s is locked by the process with pid %d", e.Name, e.PID)
}

// osLock is three locks, because Linux keeps flock(2) and fcntl(2) locks apart:
//
//   - flock on the directory, which holds when the lock file is removed;
//   - an fcntl lock on the file, which is the kind that Apache Kafka takes. It is an open file
//     description lock, so it also excludes a second owner in this process;
//   - flock on the file, which is all that older kaas binaries take.
//
// The kernel drops them when the process dies. The file stays: removing it would race with the next owner.
type osLock struct {
	name string

	mu   sync.Mutex
	dir  *os.File // nil after Unlock
	file *os.File
}

// Lock locks the file and its directory, and writes the pid into the file.
func (osFS) Lock(name string) (Lock, error) {
	dir, err := os.Open(filepath.Dir(name))
	if err != nil {
		return nil, err
	}
	// Some network file systems cannot lock a directory. The locks on the file have to do there.
	if err := unix.Flock(int(dir.Fd()), unix.LOCK_EX|unix.LOCK_NB); errors.Is(err, unix.EWOULDBLOCK) {
		return nil, errors.Join(&LockedError{Name: name, PID: readPID(name)}, dir.Close())
	}
	file, err := lockFile(name)
	if err != nil {
		return nil, errors.Join(err, CloseLocked(dir))
	}
	return &osLock{name: name, dir: dir, file: file}, nil
}

func lockFile(name string) (*os.File, error) {
	f, err := os.OpenFile(name, os.O_RDWR|os.O_CREATE, openMode)
	if err != nil {
		return nil, err
	}
	whole := unix.Flock_t{Type: unix.F_WRLCK}
	if err = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &whole); err == nil {
		err = unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	}
	switch {
	case err == nil:
		err = writeOwner(f)
	case errors.Is(err, unix.EWOULDBLOCK) || errors.Is(err, unix.EACCES):
		err = &LockedError{Name: name, PID: holder(f)}
	default:
		err = &fs.PathError{Op: "lock", Path: name, Err: err}
	}
	if err != nil {
		return nil, errors.Join(err, CloseLocked(f))
	}
	return f, nil
}

// holder is the pid of the process that has locked f, or 0. Kafka writes no pid into the file, but
// the kernel knows the owner of its kind of lock.
func holder(f *os.File) int {
	other := unix.Flock_t{Type: unix.F_WRLCK}
	if err := unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &other); err == nil && other.Type != unix.F_UNLCK && other.Pid >= 0 {
		return int(other.Pid)
	}
	return readPID(f.Name())
}

// readPID returns 0 when the file holds no pid: it only improves a message.
func readPID(name string) int {
	text, _ := ReadFile(OS, name, MarkedLockBytes)
	line, _, _ := strings.Cut(string(text), "\n")
	pid, _ := strconv.Atoi(strings.TrimSpace(line))
	return pid
}

func writeOwner(f *os.File) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	switch info.Size() {
	case MarkedLockBytes:
		return writeMarkedPID(f, os.Getpid())
	case 0:
		return writeFirstOwner(f)
	}
	return writePID(f, os.Getpid())
}

// writeFirstOwner fills a new lock file, whose predecessor may have had the mark.
func writeFirstOwner(f *os.File) error {
	_, err := os.Stat(filepath.Join(filepath.Dir(f.Name()), MarkName))
	if errors.Is(err, fs.ErrNotExist) {
		return writePID(f, os.Getpid())
	}
	if err != nil {
		return err
	}
	if err := f.Truncate(MarkedLockBytes); err != nil {
		return err
	}
	return writeMarkedPID(f, os.Getpid())
}

type pidFile interface {
	io.WriterAt
	Truncate(size int64) error
}

// writeMarkedPID is writePID for a file that must keep its size.
func writeMarkedPID(f pidFile, pid int) error {
	text := bytes.Repeat([]byte("\n"), LockPIDBytes)
	copy(text, strconv.Itoa(pid))
	_, err := f.WriteAt(text, 0)
	if IsFull(err) { // a hole takes no space, and does not name the previous owner
		return errors.Join(f.Truncate(0), f.Truncate(MarkedLockBytes))
	}
	return err
}

// writePID writes who has the lock, over what stands there: a start on a full disk has the block of an earlier one. It goes on without
// where there is none, as the name is only for a message.
func writePID(f pidFile, pid int) error {
	text := fmt.Appendf(nil, "%d\n", pid)
	_, err := f.WriteAt(text, 0)
	switch {
	case IsFull(err):
		return f.Truncate(0)
	case err != nil:
		return err
	}
	return f.Truncate(int64(len(text)))
}

// RenewLock makes and locks the lock file again if it was removed or replaced, for the programs
// that look only at the file. It reports whether that was needed.
func RenewLock(lock Lock) (renewed bool, err error) {
	l, ok := lock.(*osLock)
	if !ok {
		return false, nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dir == nil {
		return false, nil
	}
	held, err := l.file.Stat()
	if err != nil {
		return false, err
	}
	if named, err := os.Stat(l.name); err == nil && os.SameFile(held, named) {
		return false, nil
	}
	file, err := lockFile(l.name)
	if err != nil {
		return false, err
	}
	old := l.file
	l.file = file
	return true, CloseLocked(old)
}

func (l *osLock) Unlock() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dir == nil {
		return nil
	}
	err := errors.Join(CloseLocked(l.file), CloseLocked(l.dir))
	l.dir = nil
	return err
}

// CloseLocked releases the flock and the open file description locks of f, and closes it.
// A child that is between fork and exec has copies of all descriptors, so closing alone would
// keep the locks until its exec.
func CloseLocked(f *os.File) error {
	// A file system refuses to unlock only what it cannot lock, and the close releases the rest.
	_ = unix.Flock(int(f.Fd()), unix.LOCK_UN)
	_ = unix.FcntlFlock(f.Fd(), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_UNLCK})
	return f.Close()
}
