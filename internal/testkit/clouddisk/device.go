package clouddisk

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

// A larger read or write counts as several operations.
const operationBytes = 256 << 10

// device is the FUSE file behind the loop device.
type device struct {
	fs.Inode
	config    Config
	image     *os.File
	unlimited atomic.Bool

	queueMu sync.Mutex
	// +checklocks:queueMu
	idleAt time.Time

	mu sync.Mutex
	// +checklocks:mu
	off bool
	// What the writes since the last flush have replaced, with a volatile cache.
	// +checklocks:mu
	replaced []extent
	// +checklocks:mu
	fault faultState
}

type extent struct {
	at   int64
	data []byte
}

func (d *device) serveIn(dir string) (path string, err error) {
	const name = "disk"
	root, attrTimeout := &fs.Inode{}, time.Hour
	_, err = fs.Mount(dir, root, &fs.Options{
		AttrTimeout: &attrTimeout,
		MountOptions: fuse.MountOptions{
			DirectMountStrict: true, MaxWrite: 1 << 20, MaxBackground: 128, DisableXAttrs: true,
			ExtraCapabilities: fuse.CAP_ASYNC_DIO,
			DisableSplice:     true, // the largest reads do not fit into a pipe
		},
		OnAdd: func(ctx context.Context) {
			root.AddChild(name, root.NewPersistentInode(ctx, d, fs.StableAttr{}), false)
		},
	})
	return filepath.Join(dir, name), err
}

// enqueue returns when a read or write completes. Each takes its turn in one queue, for its bytes
// or its operations, whichever is longer. Latencies overlap, and there is no burst credit.
func (d *device) enqueue(now time.Time, bytes int) time.Time {
	operations := (bytes + operationBytes - 1) / operationBytes
	cost := time.Duration(max(1e3*float64(bytes)/d.config.MegabytesPerSecond,
		1e9*float64(operations)/d.config.OperationsPerSecond))
	d.queueMu.Lock()
	defer d.queueMu.Unlock()
	start := now
	if d.idleAt.After(now) {
		start = d.idleAt
	}
	d.idleAt = start.Add(cost)
	return start.Add(max(cost, d.config.Latency))
}

// wait sleeps in the kernel, because Go's timers round up to a millisecond.
func (d *device) wait(bytes int) {
	if d.unlimited.Load() {
		return
	}
	rest := syscall.NsecToTimespec(int64(max(time.Until(d.enqueue(time.Now(), bytes)), 0)))
	for errors.Is(syscall.Nanosleep(&rest, &rest), syscall.EINTR) {
	}
}

func (d *device) cutPower() error {
	d.unlimited.Store(true)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.off = true
	for _, old := range slices.Backward(d.replaced) {
		if _, err := d.image.WriteAt(old.data, old.at); err != nil {
			return err
		}
	}
	d.replaced = nil
	return nil
}

func (d *device) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	info, err := d.image.Stat()
	if err == nil {
		out.Mode, out.Size = 0o600, uint64(info.Size())
	}
	return fs.ToErrno(err)
}

func (d *device) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO | fuse.FOPEN_PARALLEL_DIRECT_WRITES, 0
}

func (d *device) Read(_ context.Context, _ fs.FileHandle, b []byte, at int64) (fuse.ReadResult, syscall.Errno) {
	d.wait(len(b))
	return fuse.ReadResultFd(d.image.Fd(), at, len(b)), 0
}

func (d *device) Write(_ context.Context, _ fs.FileHandle, b []byte, at int64) (uint32, syscall.Errno) {
	d.wait(len(b))
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.off || d.fault.hits(b) {
		return 0, syscall.EIO
	}
	if d.config.VolatileCache {
		old := extent{at, make([]byte, len(b))}
		if _, err := d.image.ReadAt(old.data, at); err != nil {
			return 0, fs.ToErrno(err)
		}
		d.replaced = append(d.replaced, old)
	}
	n, err := d.image.WriteAt(b, at)
	return uint32(n), fs.ToErrno(err)
}

// Fsync is a flush of the loop device. It takes no time.
func (d *device) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.off {
		return syscall.EIO
	}
	d.replaced = nil
	return 0
}
