package tiering

import (
	"container/list"
	"fmt"
	"time"

	"kaas/internal/contain"
	"kaas/logstore/remotelog"
)

// discardOnPanic must be deferred. It empties the cache, whose lists may be damaged. Reads then fail
// for a moment, so that their retries do not spin.
// +checklocks:c.mu
func (c *Cache) discardOnPanic(failure *error) {
	cause := recover()
	if cause == nil {
		return
	}
	err := contain.Archiver.Recovered(c.options.Logger, cause)
	c.panicked = fmt.Errorf("%w: %w", remotelog.ErrUnreadable, err)
	c.resumeAt = time.Now().Add(c.timing.sweep)
	*failure = c.panicked
	for _, e := range c.entries {
		if e.file != nil {
			e.file.Release()
		}
		e.done.wake()
	}
	clear(c.entries)
	clear(c.byEnd)
	c.lists = [states]list.List{}
	c.readers.Init()
	c.usage = usage{}
	c.held.Release()
	c.overflow.wake()
}

// has is false for an entry that was dropped or discarded while somebody worked on it.
// +checklocks:c.mu
func (c *Cache) has(e *entry) bool { return c.entries[e.key] == e }
