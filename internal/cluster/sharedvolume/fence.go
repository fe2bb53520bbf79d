package sharedvolume

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/base/uncached"
	"kaas/internal/base/vfs"
	"kaas/internal/cluster/assignment"
)

// ErrSealed says that the incarnation has been declared dead.
var ErrSealed = errors.New("the fence is sealed")

const (
	fenceLive   = "live"
	fenceSealed = "sealed"
)

// fenceBlock is the content of a fence. Only the exact block of a live fence passes a check, so a
// torn or damaged one counts as sealed.
func fenceBlock(id assignment.IncarnationID, word string) []byte {
	block := vfs.AlignedBytes(uncached.BlockBytes)
	n := copy(block, fmt.Sprintf("kaas-fence 1 %d %s", id, word))
	copy(block[n:], bytes.Repeat([]byte{'\n'}, len(block)-n))
	return block
}

// Fence is an incarnation's view of its own fence file.
type Fence struct {
	name     string
	local    bool
	live     []byte
	opened   time.Time
	lastGood atomic.Int64 // nanoseconds since opened
	failure  atomic.Pointer[error]

	mu sync.Mutex
	// +checklocks:mu
	file vfs.File // nil: closed
	// +checklocks:mu
	block []byte
}

// openFence succeeds only if the fence is live.
func openFence(home Volume, id assignment.IncarnationID) (*Fence, error) {
	name := filepath.Join(home.dir(id), FenceName)
	if home.Local {
		// A seal goes through the same page cache. A direct read would only wait in the disk's queue.
		return openFenceFile(home, id, name, vfs.ReadOnly)
	}
	home.files.Revalidate(name)
	f, err := openFenceFile(home, id, name, vfs.ReadOnly|vfs.Direct)
	if vfs.Refused(err) {
		return nil, fmt.Errorf("the volume at %s does not support O_DIRECT, which the fence needs: %w", home.Path, err)
	}
	return f, err
}

func openFenceFile(home Volume, id assignment.IncarnationID, name string, flag vfs.Flag) (*Fence, error) {
	file, err := home.files.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	f := &Fence{
		name: name, local: home.Local, live: fenceBlock(id, fenceLive), opened: time.Now(),
		file: file, block: vfs.AlignedBytes(uncached.BlockBytes),
	}
	if err := f.Check(); err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return f, nil
}

// Check reads the fence past all caches that can be stale. After an error it always fails. It does not allocate.
func (f *Fence) Check() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if failure := f.failure.Load(); failure != nil {
		return *failure
	}
	began := time.Since(f.opened)
	f.block[0] = 0 // the content of the last read must not pass
	n, err := uncached.ReadBlocks(f.file, f.block, 0)
	live := bytes.Equal(f.block[:n], f.live)
	if err == nil && live && f.local {
		// A missing fence counts as sealed, but an open file outlives its name. NFS reports ESTALE instead.
		live, err = f.file.Linked()
	}
	if err == nil && !live {
		err = ErrSealed
	}
	if err != nil {
		return f.fail(err)
	}
	f.lastGood.Store(int64(began))
	return nil
}

func (f *Fence) fail(cause error) error {
	var err error = &fs.PathError{Op: "check", Path: f.name, Err: cause}
	f.failure.CompareAndSwap(nil, &err)
	return err
}

// LastGood returns when the newest successful Check began. It does not wait for the volume.
func (f *Fence) LastGood() time.Time { return f.opened.Add(time.Duration(f.lastGood.Load())) }

// close makes further checks fail. It does not wait for one that hangs on the volume.
func (f *Fence) close() error {
	_ = f.fail(fs.ErrClosed)
	closeFile := func() error {
		file := f.file                 // +checklocksignore
		if f.file = nil; file == nil { // +checklocksignore
			return nil
		}
		return file.Close()
	}
	if f.mu.TryLock() {
		defer f.mu.Unlock() // +checklocksignore
		return closeFile()
	}
	go func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		_ = closeFile() // it was only read
	}()
	return nil
}

// Seal durably seals the fence of a Dead incarnation.
func (p *Pool) Seal(id assignment.IncarnationID) error {
	if !p.log.Current().IsDead(id) {
		return fmt.Errorf("incarnation %d is not dead, so its fence must not be sealed", id)
	}
	if _, done := p.sealed.Load(id); done {
		return nil
	}
	if err := seal(p.Home(), id); err != nil {
		return fmt.Errorf("cannot seal the fence of incarnation %d: %w", id, err)
	}
	p.sealed.Store(id, true)
	return nil
}

// seal overwrites the file, because its owner reads it through an open descriptor.
func seal(home Volume, id assignment.IncarnationID) error {
	name := filepath.Join(home.dir(id), FenceName)
	home.files.Revalidate(name)
	file, err := home.files.Open(name, 0)
	if uncached.IsAbsent(err) {
		// Either it was sealed and cleaned up, or its owner has yet to create it and will then read the log.
		return home.checkMounted()
	}
	if err != nil {
		return err
	}
	if _, err = file.WriteAt(fenceBlock(id, fenceSealed), 0); err == nil {
		err = file.Datasync()
	}
	if err = errors.Join(err, file.Close()); uncached.IsAbsent(err) { // cleaned up meanwhile
		return home.checkMounted()
	}
	return err
}
