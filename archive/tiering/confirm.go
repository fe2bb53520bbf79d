package tiering

import (
	"context"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/contain"
	"kaas/internal/parallel"
	"kaas/logstore/remotelog"
)

const (
	// tierConfirmPartitions look for the objects of their due segments at once, each with up to
	// tierConfirmRequests. After tierConfirmTime a partition evicts what it has seen, while that is
	// fresh, and lets the others have a turn.
	tierConfirmPartitions = 4
	tierConfirmRequests   = 16
	tierConfirmTime       = 30 * time.Second
	// tierConfirmBytes ends a step of a turn, so that large segments are evicted one by one.
	tierConfirmBytes = 256 << 20
	// tierConfirmBlockTime lets a block arrive over a slow link that all requests share.
	tierConfirmBlockTime = 10 * time.Minute
)

// part is what one request verifies of a segment's object.
type part struct {
	locator string
	// block is zero for the block table.
	block bucket.Block
}

// Confirm implements remotelog.Reader. It reads each object back and verifies its checksums, since
// the object is about to become the only copy. A closed cache does not call done.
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
		kept, _ := c.kept.Load(log)
		before, _ := kept.(part)
		n, found, err := c.lookFor(segments, before)
		if n > 0 {
			c.kept.Delete(log)
		}
		if isObjectFault(err) {
			c.kept.Store(log, found)
			if before.locator != found.locator {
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

// lookFor returns how many of the first segments have an intact object, and the fault of the next one.
// It begins with the fault of the last time, and with the first segment alone. So a lasting fault costs
// one request at each check.
func (c *Cache) lookFor(segments []remotelog.Segment, before part) (n int, _ part, _ error) {
	if len(segments) > 0 && before.locator == segments[0].Locator && before.block.SizeBytes > 0 {
		if err := c.verifyBlock(before); err != nil {
			return 0, before, err
		}
	}
	began, width := time.Now(), min(tierConfirmRequests, c.bounds.prefetches)
	// The segment before a gap is evicted only together with the next one.
	goesOn := func() bool {
		return time.Since(began) < tierConfirmTime || n > 0 && segments[n-1].EndOffset < segments[n].BaseOffset
	}
	for count := 1; n < len(segments) && goesOn(); count = width {
		end := n
		for sizeBytes := int64(0); end < min(n+count, len(segments)) && sizeBytes < tierConfirmBytes; end++ {
			sizeBytes += segments[end].SizeBytes
		}
		intact, found, err := c.verifyObjects(segments[n:end], width)
		if err != nil {
			return n + intact, found, err
		}
		n = end
	}
	return n, part{}, nil
}

// verifyObjects is one step of lookFor, with up to width requests at once.
func (c *Cache) verifyObjects(segments []remotelog.Segment, width int) (intact int, _ part, _ error) {
	tables := make([]*bucket.Table, len(segments))
	tableErrs := parallel.Map(len(segments), width, func(i int) error {
		return c.request(segments[i].Locator, tierConfirmTime, func(ctx context.Context, l bucket.Locator) (err error) {
			tables[i], err = bucket.ReadTable(ctx, c.options.Store, l)
			return err
		})
	})
	var blocks []part
	var owners []int
	for ; intact < len(segments) && tableErrs[intact] == nil; intact++ {
		for _, b := range tables[intact].Blocks {
			blocks, owners = append(blocks, part{segments[intact].Locator, b}), append(owners, intact)
		}
	}
	// Only the first fault counts. Without this, each block would wait for a bucket that hangs.
	var firstFailed atomic.Int64
	firstFailed.Store(int64(len(blocks)))
	blockErrs := parallel.Map(len(blocks), width, func(i int) error {
		if int64(i) > firstFailed.Load() {
			return nil
		}
		err := c.verifyBlock(blocks[i])
		if err != nil {
			firstFailed.Store(int64(i))
		}
		return err
	})
	if i := slices.IndexFunc(blockErrs, func(err error) bool { return err != nil }); i >= 0 {
		return owners[i], blocks[i], blockErrs[i]
	}
	if intact < len(segments) {
		return intact, part{locator: segments[intact].Locator}, tableErrs[intact]
	}
	return intact, part{}, nil
}

func (c *Cache) verifyBlock(p part) error {
	return c.request(p.locator, tierConfirmBlockTime, func(ctx context.Context, l bucket.Locator) error {
		return bucket.ReadBlock(ctx, c.options.Store, l, p.block, io.Discard)
	})
}

func (c *Cache) request(locator string, timeout time.Duration, read func(context.Context, bucket.Locator) error) error {
	l, err := bucket.ParseLocator([]byte(locator))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(c.ctx, timeout)
	defer cancel()
	return contain.Archiver.Run(c.options.Logger, func() error { return read(ctx, l) })
}
