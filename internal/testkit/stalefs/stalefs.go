// Package stalefs mounts a directory through FUSE with a read cache that O_DIRECT does not bypass.
// Two mounts of one directory behave like two clients of a network volume: each sees its own
// writes at once, and those of the other as its Cache allows.
package stalefs

import (
	"context"
	"os"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"

	"kaas/internal/testkit/testutil"
)

// Mount returns a new mount of dir, which lasts until the test ends. Its type is fuse.stalefs.
func Mount(t testing.TB, dir string, cache Cache) string {
	t.Helper()
	return MountAs(t, "stalefs", dir, cache)
}

// MountAs is Mount with the type fuse.<subtype>.
func MountAs(t testing.TB, subtype, dir string, cache Cache) string {
	t.Helper()
	if _, err := os.Stat("/dev/fuse"); err != nil || os.Geteuid() != 0 {
		t.Skip("a FUSE mount needs root and /dev/fuse")
	}
	loopback, err := fs.NewLoopbackRoot(dir)
	testutil.Must(t, err)
	root := &node{LoopbackNode: loopback.(*fs.LoopbackNode), cache: cache}
	point := t.TempDir()
	_, err = fs.Mount(point, root, &fs.Options{
		MountOptions: fuse.MountOptions{Name: subtype, DirectMountStrict: true, DisableXAttrs: true},
	})
	testutil.Must(t, err)
	// MNT_FORCE ends the server, also if a failed test has left a file open.
	t.Cleanup(func() { testutil.Must(t, syscall.Unmount(point, syscall.MNT_FORCE|syscall.MNT_DETACH)) })
	return point
}

// node is a file or a directory on one mount.
type node struct {
	*fs.LoopbackNode
	cache  Cache
	reads  reads
	writes atomic.Int64
}

// handle is an open file.
type handle struct {
	*fs.LoopbackFile
	node  *node
	reads *reads
}

func (n *node) WrapChild(_ context.Context, child fs.InodeEmbedder) fs.InodeEmbedder {
	return &node{LoopbackNode: child.(*fs.LoopbackNode), cache: n.cache}
}

func (n *node) Open(ctx context.Context, flags uint32) (fs.FileHandle, uint32, syscall.Errno) {
	file, _, errno := n.LoopbackNode.Open(ctx, flags&^syscall.O_DIRECT)
	if errno != 0 {
		return nil, 0, errno
	}
	return n.newHandle(file), 0, 0
}

func (n *node) Create(ctx context.Context, name string, flags, mode uint32, out *fuse.EntryOut) (
	*fs.Inode, fs.FileHandle, uint32, syscall.Errno,
) {
	child, file, _, errno := n.LoopbackNode.Create(ctx, name, flags&^syscall.O_DIRECT, mode, out)
	if errno != 0 {
		return nil, nil, 0, errno
	}
	return child, child.Operations().(*node).newHandle(file), 0, 0
}

func (n *node) Setattr(ctx context.Context, f fs.FileHandle, in *fuse.SetAttrIn, out *fuse.AttrOut) syscall.Errno {
	defer n.writes.Add(1) // it may truncate
	return n.LoopbackNode.Setattr(ctx, f, in, out)
}

func (n *node) newHandle(file fs.FileHandle) *handle {
	h := &handle{LoopbackFile: file.(*fs.LoopbackFile), node: n, reads: &n.reads}
	if n.cache.perDescriptor {
		h.reads = new(reads)
	}
	return h
}

// PassthroughFd keeps the kernel from reading the underlying file by itself.
func (*handle) PassthroughFd() (int, bool) { return 0, false }

func (h *handle) Write(ctx context.Context, data []byte, offset int64) (uint32, syscall.Errno) {
	defer h.node.writes.Add(1)
	return h.LoopbackFile.Write(ctx, data, offset)
}

// Flush tells the kernel to send no more flushes. A test process that ends with a file open would
// wait for its own server.
func (*handle) Flush(context.Context) syscall.Errno { return syscall.ENOSYS }
