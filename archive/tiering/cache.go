package tiering

import (
	"container/list"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/objstore"
	"kaas/internal/parallel"
	"kaas/logstore/remotelog"
	"kaas/obs"
)

// Reads of remote segments. docs/dev/tiering.md explains how they work together.
const (
	// cacheCPUShare: one in this many CPUs writes and indexes blocks. More downloads would only
	// lengthen the run queues in which event loops wait.
	cacheCPUShare = 4
	// cacheReloads is how many blocks are read back into the page cache at once.
	cacheReloads = 2
	// cacheResident is how long a block that was just written or read back counts as being in the page
	// cache. Without it, a reader could make no progress under memory pressure.
	cacheResident = time.Second
	// cacheFinished is how long a block stays reserved after a read to its end. A fetch may drop what
	// it has read and repeat the read at once.
	cacheFinished = 200 * time.Millisecond
	// cacheIdle is how long a block stays reserved without a read while others wait for room. It is
	// several times a consumer's default fetch.max.wait.ms.
	cacheIdle = 2 * time.Second
	// cacheTurn is how long a slow reader may keep a block while others wait for room.
	cacheTurn = 15 * time.Second
	// cacheAbandoned is how long a block stays reserved without a read while nobody waits.
	cacheAbandoned = 30 * time.Second
	// cacheUnused is when an unused block, table or failure is dropped, to give disk and memory back.
	cacheUnused = 10 * time.Minute
	// cacheSweep is how often the readers of queued downloads are woken to ask again. A download that
	// nobody has asked for during cacheUnwanted leaves the queue.
	cacheSweep    = time.Second
	cacheUnwanted = 5 * time.Second
	// cacheTick is how often reservations are looked at while the cache is in use.
	cacheTick = 50 * time.Millisecond
	// cacheLogInterval spaces the lines about a failure that all downloads share.
	cacheLogInterval = time.Minute
)

// CacheOptions configure a Cache.
type CacheOptions struct {
	Store objstore.Store
	Dir   string
	// SizeBytes bounds the files. Only a single block that is larger than this exceeds it.
	SizeBytes int64
	// KeepFreeBytes of Dir's file system are left to others, as long as one block fits.
	KeepFreeBytes int64
	MaxFiles      int
	Logger        *slog.Logger
	// Memory is the archiver's share, or nil.
	Memory *budget.Share
}

// Cache implements remotelog.Reader.
type Cache struct {
	options CacheOptions
	timing  timing
	bounds  bounds
	dir     directory

	ctx      context.Context
	cancel   context.CancelFunc
	work     sync.WaitGroup
	kicked   chan struct{}
	cpu      semaphore
	reloads  semaphore
	confirms semaphore
	// kept has the damaged part of the object that the log has named, by remotelog.Log.
	kept sync.Map

	mu sync.Mutex
	// +checklocks:mu
	entries map[key]*entry
	// byEnd finds the block before another one, also in the previous segment.
	// +checklocks:mu
	byEnd map[position]*entry
	// lists has the entries in each state, the oldest or least recently used first.
	// +checklocks:mu
	lists [states]list.List
	// readers are the blocks whose readers have less prefetched than they should.
	// +checklocks:mu
	readers list.List
	// overflow is what readers wait for while the queues are full.
	// +checklocks:mu
	overflow signal
	// +checklocks:mu
	usage usage
	// +checklocks:mu
	held budget.Holding
	// panicked is the error of all reads until resumeAt.
	// +checklocks:mu
	panicked error
	// +checklocks:mu
	resumeAt time.Time

	// outages and faults limit the lines about failures that pass and that last.
	outages, faults obs.Limited

	misses, requests, failures, downloadedBytes, readBytes atomic.Int64
}

// usage counts what the limits apply to. A block counts from the start of its download.
type usage struct {
	unindexedBytes                      int64
	bytes, storedBytes, prefetchedBytes int64
	files, prefetchedFiles              int
	tableBytes                          int64
}

// timing has the durations that tests replace.
type timing struct {
	finished, idle, turn, abandoned, unused, sweep, unwanted, tick, resident time.Duration
}

// key names the block table of a segment object, or one of its blocks.
type key struct {
	locator string
	block   int
}

const tableOnly = -1

type position struct {
	log    remotelog.Log
	offset int64
}

type state uint8

