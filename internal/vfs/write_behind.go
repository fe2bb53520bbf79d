package vfs

import (
	"errors"
	"io/fs"

	"golang.org/x/sys/unix"
)

// WriteBehind makes a recording Mem behave like a client that accepts a write before its server
// has. A write that the server refuses succeeds and is dropped. A later call gets the error.
type WriteBehind struct {
	// Refuse returns the server's answer to a write to a file. It must not use the Mem.
	Refuse func(name string) error
	// Sticky repeats the error until the file's last descriptor is closed, as JuiceFS does.
	// Otherwise one call on any descriptor gets it, as on GlusterFS.
	Sticky bool
	// AnyCall also reports to writes, truncations and fstat, and not only to syncs and closes.
	AnyCall bool
	// StaleSize leaves a descriptor's own writes out of its size until it is synced.
	StaleSize bool
}

// SetWriteBehind applies to all files from now on.
func (m *Mem) SetWriteBehind(w WriteBehind) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.behind = w
}

// Descriptors is how many times a file is open.
func (m *Mem) Descriptors(name string) int {
	m.mu.Lock()
	defer m.mu.Unlock()
	if n := m.find(name); n != nil {
		return n.descriptors
	}
	return 0
}

// FailWriteBack is a write-back of the kernel that fails, as in a full thin pool, after which the
// pages leave the cache. What was not synced reads as zeros, and a later call gets the error.
func (m *Mem) FailWriteBack(name string, cause error) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	n := m.find(name)
	if n == nil {
		return pathError("write-back", name, fs.ErrNotExist)
	}
	cache := osFile{fd: n.fd, name: name, memory: true}
	size, err := cache.Size()
	if err != nil {
		return err
	}
	n.durable.fileOps, n.durable.lostPages, n.unreported = nil, true, cause
	stored := make([]byte, size)
	copy(stored, n.durable.content)
	_, err = cache.WriteAt(stored, 0)
	return err
}

// report returns the error of an earlier write. Owner: mu held.
func (f *memFile) report(op string) error {
	if f.node.halfCreated {
		return f.fail(op, unix.ENOENT)
	}
	err := f.node.unreported
	if err == nil {
		return nil
	}
	if !f.m.behind.Sticky {
		f.node.unreported = nil
	}
	return f.fail(op, err)
}

// reportEarly is report for the calls of AnyCall. Owner: mu held.
func (f *memFile) reportEarly(op string) error {
	if !f.m.behind.AnyCall {
		return nil
	}
	return f.report(op)
}

// beginWrite decides what becomes of a write. Owner: mu held.
func (f *memFile) beginWrite() (dropped bool, err error) {
	if err := f.reportEarly("pwrite"); err != nil {
		return false, err
	}
	if f.m.behind.StaleSize && f.staleSize == nil {
		size, err := f.osFile.Size()
		if err != nil {
			return false, err
		}
		f.staleSize = &size
	}
	if f.m.behind.Refuse == nil {
		return false, nil
	}
	refusal := f.m.behind.Refuse(f.name)
	if refusal != nil {
		f.node.unreported = refusal
	}
	return refusal != nil, nil
}

func (f *memFile) Size() (int64, error) {
	if !f.m.record {
		return f.osFile.Size()
	}
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	if err := f.reportEarly("fstat"); err != nil {
		return 0, err
	}
	if f.staleSize != nil {
		return *f.staleSize, nil
	}
	return f.osFile.Size()
}

func (f *memFile) Close() error {
	err := f.osFile.Close()
	if errors.Is(err, fs.ErrClosed) {
		return err
	}
	f.m.mu.Lock()
	defer f.m.mu.Unlock()
	err = errors.Join(err, f.report("close"))
	f.node.descriptors--
	if f.node.descriptors == 0 {
		f.node.unreported = nil
	}
	return err
}
