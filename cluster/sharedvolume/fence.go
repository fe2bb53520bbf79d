package sharedvolume

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/clock"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// ErrSealed says that the incarnation has been declared dead.
var ErrSealed = errors.New("the fence is sealed")

const (
	fenceLive   = "live"
	fenceSealed = "sealed"
)

// sealSettle is how long a seal waits on a volume whose clients may have caches of their own. These
// commonly last 1 s. An owner that took part in no proof may acknowledge until its cache expires,
// and the successor may then see old sizes and contents for as long again.
const sealSettle = 2500 * time.Millisecond

// fenceBlock is the content of a fence. Only the exact block of a live fence passes a check, so a
// torn or damaged one counts as sealed.
func fenceBlock(id assignment.IncarnationID, word string) []byte {
	return vfs.TextBlock(fmt.Sprintf("kaas-fence 1 %d %s", id, word))
}

// Fence is an incarnation's view of its own fence file.
type Fence struct {
	name     string
	mount    *ProofMount
	live     []byte
	opened   time.Time
	lastGood atomic.Int64 // nanoseconds since opened
	failure  atomic.Pointer[error]

	mu sync.Mutex
	// +checklocks:mu
	reader *vfs.BlockReader
}

// openFence succeeds only if the fence is live.
func openFence(home Volume, id assignment.IncarnationID) (*Fence, error) {
	name := filepath.Join(home.dir(id), layout.FenceName)
	reader, err := home.files.OpenBlock(name)
	if vfs.Refused(err) {
		return nil, fmt.Errorf("the volume at %s does not support O_DIRECT, which the fence needs: %w", home.Path, err)
	}
	if err != nil {
		return nil, err
	}
	f := &Fence{
		name: name, mount: home.proofs, live: fenceBlock(id, fenceLive), opened: time.Now(),
		reader: reader,
	}
	if err := f.Check(); err != nil {
		return nil, errors.Join(err, reader.Close())
	}
	return f, nil
}

// Check reads the fence past all caches that can be stale. After an error it always fails. It
// allocates only if it has to reopen the file.
func (f *Fence) Check() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if failure := f.failure.Load(); failure != nil {
		return *failure
	}
	began := time.Since(f.opened)
	block, err := f.reader.Read(f.mount.Reopens())
	if errors.Is(err, fs.ErrNotExist) || err == nil && !bytes.Equal(block, f.live) {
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
	if f.mu.TryLock() {
		defer f.mu.Unlock()     // +checklocksignore
		return f.reader.Close() // +checklocksignore
	}
	go func() {
		f.mu.Lock()
		defer f.mu.Unlock()
		_ = f.reader.Close() // it was only read
	}()
	return nil
}

// Seal durably seals the fence of a Dead incarnation, which acknowledges nothing afterwards.
func (p *Pool) Seal(id assignment.IncarnationID) error {
	return p.sealAndSettle(context.Background(), id)
}

func (p *Pool) sealAndSettle(ctx context.Context, id assignment.IncarnationID) error {
	if !p.log.Current().IsDead(id) {
		return fmt.Errorf("incarnation %d is not dead, so its fence must not be sealed", id)
	}
	if _, done := p.sealed.Load(id); done {
		return nil
	}
	if err := seal(p.Home(), id); err != nil {
		return fmt.Errorf("cannot seal the fence of incarnation %d: %w", id, err)
	}
	if p.mayReadStale() && !clock.Sleep(ctx, sealSettle) {
		return ctx.Err()
	}
	p.sealed.Store(id, true)
	return nil
}

// mayReadStale looks at all volumes, because a takeover reads a journal on each.
func (p *Pool) mayReadStale() bool {
	for _, v := range p.volumes[1:] {
		if !vfs.UncachedIsTested(v.Path) {
			return true
		}
	}
	return p.Proofs().Reopens()
}

// Proofs returns this process's side of the proofs of the fence.
func (p *Pool) Proofs() *ProofMount { return p.Home().proofs }

// seal overwrites the file, because its owner reads it through an open descriptor.
func seal(home Volume, id assignment.IncarnationID) error {
	name := filepath.Join(home.dir(id), layout.FenceName)
	err := home.files.OverwriteBlock(name, fenceBlock(id, fenceSealed))
	if vfs.IsAbsent(err) {
		// Either it was sealed and cleaned up, or its owner has yet to create it and will then read the log.
		return home.checkMounted()
	}
	return err
}