const (
	queuedTable state = iota
	queuedBlock       // it waits for room or a worker
	downloading
	prefetching
	failed
	tableReady
	reserved // a block that a reader is using, or is about to
	spare    // a block that may be evicted
	states
)

// entry is a table or a block, from the first request until its eviction. Cache.mu guards the fields
// below spec.
type entry struct {
	key
	log       remotelog.Log
	base, end int64 // its offsets
	spec      bucket.Block

	state   state
	element *list.Element
	used    time.Time
	done    signal
	// prefetched: no reader has asked for it yet. consumed: a fetch has, and not only a lookup by time.
	prefetched, consumed bool

	failures int
	retryAt  time.Time
	err      error // of the last download, if readers are told of it
	logged   bool

	table *bucket.Table

	file           *blockFile
	stored, loaded time.Time // when it was downloaded, and last known to be in the page cache
	reloading      bool
	unindexed      bool // see dropIndexes
	readAhead
}

// pending implements remotelog.Pending.
type pending chan struct{}

func (pending) Error() string           { return "the records are being downloaded from the bucket" }
func (p pending) Done() <-chan struct{} { return p }

// signal hands out one pending until it is woken.
type signal struct{ waiting pending }

func (s *signal) wait() error {
	if s.waiting == nil {
		s.waiting = make(pending)
	}
	return s.waiting
}

func (s *signal) wake() {
	if s.waiting != nil {
		close(s.waiting)
		s.waiting = nil
	}
}

var errClosed = fmt.Errorf("%w: the broker is stopping", remotelog.ErrUnreadable)

// NewCache starts a cache. It sends no request before the first read.
func NewCache(o CacheOptions) *Cache { return newCache(o).start() }

func newCache(o CacheOptions) *Cache {
	memory := budget.NewAllowance(o.Memory, budget.TieredReads)
	c := &Cache{
		bounds: boundsOf(memory), held: memory.Hold(),
		options: o, dir: localDirectory(o.Dir), kicked: make(chan struct{}, 1),
		cpu:      make(semaphore, max(runtime.GOMAXPROCS(0)/cacheCPUShare, 1)),
		confirms: make(semaphore, tierConfirmPartitions),
		reloads:  make(semaphore, cacheReloads),
		outages:  obs.Limited{Every: cacheLogInterval}, faults: obs.Limited{Every: cacheLogInterval},
		entries: map[key]*entry{}, byEnd: map[position]*entry{},
		timing: timing{
			finished: cacheFinished, idle: cacheIdle, turn: cacheTurn, abandoned: cacheAbandoned,
			unused: cacheUnused, sweep: cacheSweep, unwanted: cacheUnwanted, tick: cacheTick,
			resident: cacheResident,
		},
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

func (c *Cache) start() *Cache {
	c.work.Go(c.run)
	return c
}

// Close ends the downloads and wakes their readers. A file that is pinned is closed by its last Release.
func (c *Cache) Close() {
	c.mu.Lock()
	c.cancel() // under the lock, so that no reload starts during the Wait
	c.mu.Unlock()
	c.work.Wait()
	var p pass
	c.mu.Lock()
	for _, e := range c.entries {
		c.drop(e, &p)
	}
	c.overflow.wake()
	c.held.Release()
	c.mu.Unlock()
	p.closeEvicted()
}

// Stats are the figures of a cache's metrics.
type Stats struct {
	SizeBytes, Blocks, Waiting int64

	Misses, Requests, Failures, DownloadedBytes, ReadBytes int64
}

// Stats does not block.
func (c *Cache) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Stats{
		SizeBytes: c.usage.bytes, Blocks: int64(c.usage.files), Waiting: int64(c.queued()),
		Misses: c.misses.Load(), Requests: c.requests.Load(), Failures: c.failures.Load(),
		DownloadedBytes: c.downloadedBytes.Load(), ReadBytes: c.readBytes.Load(),
	}
}

// Read implements remotelog.Reader.
func (c *Cache) Read(log remotelog.Log, segments []remotelog.Segment, offset, limit int64, maxBytes int, minOneBatch bool) (remotelog.Range, error) {
	now := time.Now()
	table, err := c.table(log, &segments[0], now)
	if err != nil {
		return remotelog.Range{}, err
	}
	for i := table.Find(offset); i < len(table.Blocks) && table.Blocks[i].FirstOffset < limit; i++ {
		b, err := c.pin(log, &segments[0], table, i, segments, now)
		if err != nil {
			return remotelog.Range{}, err
		}
		if maxBytes <= 0 && !minOneBatch {
			b.file.Release()
			return remotelog.Range{More: true}, nil
		}
		r, err := c.readBlock(log, func() (remotelog.Range, error) {
			return b.file.read(offset, limit, maxBytes, minOneBatch, b.resident)
		})
		if r, err = c.unpin(b, r, err, segments); err != nil || r.Len > 0 || r.More {
			return r, err
		}
	}
	return remotelog.Range{}, nil
}

// ReadSince implements remotelog.Reader.
func (c *Cache) ReadSince(log remotelog.Log, s *remotelog.Segment, timestampMs, from int64) (remotelog.Range, error) {
	now := time.Now()
	table, err := c.table(log, s, now)
	if err != nil {
		return remotelog.Range{}, err
	}
	for i := table.Find(from); i < len(table.Blocks); i++ {
		if table.Blocks[i].MaxTimestampMs < timestampMs {
			continue
		}
		b, err := c.pin(log, s, table, i, nil, now)
		if err != nil {
			return remotelog.Range{}, err
		}
		r, err := c.readBlock(log, func() (remotelog.Range, error) {
			return b.file.readSince(timestampMs, from, b.resident)
		})
		if r, err = c.unpin(b, r, err, nil); err != nil || r.Len > 0 {
			return r, err
		}
	}
	return remotelog.Range{}, nil
}

// readBlock fails one read after a panic. A block never changes, so nothing has to be discarded.
func (c *Cache) readBlock(log remotelog.Log, read func() (remotelog.Range, error)) (_ remotelog.Range, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = contain.Archiver.Recovered(c.options.Logger, cause, "topic", log.Topic, "partition", log.Partition)
			err = fmt.Errorf("%w: %w", remotelog.ErrUnreadable, err)
		}
	}()
	contain.Point("tiering.read", log.Topic)
	return read()
}

