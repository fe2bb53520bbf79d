package tiering

import (
	"container/list"
	"time"

	"kaas/internal/contain"
)

// One goroutine decides which downloads start and which blocks make room for them. Readers that wait
// are served in the order in which they first asked. A block stays reserved while its reader is using
// it, or each of many readers would evict another's block before that was read.

// pass is one run of the scheduler.
type pass struct {
	now time.Time
	// roomBytes is the cache's size, or less if its file system has less.
	roomBytes int64
	evicted   []*blockFile
	started   []*entry
}

func (p *pass) closeEvicted() {
	for _, f := range p.evicted {
		f.Release()
	}
}

func (c *Cache) run() {
	timer := time.NewTimer(0)
	timer.Stop()
	defer timer.Stop()
	var s schedule
	for {
		select {
		case <-c.ctx.Done():
			return
		case <-c.kicked:
		case <-timer.C:
		}
		p := pass{roomBytes: c.room(), now: time.Now()}
		c.mu.Lock()
		if c.plan(&s, &p) != nil {
			p.started = nil
		}
		inUse, empty := c.queued()+c.lists[reserved].Len() > 0, len(c.entries) == 0
		c.mu.Unlock()
		p.closeEvicted() // first, so that the files never exceed the size
		for _, e := range p.started {
			c.work.Go(func() { c.download(e) })
		}
		if inUse {
			timer.Reset(c.timing.tick)
		} else if !empty {
			timer.Reset(c.timing.sweep)
		}
	}
}

// schedule says when the scheduler last looked at all entries of a kind.
type schedule struct{ swept, expired time.Time }

func (c *Cache) room() int64 {
	c.mu.Lock()
	storedBytes := c.usage.storedBytes
	c.mu.Unlock()
	usableBytes, err := c.dir.usableBytes()
	if err != nil {
		return c.options.SizeBytes // the next download fails, and says why
	}
	return min(c.options.SizeBytes, storedBytes+usableBytes-c.options.KeepFreeBytes)
}

// plan fails only with a panic, which has been logged.
// +checklocks:c.mu
func (c *Cache) plan(s *schedule, p *pass) (err error) {
	defer c.discardOnPanic(&err)
	if p.now.Sub(s.swept) >= c.timing.sweep {
		s.swept = p.now
		c.sweep(p)
	}
	short := !c.startQueued(p) || !c.makeRoom(p, 0, 0)
	if p.now.Sub(s.expired) >= c.timing.tick {
		s.expired = p.now
		c.dropIndexes()
		if c.expire(p.now, short); short {
			c.startQueued(p)
		}
	}
	if c.queued() == 0 {
		c.prefetch(p)
	}
	for c.lists[failed].Len() > c.bounds.waiting {
		c.drop(c.oldest(failed), p)
	}
	if c.queued() == 0 {
		c.overflow.wake()
	}
	contain.Point("tiering.plan", c.options.Dir)
	c.countMemory()
	return nil
}

// startQueued returns false if a block has to wait for room.
// +checklocks:c.mu
func (c *Cache) startQueued(p *pass) bool {
	for c.lists[queuedTable].Len() > 0 && c.running() < c.bounds.downloads && c.makeTableRoom(p) {
		c.begin(c.oldest(queuedTable), downloading, p)
	}
	for c.lists[queuedBlock].Len() > 0 && c.running() < c.bounds.downloads {
		e := c.oldest(queuedBlock)
		for !c.makeRoom(p, e.spec.SizeBytes, 1) {
			if !c.evictPrefetched(p) {
				return false
			}
		}
		c.begin(e, downloading, p)
	}
	return true
}

// +checklocks:c.mu
func (c *Cache) running() int { return c.lists[downloading].Len() + c.lists[prefetching].Len() }

// begin reserves the room for a download.
// +checklocks:c.mu
func (c *Cache) begin(e *entry, as state, p *pass) {
	c.move(e, as)
	if e.block != tableOnly {
		c.usage.bytes += e.spec.SizeBytes
		c.usage.files++
	}
	p.started = append(p.started, e)
}

// makeRoom evicts spare blocks until there is room for more bytes and files. An empty cache has room
// for a block of any size.
// +checklocks:c.mu
func (c *Cache) makeRoom(p *pass, bytes int64, files int) bool {
	for next := c.lists[spare].Front(); ; {
		if c.usage.files == 0 || c.hasHeapFor(bytes, files) && c.usage.bytes+bytes <= p.roomBytes && c.usage.files+files <= c.options.MaxFiles {
			return true
		}
		if next == nil {
			return false
		}
		e := next.Value.(*entry)
		if next = next.Next(); !e.file.isPinned() {
			c.drop(e, p)
		}
	}
}

// evictPrefetched gives up the block that was prefetched last.
// +checklocks:c.mu
func (c *Cache) evictPrefetched(p *pass) bool {
	for at := c.lists[reserved].Back(); at != nil && c.usage.prefetchedFiles > 0; at = at.Prev() {
		if e := at.Value.(*entry); e.prefetched {
			c.drop(e, p)
			return true
		}
	}
	return false
}

// expire ends the reservations whose readers have gone. While room is short it waits less for them, and
// also ends those that have had their turn.
// +checklocks:c.mu
func (c *Cache) expire(now time.Time, short bool) {
	for e, next := entryAt(c.lists[reserved].Front()); e != nil; e, next = entryAt(next) {
		idle := now.Sub(e.used)
		if e.finished && idle >= c.timing.finished || idle >= c.timing.abandoned ||
			short && (idle >= c.timing.idle || now.Sub(e.stored) >= c.timing.turn) {
			c.release(e)
		}
	}
}

// release makes a reserved block a spare one.
// +checklocks:c.mu
func (c *Cache) release(e *entry) {
	c.setPrefetched(e, false)
	c.leave(e)
	c.move(e, spare)
}

// sweep drops what nobody wants any more. A long poll asks only when it is woken, so the readers of
// queued downloads are woken to show that they are still there.
// +checklocks:c.mu
func (c *Cache) sweep(p *pass) {
	c.overflow.wake()
	for _, s := range [...]state{queuedTable, queuedBlock} {
		for e, next := entryAt(c.lists[s].Front()); e != nil; e, next = entryAt(next) {
			if idle := p.now.Sub(e.used); idle >= c.timing.unwanted {
				c.drop(e, p)
			} else if idle >= c.timing.sweep {
				e.done.wake()
			}
		}
	}
	for _, s := range [...]state{failed, tableReady, spare} {
		for e, next := entryAt(c.lists[s].Front()); e != nil; e, next = entryAt(next) {
			if p.now.Sub(e.used) < c.timing.unused {
				break
			}
			if e.file == nil || !e.file.isPinned() {
				c.drop(e, p)
			}
		}
	}
}

// +checklocks:c.mu
func (c *Cache) oldest(s state) *entry { return c.lists[s].Front().Value.(*entry) }

// entryAt returns the entry of a list's element, if any, and the next element. A loop that keeps that
// element may take the entry out of the list.
func entryAt(element *list.Element) (*entry, *list.Element) {
	if element == nil {
		return nil, nil
	}
	return element.Value.(*entry), element.Next()
}
