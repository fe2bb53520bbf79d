package tail

import (
	"io"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/base/budget"
	"kaas/internal/base/bufpool"
	"kaas/internal/base/parallel"
)

const (
	// MaxAge is how long a byte stays buffered, unless the volume is too slow for that.
	MaxAge = time.Second
	// Many logs are written in steps. Those of one topic would otherwise all be due at once.
	steps = 40
	// networkWrites run at a time on a network volume, where each may take a round trip.
	networkWrites = 4
)

// Options configure a Writer.
type Options struct {
	// Memory counts the chunks of all log directories.
	Memory *budget.Share
	// Network says that a failed write may have lost earlier ones, whatever its error.
	Network bool
}

// Writer writes the buffers of one log directory. It has a goroutine while any of them has a chunk.
type Writer struct {
	Options
	started time.Time
	wake    chan struct{}
	short   atomic.Bool // memory is short
	all     atomic.Bool // see WriteAll
	done    sync.WaitGroup

	mu sync.Mutex
	// +checklocks:mu
	first *Buffer // the queue, in the order of Buffer.due
	// +checklocks:mu
	last *Buffer
	// +checklocks:mu
	queued int
	// +checklocks:mu
	urgent []*Buffer // those with flushBytes
	// +checklocks:mu
	running bool
	// +checklocks:mu
	stopped bool
}

// NewWriter returns a writer without buffers.
func NewWriter(o Options) *Writer {
	return &Writer{Options: o, started: time.Now(), wake: make(chan struct{}, 1)}
}

// NewBuffer returns an empty buffer for a file. Close it before the file.
func (w *Writer) NewBuffer(file io.WriterAt, owner Owner) *Buffer {
	return &Buffer{writer: w, file: file, owner: owner}
}

// Logs is about how many logs have a chunk.
func (w *Writer) Logs() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.queued
}

// WriteAll has every buffer written now. It does not wait for that.
func (w *Writer) WriteAll() {
	w.all.Store(true)
	w.signal()
}

// Stop ends the goroutine for good. What is still buffered stays so until a Flush.
func (w *Writer) Stop() {
	w.mu.Lock()
	w.stopped = true
	w.mu.Unlock()
	w.signal()
	w.done.Wait()
}

// takeMemory returns the size of a chunk that it has taken from the share, or 0.
//
// Above half of the share, chunks get no space to spare. Above three quarters, the oldest are written
// and freed until half is left.
func (w *Writer) takeMemory(neededBytes, wantedBytes int) int {
	limit, used := w.Memory.LimitBytes(), w.Memory.UsedBytes()
	if used+int64(wantedBytes) > limit/2 {
		wantedBytes = neededBytes
	}
	sizeBytes := bufpool.Capacity(wantedBytes)
	used += int64(sizeBytes)
	if used > limit/4*3 && !w.short.Swap(true) {
		w.signal()
	}
	if !w.Memory.TryTake(int64(sizeBytes)) {
		w.Memory.CountWait() // for the volume, to which the append now has to write
		return 0
	}
	return sizeBytes
}

func (w *Writer) signal() {
	select {
	case w.wake <- struct{}{}:
	default: // a wake-up is pending already
	}
}

func (w *Writer) enqueue(b *Buffer) {
	w.mu.Lock()
	defer w.mu.Unlock()
	b.due = time.Since(w.started) + MaxAge
	if w.last == nil {
		w.first = b
	} else {
		w.last.next = b
	}
	w.last = b
	w.queued++
	if !w.running && !w.stopped {
		w.running = true
		w.done.Go(w.run)
	} else if w.queued == steps {
		w.signal()
	}
}

// enqueueUrgent is called for a buffer that is queued, so the goroutine runs.
func (w *Writer) enqueueUrgent(b *Buffer) {
	w.mu.Lock()
	w.urgent = append(w.urgent, b)
	w.mu.Unlock()
	w.signal()
}

// dequeue returns the first buffer, if it is due or early is set.
func (w *Writer) dequeue(early bool) *Buffer {
	w.mu.Lock()
	defer w.mu.Unlock()
	b := w.first
	if b == nil || w.stopped || !early && b.due > time.Since(w.started) {
		return nil
	}
	w.first, b.next = b.next, nil
	if w.first == nil {
		w.last = nil
	}
	w.queued--
	return b
}

func (w *Writer) run() {
	timer := time.NewTimer(MaxAge)
	defer timer.Stop()
	var urgent []*Buffer
	nextStep := time.Since(w.started) + MaxAge/steps
	for {
		pause, goOn := w.pause(nextStep)
		if !goOn {
			return
		}
		timer.Reset(pause)
		select {
		case <-timer.C:
		case <-w.wake:
		}
		urgent = w.writeUrgent(urgent)
		early := 0
		if now := time.Since(w.started); now >= nextStep {
			nextStep = now + MaxAge/steps
			early = w.Logs() / steps
		}
		if w.all.Swap(false) {
			early = w.Logs()
		}
		w.writeQueued(early)
	}
}

// pause returns how long the goroutine may sleep, or that it ends.
func (w *Writer) pause(nextStep time.Duration) (d time.Duration, goOn bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case len(w.urgent) > 0 && !w.stopped:
		return 0, true
	case w.first == nil || w.stopped:
		w.running = false
		return 0, false
	case w.queued < steps:
		nextStep = max(nextStep, w.first.due)
	}
	return nextStep - time.Since(w.started), true
}

// writeUrgent exchanges the list for an empty one, and returns the next empty one.
func (w *Writer) writeUrgent(list []*Buffer) []*Buffer {
	w.mu.Lock()
	list, w.urgent = w.urgent, list
	w.mu.Unlock()
	for _, b := range list {
		b.flushForWriter()
		b.urgent.Store(false)
	}
	clear(list)
	return list[:0]
}

// writeQueued visits the first buffers: early ones in any case, and then those that are due or
// whose memory is needed. It passes through the queue at most once.
func (w *Writer) writeQueued(early int) {
	var writes *parallel.Group
	if w.Network {
		writes = parallel.NewGroup(networkWrites)
		defer writes.Wait()
	}
	short := w.short.Swap(false)
	for i := range w.Logs() {
		evict := short && w.Memory.UsedBytes() > w.Memory.LimitBytes()/2
		b := w.dequeue(evict || i < early)
		switch {
		case b == nil:
			return
		case writes == nil:
			b.visit(evict)
		default:
			writes.Go(func() { b.visit(evict) })
		}
	}
}