func (c *Cache) table(log remotelog.Log, s *remotelog.Segment, now time.Time) (*bucket.Table, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key{s.Locator, tableOnly}]
	if e == nil {
		if err := c.admitsMore(queuedTable); err != nil {
			return nil, err
		}
		e = c.addTable(log, s)
		c.kick()
	}
	err := c.demand(e, now)
	return e.table, err
}

// pinned is a block that one read holds.
type pinned struct {
	entry    *entry
	file     *blockFile
	resident bool // it need not be asked whether it is in the page cache
}

// pin returns block i of a segment. segments are those of a Read, and nil for a lookup by time.
func (c *Cache) pin(log remotelog.Log, s *remotelog.Segment, table *bucket.Table, i int, segments []remotelog.Segment, now time.Time) (pinned, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key{s.Locator, i}]
	if e == nil {
		if err := c.admitsMore(queuedBlock); err != nil {
			return pinned{}, err
		}
		e = c.addBlock(log, s, table, i)
		c.misses.Add(1)
		c.kick()
	}
	err := c.demand(e, now)
	if segments != nil {
		e.consumed = true
		c.enter(e, segments, now)
	}
	if err != nil {
		return pinned{}, err
	}
	if e.unindexed {
		return pinned{}, c.reload(e)
	}
	if e.reloading {
		return pinned{}, e.done.wait()
	}
	e.file.references.Add(1)
	return pinned{e, e.file, now.Sub(e.loaded) < c.timing.resident}, nil
}

// unpin takes note of a read's result, and passes the pin on to a range that has bytes.
func (c *Cache) unpin(b pinned, r remotelog.Range, err error, segments []remotelog.Segment) (remotelog.Range, error) {
	err = c.noteRead(b.entry, &r, err, segments)
	if err != nil || r.Len == 0 {
		b.file.Release()
		return remotelog.Range{More: r.More}, err
	}
	c.readBytes.Add(int64(r.Len))
	r.Pin = b.file
	return r, nil
}

func (c *Cache) noteRead(e *entry, r *remotelog.Range, err error, segments []remotelog.Segment) (result error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer c.discardOnPanic(&result)
	contain.Point("tiering.unpin", c.options.Dir)
	switch {
	case errors.Is(err, contain.ErrPanic):
	case !c.has(e):
		if err != nil { // the cache is closed, or a reload has failed; the next read finds out which
			woken := make(pending)
			close(woken)
			err = woken
		}
	case err != nil:
		err = c.reload(e)
	case segments != nil:
		c.advance(e, r, segments)
	case !e.consumed:
		e.finished = true
	}
	return err
}

