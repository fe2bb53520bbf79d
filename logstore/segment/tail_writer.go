package segment

import (
	"io"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"kaas/internal/budget"
	"kaas/internal/bufpool"
	"kaas/internal/parallel"
)

const (
	// MaxTailAge is how long a byte stays buffered, unless the volume is too slow for that.
	MaxTailAge = time.Second
	// Many logs are written in steps. Those of one topic would otherwise all be due at once.
	steps = 40
	// networkWrites run at a time on a network volume, where each may take a round trip.
	networkWrites = 4
	// A local write of a few pages takes less time than waking a thread. So each further goroutine
	// needs visitsPerWorker buffers that are due.
	visitsPerWorker = 16
)

// TailOptions configure a TailWriter.
type TailOptions struct {
	// Memory counts the chunks of all log directories.
	Memory *budget.Share
	// Network says that a failed write may have lost earlier ones, whatever its error.
	Network bool
}

// TailWriter writes the buffers of one log directory. It has a goroutine while any of them has a chunk.
// Each write is a copy into the page cache, so that goroutine starts workers when several are due.
type TailWriter struct {
	TailOptions
	started time.Time
	wake    chan struct{}
	short   atomic.Bool // memory is short
	all     atomic.Bool // see WriteAll
	done    sync.WaitGroup

	// These belong to the goroutine, and are read by its workers.
	batch   []*Tail
	evicts  bool
	flushes *parallel.Loop
	visits  *parallel.Loop

	mu sync.Mutex
	// +checklocks:mu
	first *Tail // the queue, in the order of Tail.due
	// +checklocks:mu
	last *Tail
	// +checklocks:mu
	queued int
	// +checklocks:mu
	urgent []*Tail // those with flushBytes
	// +checklocks:mu
	running bool
	// +checklocks:mu
	stopped bool
}

// NewTailWriter returns a writer without buffers.
func NewTailWriter(o TailOptions) *TailWriter {
	w := &TailWriter{TailOptions: o, started: time.Now(), wake: make(chan struct{}, 1)}
	w.flushes = parallel.NewLoop(w.flush)
	w.visits = parallel.NewLoop(w.visit)
	return w
}

// NewBuffer returns an empty buffer for a file. Close it before the file.
func (w *TailWriter) NewBuffer(file io.WriterAt, owner TailOwner) *Tail {
	return &Tail{writer: w, file: file, owner: owner}
}

// Logs is about how many logs have a chunk.
func (w *TailWriter) Logs() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.queued
}

// WriteAll has every buffer written now. It does not wait for that.
func (w *TailWriter) WriteAll() {
	w.all.Store(true)
	notify(w.wake)
}

// Stop ends the goroutine for good. What is still buffered stays so until a Flush.
func (w *TailWriter) Stop() {
	w.mu.Lock()
	w.stopped = true
	w.mu.Unlock()
	notify(w.wake)
	w.done.Wait()
}

// takeMemory returns the size of a chunk that it has taken from the share, or 0.
//
// Above half of the share, chunks get no space to spare. Above three quarters, the oldest are written
// and freed until half is left.
func (w *TailWriter) takeMemory(neededBytes, wantedBytes int) int {
	limit, used := w.Memory.LimitBytes(), w.Memory.UsedBytes()
	if used+int64(wantedBytes) > limit/2 {
		wantedBytes = neededBytes
	}
	sizeBytes := bufpool.Capacity(wantedBytes)
	used += int64(sizeBytes)
	if used > limit/4*3 && !w.short.Swap(true) {
		notify(w.wake)
	}
	if !w.Memory.TryTake(int64(sizeBytes)) {
		w.Memory.CountWait() // for the volume, to which the append now has to write
		return 0
	}
	return sizeBytes
}

func (w *TailWriter) enqueue(b *Tail) {
	w.mu.Lock()
	defer w.mu.Unlock()
	b.due = time.Since(w.started) + MaxTailAge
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
		notify(w.wake)
	}
}

// enqueueUrgent is called for a buffer that is queued, so the goroutine runs.
func (w *TailWriter) enqueueUrgent(b *Tail) {
	w.mu.Lock()
	w.urgent = append(w.urgent, b)
	w.mu.Unlock()
	notify(w.wake)
}

// dequeue returns the first buffer, if it is due or early is set.
func (w *TailWriter) dequeue(early bool) *Tail {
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

func (w *TailWriter) run() {
	timer := time.NewTimer(MaxTailAge)
	defer timer.Stop()
	nextStep := time.Since(w.started) + MaxTailAge/steps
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
		w.writeUrgent()
		early := 0
		if now := time.Since(w.started); now >= nextStep {
			nextStep = now + MaxTailAge/steps
			early = w.Logs() / steps
		}
		if w.all.Swap(false) {
			early = w.Logs()
		}
		w.writeQueued(early)
	}
}

// pause returns how long the goroutine may sleep, or that it ends.
func (w *TailWriter) pause(nextStep time.Duration) (d time.Duration, goOn bool) {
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

// writeUrgent writes the buffers that have flushBytes.
func (w *TailWriter) writeUrgent() {
	w.mu.Lock()
	w.batch, w.urgent = w.urgent, w.batch
	w.mu.Unlock()
	w.flushes.Run(len(w.batch), w.workers(len(w.batch)))
	w.endBatch()
}

func (w *TailWriter) flush(i int) {
	b := w.batch[i]
	b.flushForWriter()
	b.urgent.Store(false)
}

// writeQueued visits the first buffers: early ones in any case, and then those that are due or
// whose memory is needed. It passes through the queue at most once.
func (w *TailWriter) writeQueued(early int) {
	short := w.short.Swap(false)
	for left := w.Logs(); left > 0; {
		w.evicts = short && w.Memory.UsedBytes() > w.Memory.LimitBytes()/2
		w.takeBatch(left, early)
		count := len(w.batch)
		if count == 0 {
			return
		}
		w.visits.Run(count, w.workers(count/visitsPerWorker))
		w.endBatch()
		left, early = left-count, early-count
	}
}

// takeBatch dequeues at most so many buffers. An eviction takes no more than bring the memory back
// to half of the share.
func (w *TailWriter) takeBatch(limit, early int) {
	excessBytes := w.Memory.UsedBytes() - w.Memory.LimitBytes()/2
	for len(w.batch) < limit && (!w.evicts || excessBytes > 0) {
		b := w.dequeue(w.evicts || len(w.batch) < early)
		if b == nil {
			return
		}
		w.batch = append(w.batch, b)
		if w.evicts {
			excessBytes -= b.chunkBytes()
		}
	}
}

func (w *TailWriter) visit(i int) { w.batch[i].visit(w.evicts) }

// workers is how many goroutines write at a time, if there is work for so many.
func (w *TailWriter) workers(wanted int) int {
	if w.Network {
		return networkWrites
	}
	return min(wanted, runtime.GOMAXPROCS(0))
}

func (w *TailWriter) endBatch() {
	clear(w.batch)
	w.batch = w.batch[:0]
}
