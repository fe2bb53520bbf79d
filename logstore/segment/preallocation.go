package segment

import (
	"errors"
	"math"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"kaas/internal/limits"
	"kaas/logstore/layout"
)

// A file system that allocates late (ext4, XFS) reserves each block of an append separately, which
// is a fifth of the append's cost. So a segment that grows fast gets space behind its end, up to a
// quarter of its size. With FALLOC_FL_KEEP_SIZE, no reader and no recovery sees that space.
//
// The Writer asks for it, and one goroutine of the store allocates it, because that waits for the
// file system's journal. It is freed when the segment stops growing, is sealed or closed, and when
// the disk is full. A recovery frees what a crash has left.

// idleGrowthBytes is how much a log must grow between two checkpoints to keep its space.
const idleGrowthBytes = 8 << 10

// allocator is the goroutine that preallocates for all segments of a store.
type allocator struct {
	wanted  chan allocation
	off     atomic.Bool  // the file system does not support it
	held    atomic.Int64 // the sum of Preallocation.heldBytes
	stop    chan struct{}
	stopped sync.WaitGroup
}

// allocation is a request for space up to a position. It holds a reference.
type allocation struct {
	segment *Segment
	to      int64
}

// Preallocation is the space behind the end of one segment.
type Preallocation struct {
	segment *Segment

	mu sync.Mutex // held while the file system allocates and frees
	// +checklocks:mu
	to int64 // the end of the space; 0: there is none
	// +checklocks:mu
	heldBytes int64 // its size at the last allocation
	// +checklocks:mu
	done bool // Free was called
}

// StartAhead starts the goroutine that allocates; StopAhead ends it.
func (e *Env) StartAhead() {
	e.allocator.wanted, e.allocator.stop = make(chan allocation, limits.AllocateQueue), make(chan struct{})
	e.allocator.stopped.Go(e.allocateAll)
}

// StopAhead ends the goroutine. Nobody appends any more.
func (e *Env) StopAhead() {
	if e.allocator.stop == nil {
		return
	}
	close(e.allocator.stop)
	e.allocator.stopped.Wait()
	for {
		select {
		case w := <-e.allocator.wanted:
			w.segment.Release()
		default:
			return
		}
	}
}

// AheadBytes is how much room files have behind the ends of their logs, at most.
func (e *Env) AheadBytes() int64 { return e.allocator.held.Load() }

// AllocatesAhead says that the file system has not refused it yet.
func (e *Env) AllocatesAhead() bool { return e.allocator.wanted != nil && !e.allocator.off.Load() }

func (e *Env) allocateAll() {
	for {
		select {
		case <-e.allocator.stop:
			return
		case w := <-e.allocator.wanted:
			if err := w.segment.Preallocated.allocate(w.to); err != nil {
				e.logger.Debug("cannot preallocate segment space", "file", w.segment.Path(layout.LogSuffix), "error", err)
			}
			w.segment.Release()
		}
	}
}

// allocate gives the segment space up to a position, unless too much is held that way already or the disk is nearly full.
func (p *Preallocation) allocate(to int64) error {
	g := p.segment
	a := &g.env.allocator
	p.mu.Lock()
	defer p.mu.Unlock()
	size := g.SizeBytes.Load()
	more := to - size - p.heldBytes
	if f := g.cached.file.Load(); f != nil && !p.done && to > max(size, p.to) && a.held.Load()+more <= limits.AllocatedBytes {
		total, usable, err := g.env.fs.Usage(g.dir)
		if err != nil || usable < min(total/limits.AllocateFreeShare, limits.AllocateFreeBytes) {
			return err
		}
		switch err := f.Allocate(max(g.Buffer().InFile(size), p.to), to); {
		case errors.Is(err, unix.EOPNOTSUPP) || errors.Is(err, unix.ENOSYS) || errors.Is(err, unix.EINVAL):
			a.off.Store(true)
			return err
		case err != nil:
			return err
		}
		p.to = to
		p.heldBytes += more
		a.held.Add(more)
	}
	return nil
}

// Free releases the space for good. The segment is sealed, or its log takes no more appends.
func (p *Preallocation) Free() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	if err := p.free(p.segment.SizeBytes.Load()); err != nil {
		return err
	}
	p.done = true
	return nil
}

// free is called by the owner of fileEnd.unsure.
//
// +checklocks:p.mu
func (p *Preallocation) free(size int64) error {
	g := p.segment
	if f := g.cached.file.Load(); g.end.unsure {
		if err := g.end.cut(f, size); err != nil {
			return err
		}
	} else if p.to > size {
		if err := g.Flush(); err != nil {
			return err
		}
		if err := g.end.checkLength(f, size); err != nil {
			g.end.unsure = true // so that the next append reports it
			return err
		}
		if err := f.Truncate(size); err != nil {
			return err
		}
	}
	p.forget()
	return nil
}

// forget takes the space out of the store's count.
//
// +checklocks:p.mu
func (p *Preallocation) forget() {
	p.segment.env.allocator.held.Add(-p.heldBytes)
	p.to, p.heldBytes = 0, 0
}

// PreallocationDue reports whether the segment has grown enough for another call of Preallocate.
func (w *Writer) PreallocationDue(sizeBytes int64) bool { return sizeBytes >= w.preallocateAt }

// Preallocate asks for space behind the segment if it grows fast. It never waits.
func (w *Writer) Preallocate(sizeBytes, nowMs int64) {
	g := w.segment
	grown, tookMs := sizeBytes-w.checkedBytes, nowMs-w.checkedMs
	fast := w.checkedMs != 0 && grown*1000 >= tookMs*limits.AllocateBytesPerSecond
	w.checkedBytes, w.checkedMs = sizeBytes, nowMs
	bytes := min(sizeBytes/4, limits.AllocateBytes) &^ (limits.AllocateLeastBytes - 1)
	w.preallocateAt = sizeBytes + limits.AllocateLeastBytes
	switch {
	case !g.env.AllocatesAhead():
		w.preallocateAt = math.MaxInt64
	case fast && bytes > 0 && g.Acquire():
		select {
		case g.env.allocator.wanted <- allocation{g, sizeBytes + bytes}:
			w.preallocateAt = sizeBytes + bytes/2
		default: // the allocator is behind, and appends work without it
			g.Release()
		}
	}
}

// FreePreallocated frees the space if the segment has hardly grown since the last call, or with
// force. The segment gets more when it grows again.
//
// +checklocksignore: it does not know TryLock.
func (w *Writer) FreePreallocated(force bool) error {
	p, size := &w.segment.Preallocated, w.segment.SizeBytes.Load()
	idle := size-w.idleBytes < idleGrowthBytes
	w.idleBytes = size
	if !idle && !force {
		return nil
	}
	if !p.mu.TryLock() { // it is getting more just now
		return nil
	}
	defer p.mu.Unlock()
	w.preallocateAt = min(w.preallocateAt, size+limits.AllocateLeastBytes)
	return p.free(size)
}

// abandon stops counting the space of a file that is being closed.
func (p *Preallocation) abandon() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.forget()
}