// demand notes that a reader wants e now. It returns nil if e is ready.
// +checklocks:c.mu
func (c *Cache) demand(e *entry, now time.Time) error {
	e.used = now
	c.setPrefetched(e, false)
	switch e.state {
	case tableReady:
		c.move(e, tableReady)
		return nil
	case reserved, spare:
		c.move(e, reserved)
		return nil
	case failed:
		if !now.Before(e.retryAt) {
			c.move(e, e.queue())
			c.kick()
		} else if e.err != nil {
			return e.err
		}
	}
	return e.done.wait()
}

func (e *entry) queue() state {
	if e.block == tableOnly {
		return queuedTable
	}
	return queuedBlock
}

// +checklocks:c.mu
func (c *Cache) queued() int { return c.lists[queuedTable].Len() + c.lists[queuedBlock].Len() }

// admitsMore bounds each queue by itself, because tables may wait for the readers of blocks.
// +checklocks:c.mu
func (c *Cache) admitsMore(queue state) error {
	if c.ctx.Err() != nil {
		return errClosed
	}
	if time.Now().Before(c.resumeAt) {
		return c.panicked
	}
	if c.lists[queue].Len() >= c.bounds.waiting {
		return c.overflow.wait()
	}
	return nil
}

// +checklocks:c.mu
func (c *Cache) addTable(log remotelog.Log, s *remotelog.Segment) *entry {
	return c.add(&entry{key: key{s.Locator, tableOnly}, log: log, base: s.BaseOffset, end: s.EndOffset})
}

// +checklocks:c.mu
func (c *Cache) addBlock(log remotelog.Log, s *remotelog.Segment, table *bucket.Table, i int) *entry {
	e := &entry{key: key{s.Locator, i}, log: log, base: table.Blocks[i].FirstOffset, end: table.End, spec: table.Blocks[i]}
	if i+1 < len(table.Blocks) {
		e.end = table.Blocks[i+1].FirstOffset
	}
	c.byEnd[position{log, e.end}] = e
	return c.add(e)
}

// +checklocks:c.mu
func (c *Cache) add(e *entry) *entry {
	c.entries[e.key] = e
	e.state = e.queue()
	e.element = c.lists[e.state].PushBack(e)
	return e
}

// move puts e at the end of a state's list.
// +checklocks:c.mu
func (c *Cache) move(e *entry, to state) {
	if e.state == to {
		c.lists[to].MoveToBack(e.element)
		return
	}
	c.lists[e.state].Remove(e.element)
	e.state, e.element = to, c.lists[to].PushBack(e)
}

// drop forgets an entry that is not being downloaded. The pass closes its file.
// +checklocks:c.mu
func (c *Cache) drop(e *entry, p *pass) {
	c.setPrefetched(e, false)
	c.leave(e)
	c.lists[e.state].Remove(e.element)
	delete(c.entries, e.key)
	if end := (position{e.log, e.end}); c.byEnd[end] == e {
		delete(c.byEnd, end)
	}
	if e.table != nil {
		c.usage.tableBytes -= tableHeapBytes(e.table)
	}
	if e.file != nil {
		c.countAsIndexed(e)
		c.usage.bytes -= e.spec.SizeBytes
		c.usage.storedBytes -= e.spec.SizeBytes
		c.usage.files--
		p.evicted = append(p.evicted, e.file)
	}
	e.done.wake()
}

// kick makes the scheduler run a pass.
func (c *Cache) kick() {
	parallel.Signal(c.kicked)
}

type semaphore chan struct{}

func (s semaphore) do(f func() error) error {
	s <- struct{}{}
	defer func() { <-s }()
	return f()
}

// lasts reports whether a download would fail again until somebody acts. Readers are told of such an
// error, and wait through any other.
func lasts(err error) bool {
	return isObjectFault(err) || errors.Is(err, objstore.ErrSetup) || errors.Is(err, errDirectory) ||
		errors.Is(err, contain.ErrPanic)
}

func isObjectFault(err error) bool {
	return errors.Is(err, bucket.ErrDamaged)
}
