package vfs

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// A local file system reports a failed write-back to the next sync of every descriptor. The client
// of a network volume may report it only once, to whichever call comes next. On GlusterFS that can
// be the close of a descriptor that was only read from, and the writer's sync then succeeds.
//
// ShareErrors restores the local behaviour within this process. When a call fails, every writable
// descriptor of that file fails its writes, its syncs and its close from then on. Descriptors that
// are opened later start clean. A sync also waits for the calls that may be taking its error.
//
// Two kinds of calls are special. The error of a write is not shared, because a file has one
// writer, who knows whether earlier writes are at stake. And a sync does not wait for reads. They
// can be slow, and no client can hand an error to a read alone, since the kernel's readahead
// discards errors.

// ShareErrors wraps fsys. Errors are shared between all such wrappers. Unless network is set, only
// the error of a close counts. failed may be nil. It gets the name with which a writable file was
// opened when that file begins to fail, and must not block.
func ShareErrors(fsys FS, network bool, failed func(name string)) FS {
	return &sharingFS{FS: fsys, network: network, failed: failed}
}

type sharingFS struct {
	FS
	network bool
	failed  func(name string)
}

func (s *sharingFS) OpenFile(name string, flag Flag) (File, error) {
	file, err := s.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	id, err := identify(file)
	if err != nil {
		return nil, errors.Join(pathError("fstat", name, err), file.Close())
	}
	f := &sharingFile{File: file, fs: s, name: name, writable: flag&ReadOnly == 0}
	openInodes.add(id, f)
	return f, nil
}

type inodeID struct{ device, number uint64 }

// identify asks no server, unless the kernel or a sandbox lacks statx.
func identify(f File) (inodeID, error) {
	var x unix.Statx_t
	if unix.Statx(f.FD(), "", unix.AT_EMPTY_PATH|unix.AT_STATX_DONT_SYNC, unix.STATX_INO, &x) == nil {
		return inodeID{unix.Mkdev(x.Dev_major, x.Dev_minor), x.Ino}, nil
	}
	var st unix.Stat_t
	err := unix.Fstat(f.FD(), &st)
	return inodeID{st.Dev, st.Ino}, err
}

// openInodes belongs to the process, because the backup opens the files of the log store too.
var openInodes = inodeTable{inodes: map[inodeID]*openInode{}}

type inodeTable struct {
	mu sync.Mutex
	// +checklocks:mu
	inodes map[inodeID]*openInode
}

type openInode struct {
	id    inodeID
	files []*sharingFile // guarded by inodeTable.mu
	// The calls that a sync waits for are counted in calls, and share callMu.
	calls  atomic.Int32
	callMu sync.RWMutex
}

func (t *inodeTable) add(id inodeID, f *sharingFile) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.inodes[id] == nil {
		t.inodes[id] = &openInode{id: id}
	}
	f.inode = t.inodes[id]
	f.inode.files = append(f.inode.files, f)
}

func (t *inodeTable) remove(f *sharingFile) {
	t.mu.Lock()
	defer t.mu.Unlock()
	inode := f.inode
	inode.files = slices.DeleteFunc(inode.files, func(other *sharingFile) bool { return other == f })
	if len(inode.files) == 0 && t.inodes[inode.id] == inode {
		delete(t.inodes, inode.id)
	}
}

func (t *inodeTable) filesOf(inode *openInode) []*sharingFile {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Clone(inode.files)
}

type sharingFile struct {
	File
	fs       *sharingFS
	inode    *openInode
	name     string
	writable bool
	failure  atomic.Pointer[error]
}

func (f *sharingFile) err() error {
	if failure := f.failure.Load(); failure != nil {
		return *failure
	}
	return nil
}

func (f *sharingFile) failWriters(cause error) {
	failure := fmt.Errorf("writes to the file may be lost, since an earlier call failed: %w", cause)
	for _, w := range openInodes.filesOf(f.inode) {
		if w.writable && w.failure.CompareAndSwap(nil, &failure) && w.fs.failed != nil {
			w.fs.failed(w.name)
		}
	}
}

// share returns the result of a call other than close.
func (f *sharingFile) share(err error) error {
	if err == nil || !f.fs.network {
		return err
	}
	if !errors.Is(err, io.EOF) && !Refused(err) && !errors.Is(err, unix.ENOSYS) {
		f.failWriters(err)
	}
	return err
}

// ShareError is given the result of a system call that was made with the FD of a file.
func ShareError(f File, err error) {
	_, ofCall := errors.AsType[unix.Errno](err)
	_, ofMethod := errors.AsType[*fs.PathError](err) // shared already, or about another file
	if sharing, ok := f.(*sharingFile); ok && ofCall && !ofMethod {
		_ = sharing.share(err) // the caller has it
	}
}

// awaited makes a call that syncs wait for.
func (f *sharingFile) awaited(call func() error) error {
	f.inode.calls.Add(1)
	defer f.inode.calls.Add(-1)
	f.inode.callMu.RLock()
	defer f.inode.callMu.RUnlock()
	return call()
}

// synced completes a sync.
func (f *sharingFile) synced(err error) error {
	if err != nil {
		return f.share(err)
	}
	if f.writable && f.inode.calls.Load() > 0 {
		f.inode.callMu.Lock()
		defer f.inode.callMu.Unlock()
	}
	return f.err()
}

func (f *sharingFile) Datasync() error               { return f.synced(f.File.Datasync()) }
func (f *sharingFile) SyncTo(end int64) error        { return f.synced(f.File.SyncTo(end)) }
func (f *sharingFile) WriteOut(from, to int64) error { return f.synced(f.File.WriteOut(from, to)) }

func (f *sharingFile) WriteSync(p []byte, off int64) error {
	return f.synced(f.File.WriteSync(p, off))
}

func (f *sharingFile) WriteAt(p []byte, off int64) (int, error) {
	if err := f.err(); err != nil {
		return 0, err
	}
	return f.File.WriteAt(p, off)
}

func (f *sharingFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	return n, f.share(err)
}

func (f *sharingFile) Truncate(size int64) error {
	return f.awaited(func() error { return f.share(f.File.Truncate(size)) })
}

func (f *sharingFile) Allocate(from, to int64) error {
	return f.awaited(func() error { return f.share(f.File.Allocate(from, to)) })
}

func (f *sharingFile) Size() (int64, error)           { return f.stat(f.File.Size) }
func (f *sharingFile) AllocatedBytes() (int64, error) { return f.stat(f.File.AllocatedBytes) }

func (f *sharingFile) stat(call func() (int64, error)) (bytes int64, err error) {
	if !f.fs.network {
		return call()
	}
	err = f.awaited(func() error {
		bytes, err = call()
		return f.share(err)
	})
	return bytes, err
}

// Close ends like a sync, because some files are synced through a later descriptor.
func (f *sharingFile) Close() error {
	defer openInodes.remove(f)
	err := f.awaited(func() error {
		err := f.File.Close()
		if err != nil && !errors.Is(err, fs.ErrClosed) {
			f.failWriters(err)
		}
		return err
	})
	if err != nil {
		return err
	}
	return f.synced(nil)
}
