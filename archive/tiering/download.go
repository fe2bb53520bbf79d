package tiering

import (
	"fmt"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/clock"
	"kaas/internal/contain"
	"kaas/logstore/remotelog"
)

const (
	// cacheRetryFirst is the pause after a failed download. It doubles up to cacheRetryMax.
	cacheRetryFirst = 100 * time.Millisecond
	cacheRetryMax   = 10 * time.Second
)

// download fills an entry for which the scheduler has reserved room.
func (c *Cache) download(e *entry) {
	var table *bucket.Table
	var file *blockFile
	c.requests.Add(1)
	err := contain.Archiver.Run(c.options.Logger, func() error {
		locator, err := bucket.ParseLocator([]byte(e.locator))
		switch {
		case err != nil:
			err = fmt.Errorf("%w: its entry in kaas-remote names no object: %w", bucket.ErrDamaged, err)
		case e.block == tableOnly:
			table, err = c.downloadTable(e, locator)
		default:
			file, err = c.downloadBlock(e, locator)
		}
		return err
	}, "topic", e.log.Topic, "partition", e.log.Partition)
	defer c.kick()
	if err != nil {
		c.fail(e, err)
		return
	}
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.has(e) {
		if file != nil {
			file.Release()
		}
		return
	}
	e.table, e.file, e.err = table, file, nil
	e.used, e.stored, e.loaded = now, now, now
	if table != nil {
		c.usage.tableBytes += tableHeapBytes(table)
		c.move(e, tableReady)
	} else {
		c.usage.storedBytes += e.spec.SizeBytes
		c.move(e, reserved)
	}
	e.done.wake()
}

func (c *Cache) downloadTable(e *entry, l bucket.Locator) (*bucket.Table, error) {
	t, err := bucket.ReadTable(c.ctx, c.options.Store, l)
	if err != nil {
		return nil, err
	}
	if t.Base != e.base || t.End != e.end {
		return nil, fmt.Errorf("%w: %s/%s has the offsets %d to %d", bucket.ErrDamaged, c.options.Store, l.Object.Key(), t.Base, t.End-1)
	}
	return t, nil
}

func (c *Cache) downloadBlock(e *entry, l bucket.Locator) (complete *blockFile, err error) {
	f, err := newBlockFile(c.dir)
	if err != nil {
		return nil, c.directoryError(err)
	}
	defer func() {
		if complete == nil {
			f.Release()
		}
	}()
	if err := bucket.ReadBlock(c.ctx, c.options.Store, l, e.spec, blockWriter{c, f}); err != nil {
		return nil, err
	}
	if err := f.mapFile(e.spec.SizeBytes); err != nil {
		return nil, c.directoryError(err)
	}
	if err := c.cpu.do(func() error { return f.index(e.base, e.end) }); err != nil {
		return nil, fmt.Errorf("%w: block %d of %s/%s: %w", bucket.ErrDamaged, e.block, c.options.Store, l.Object.Key(), err)
	}
	return f, nil
}

type blockWriter struct {
	cache *Cache
	file  *blockFile
}

func (w blockWriter) Write(b []byte) (n int, err error) {
	err = w.cache.cpu.do(func() error {
		n, err = w.file.file.Write(b)
		return err
	})
	w.cache.downloadedBytes.Add(int64(n))
	if err != nil {
		err = w.cache.directoryError(err)
	}
	return n, err
}

func (c *Cache) directoryError(err error) error { return directoryError(c.options.Dir, err) }

// fail gives the room back. The next reader after a pause starts the download again.
func (c *Cache) fail(e *entry, cause error) {
	if c.ctx.Err() != nil {
		return // Close wakes the readers
	}
	c.failures.Add(1)
	err := fmt.Errorf("%w: offsets %d to %d: %w", remotelog.ErrUnreadable, e.base, e.end-1, cause)
	c.mu.Lock()
	wanted, first := !e.prefetched, !e.logged
	e.logged = e.logged || wanted && isObjectFault(cause)
	c.mu.Unlock()
	// Before the readers hear of it, and not under the lock.
	where := []any{"topic", e.log.Topic, "partition", e.log.Partition, "error", err}
	switch {
	case !wanted: // the reader that comes to it tries again
	case !lasts(cause):
		c.outages.Warn(c.options.Logger, "a download from the bucket failed; consumers of remote records wait, and it is tried again", where...)
	case !isObjectFault(cause):
		c.faults.Warn(c.options.Logger, "remote records cannot be read; their consumers get KAFKA_STORAGE_ERROR", where...)
	case first:
		c.options.Logger.Error("an object in the bucket is missing or damaged; consumers get KAFKA_STORAGE_ERROR at its offsets. "+
			"If object.storage.url, the endpoint or the account has changed, set it back. "+
			"Otherwise put the object back, or move the consumers on if it is lost for good", where...)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.has(e) {
		return
	}
	if e.block != tableOnly {
		c.usage.bytes -= e.spec.SizeBytes
		c.usage.files--
	}
	c.setPrefetched(e, false)
	c.leave(e)
	c.move(e, failed)
	if e.err = nil; !wanted {
		e.done.wake()
		return
	}
	backoff := clock.Backoff{First: cacheRetryFirst, Max: cacheRetryMax}
	pause := backoff.Delay(e.failures)
	e.failures, e.retryAt = e.failures+1, time.Now().Add(pause)
	if lasts(cause) {
		e.err = err
		e.done.wake()
		return
	}
	time.AfterFunc(pause, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		e.done.wake()
	})
}

// reload brings a block back into the page cache. It returns what the reader waits for.
// +checklocks:c.mu
func (c *Cache) reload(e *entry) error {
	if c.ctx.Err() != nil {
		return errClosed
	}
	if !e.reloading {
		e.reloading = true
		e.file.references.Add(1)
		file := e.file
		c.work.Go(func() { c.runReload(e, file) })
	}
	return e.done.wait()
}

func (c *Cache) runReload(e *entry, f *blockFile) {
	defer f.Release()
	err := c.reloads.do(func() error {
		return contain.Archiver.Run(c.options.Logger, func() error {
			if err := f.load(e.spec.CRC); err != nil || f.marks != nil {
				return err
			}
			return f.index(e.base, e.end)
		})
	})
	if err != nil {
		c.faults.Warn(c.options.Logger, "a cached block cannot be read back and is downloaded again", "directory", c.options.Dir, "error", err)
	}
	var p pass
	defer p.closeEvicted()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.has(e) {
		return
	}
	e.reloading, e.loaded = false, time.Now()
	c.countAsIndexed(e)
	if err != nil {
		c.drop(e, &p)
	}
	e.done.wake()
}
