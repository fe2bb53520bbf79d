package registry

import (
	"container/list"
	"sync"
	"time"

	"kaas/internal/budget"
	"kaas/registry/format"
	"kaas/registry/state"
)

const (
	entryBytes = 256
	// spareTime is how long a busy registry keeps a spare entry.
	spareTime = 3 * time.Second
	// historyTime is how long an unused entry stays in the history, and maxHistoryBytes bounds the
	// history in a large share.
	historyTime     = time.Hour
	maxHistoryBytes = 512 << 20
)

// entry is a parsed schema, or the parsed references of schemas.
type entry struct {
	key state.Sum
	format.Schema
	keys    *state.Keys
	imports format.Imports
	// base has the imports that the schema points into. The entry uses it as long as it exists.
	base  *entry
	bytes int64
	// stored is false for the text of a request, and for references.
	stored bool

	// These belong to the cache's lock. An entry without users is in one of its lists.
	users  int
	list   *list.List
	place  *list.Element
	unused time.Time
	// isHistory sends the entry to the history when its last user releases it.
	isHistory bool
}

// wholeBytes is what stays in memory for the entry's sake.
func (e *entry) wholeBytes() int64 {
	if e.base == nil {
		return e.bytes
	}
	return e.bytes + e.base.bytes
}

// parsedCache has all that is parsed, and counts it once however many requests use it.
//
// Of what no request uses, it keeps the stored schemas that were used last, up to limitBytes. The
// rest is spare. That stays only while requests are in progress and the share has room.
//
// A transitive check reads all versions of a subject, always in the same order. If they exceed
// limitBytes, dropping the least recently used entry drops each one just before it is needed. So a
// check puts only its first versions among the recent entries, and the older ones into the history.
// The history borrows what the share has free, and shrinks when requests, the image or other shares
// need that memory. It drops the entry that was used last, so the next check still finds the others.
type parsedCache struct {
	share      *budget.Share
	limitBytes int64

	mu sync.Mutex
	// +checklocks:mu
	entries map[state.Sum]*entry
	// +checklocks:mu
	recent list.List
	// +checklocks:mu
	spare list.List
	// +checklocks:mu
	history list.List
	// +checklocks:mu
	historyBytes int64
	// +checklocks:mu
	bytes int64
	// +checklocks:mu
	recentBytes int64
	// +checklocks:mu
	requests int
}

func newParsedCache(share *budget.Share, limitBytes int64) *parsedCache {
	return &parsedCache{share: share, limitBytes: limitBytes, entries: map[state.Sum]*entry{}}
}

func (c *parsedCache) beginRequest() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests++
}

func (c *parsedCache) endRequest() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requests--
	c.trim()
}

// reclaim gives back what the cache may no longer keep, without a request.
func (c *parsedCache) reclaim() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.trim()
}

// compared notes that a check uses the entry, after it has compared earlierBytes of other entries.
// The quarter that the check leaves of the recent entries is for new versions and other requests.
func (c *parsedCache) compared(e *entry, earlierBytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e.isHistory = earlierBytes > 0 && earlierBytes+e.wholeBytes() > c.limitBytes/4*3
}

// get returns nil, or an entry that the caller releases.
func (c *parsedCache) get(key state.Sum) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	e := c.entries[key]
	if e != nil {
		c.use(e)
	}
	return e
}

// put is get that adds the entry, unless another request was faster. The caller uses its base.
func (c *parsedCache) put(e *entry) *entry {
	c.mu.Lock()
	defer c.mu.Unlock()
	if first := c.entries[e.key]; first != nil {
		c.use(first)
		return first
	}
	c.entries[e.key] = e
	c.count(e.bytes)
	c.use(e)
	if e.base != nil {
		c.use(e.base)
	}
	return e
}

func (c *parsedCache) release(e *entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unuse(e)
	c.trim()
}

// reserve counts the memory of a parser, for which spare entries may have to go.
func (c *parsedCache) reserve(bytes int64) (release func()) {
	c.share.TakeWork(bytes)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.trim()
	return func() { c.share.ReleaseWork(bytes) }
}

// +checklocks:c.mu
func (c *parsedCache) use(e *entry) {
	e.users++
	e.isHistory = false
	c.unlist(e)
}

// +checklocks:c.mu
func (c *parsedCache) unuse(e *entry) {
	e.users--
	if e.users > 0 {
		return
	}
	e.list, e.unused = &c.spare, time.Now()
	if e.isHistory {
		e.list = &c.history
		c.historyBytes += e.bytes
	} else if e.stored && e.wholeBytes() <= c.limitBytes {
		e.list = &c.recent
		c.recentBytes += e.wholeBytes()
	}
	e.place = e.list.PushBack(e)
}

// +checklocks:c.mu
func (c *parsedCache) unlist(e *entry) {
	if e.list == nil {
		return
	}
	switch e.list {
	case &c.recent:
		c.recentBytes -= e.wholeBytes()
	case &c.history:
		c.historyBytes -= e.bytes
	}
	e.list.Remove(e.place)
	e.list, e.place = nil, nil
}

// +checklocks:c.mu
func (c *parsedCache) trim() {
	for c.recentBytes > c.limitBytes {
		c.remove(c.recent.Front().Value.(*entry))
		c.share.CountEvictions(1)
	}
	c.trimSpare()
	for c.history.Len() > 0 && time.Since(c.history.Front().Value.(*entry).unused) > historyTime {
		c.remove(c.history.Front().Value.(*entry))
	}
	for c.history.Len() > 0 && !c.hasRoomForHistory() {
		c.remove(c.history.Back().Value.(*entry))
		c.share.CountEvictions(1)
		c.trimSpare() // the entry's references may be unused now
	}
}

// hasRoomForHistory leaves a quarter of the share free, for what arrives before the next trim.
//
// +checklocks:c.mu
func (c *parsedCache) hasRoomForHistory() bool {
	if c.bytes <= c.limitBytes {
		return true
	}
	return c.historyBytes <= maxHistoryBytes && c.share.UsedBytes() <= c.share.LimitBytes()/4*3
}

// +checklocks:c.mu
func (c *parsedCache) trimSpare() {
	for c.spare.Len() > 0 {
		oldest := c.spare.Front().Value.(*entry)
		if c.requests > 0 && time.Since(oldest.unused) < spareTime && c.share.FreeBytes() >= 0 {
			return
		}
		c.remove(oldest)
	}
}

// +checklocks:c.mu
func (c *parsedCache) remove(e *entry) {
	c.unlist(e)
	delete(c.entries, e.key)
	c.count(-e.bytes)
	if e.base != nil {
		c.unuse(e.base)
	}
}

// +checklocks:c.mu
func (c *parsedCache) count(growth int64) {
	c.bytes = countCached(c.share, c.bytes, growth, c.limitBytes)
}

// countCached returns the new size of a cache. It takes up to limitBytes from the share as state,
// because that much can stay. The rest is work.
func countCached(share *budget.Share, bytes, growth, limitBytes int64) int64 {
	lasting := min(bytes+growth, limitBytes) - min(bytes, limitBytes)
	if growth > 0 {
		share.Take(lasting)
		share.TakeWork(growth - lasting)
	} else {
		share.Release(-lasting)
		share.ReleaseWork(lasting - growth)
	}
	return bytes + growth
}
