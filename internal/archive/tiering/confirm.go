package tiering

import (
	"context"
	"slices"
	"time"

	"kaas/internal/archive/bucket"
	"kaas/internal/base/contain"
	"kaas/internal/base/parallel"
	"kaas/internal/base/remotelog"
)

const (
	// tierConfirmPartitions look for the objects of their due segments at once, each with up to
	// tierConfirmRequests. After tierConfirmTime a partition evicts what it has seen, while that is
	// fresh, and lets the others have a turn.
	tierConfirmPartitions = 4
	tierConfirmRequests   = 16
	tierConfirmTime       = 30 * time.Second
)

// Confirm implements remotelog.Reader. It reads each object's block table, which lies behind the log's bytes.
// A closed cache does not call done.
func (c *Cache) Confirm(log remotelog.Log, segments []remotelog.Segment, done func(seen []remotelog.Segment)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ctx.Err() != nil {
		return
	}
	c.work.Go(func() {
		select {
		case c.confirms <- struct{}{}:
			defer func() { <-c.confirms }()
		case <-c.ctx.Done():
			return
		}
		n, err := c.lookFor(segments)
		if n > 0 {
			c.kept.Delete(log)
		}
		if isObjectFault(err) {
			if before, _ := c.kept.Swap(log, segments[n].Locator); before != segments[n].Locator {
				c.options.Logger.Error("a segment's object is missing or damaged, so it and the later segments stay on the volume; upload it again with kaas backup --full "+c.options.Store.String(),
					"topic", log.Topic, "partition", log.Partition, "baseOffset", segments[n].BaseOffset, "error", err)
			}
		} else if n == 0 && c.ctx.Err() == nil {
			c.outages.Warn(c.options.Logger, "cannot read a segment's object, so the segment stays on the volume until the next check",
				"topic", log.Topic, "partition", log.Partition, "error", err)
		}
		done(segments[:n])
	})
}

// lookFor returns how many of the first segments have their object, and the error of the next one. It asks for
// the first alone, so that a lasting fault costs one request at each check.
func (c *Cache) lookFor(segments []remotelog.Segment) (n int, _ error) {
	ctx, cancel := context.WithTimeout(c.ctx, tierConfirmTime)
	defer cancel()
	for width := 1; n < len(segments); width = min(tierConfirmRequests, c.bounds.prefetches) {
		errs := parallel.Map(min(width, len(segments)-n), width, func(i int) error {
			locator, err := bucket.ParseLocator([]byte(segments[n+i].Locator))
			if err != nil {
				return err
			}
			return contain.Archiver.Run(c.options.Logger, func() error {
				_, err := bucket.ReadTable(ctx, c.options.Store, locator)
				return err
			})
		})
		if i := slices.IndexFunc(errs, func(err error) bool { return err != nil }); i >= 0 {
			return n + i, errs[i]
		}
		n += len(errs)
	}
	return n, nil
}
