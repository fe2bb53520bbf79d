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
	c.unlist(e)
}

// +checklocks:c.mu
func (c *parsedCache) unuse(e *entry) {
	e.users--
	if e.users > 0 {
		return
	}
	e.list, e.unused = &c.spare, time.Now()
	if e.stored && e.wholeBytes() <= c.limitBytes {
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
	if e.list == &c.recent {
		c.recentBytes -= e.wholeBytes()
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

// count takes up to limitBytes as state, because that much can stay. The rest is work.
//
// +checklocks:c.mu
func (c *parsedCache) count(growth int64) {
	lasting := min(c.bytes+growth, c.limitBytes) - min(c.bytes, c.limitBytes)
	c.bytes += growth
	if growth > 0 {
		c.share.Take(lasting)
		c.share.TakeWork(growth - lasting)
	} else {
		c.share.Release(-lasting)
		c.share.ReleaseWork(lasting - growth)
	}
}
