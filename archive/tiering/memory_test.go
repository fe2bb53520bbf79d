package tiering

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"kaas/archive/bucket"
	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/remotelog"
)

func TestManyReadersTakeTurnsWithLittleMemory(t *testing.T) {
	f := newFixture(t)
	share := budget.NewShare("", 100_000) // for 14 tables
	memory := budget.NewAllowance(share, budget.TieredReads)
	c := f.cache(1<<30, func(c *Cache) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.bounds, c.held, c.options.Memory = boundsOf(memory), memory.Hold(), share
		c.timing.idle, c.timing.finished, c.timing.sweep = 20*time.Millisecond, time.Millisecond, 10*time.Millisecond
	})
	f.hook(func(context.Context, string) error {
		if used := share.UsedBytes(); used > share.LimitBytes()+2*downloadHeapBytes {
			t.Errorf("%d bytes are in use", used)
		}
		return nil
	})
	var readers sync.WaitGroup
	for partition := range int32(60) {
		l := f.upload(partition, 3, 4, sized(100))
		readers.Go(func() {
			if err := l.consume(c, 0, l.end(), 1); err != nil {
				t.Error(err)
			}
		})
	}
	readers.Wait()
	c.Close()
	if u := share.Usage(); u.UsedBytes != 0 || u.Evictions == 0 {
		t.Errorf("afterwards: %+v", u)
	}
}

func TestBlocksOutliveTheirIndexes(t *testing.T) {
	f := newFixture(t)
	l := f.upload(0, 5, 40, sized(1000))
	c := f.cache(1<<30, func(c *Cache) {
		c.bounds.indexBytes, c.bounds.totalBytes = 0, 0
		c.timing.finished, c.timing.sweep = time.Millisecond, time.Millisecond
	})
	for range 3 {
		testutil.Must(t, l.consume(c, 0, l.end(), 5000))
		testutil.Await(t, "no block has an index", func() bool {
			c.mu.Lock()
			defer c.mu.Unlock()
			return c.usage.files == 5 && c.usage.indexedBytes() == 0
		})
	}
	if gets := f.gets.Load(); gets != 10 {
		t.Errorf("%d requests for 5 tables and 5 blocks", gets)
	}
}

func TestOneGiBKeepsAllDownloads(t *testing.T) {
	b := boundsOf(budget.NewAllowance(budget.New(1<<30).Archiver, budget.TieredReads))
	if b.downloads != cacheDownloads || b.prefetches != cachePrefetches {
		t.Errorf("%+v", b)
	}
}

func TestPanicFailsOneRead(t *testing.T) {
	f := newFixture(t)
	l, c := f.upload(0, 1, 3, sized(10)), f.cache(1<<20)
	l.Topic = t.Name()
	fails := func() {
		t.Helper()
		if _, err := l.read(c, 0, 1); !errors.Is(err, contain.ErrPanic) || !errors.Is(err, remotelog.ErrUnreadable) {
			t.Errorf("the read returns %v", err)
		}
	}
	f.hook(func(context.Context, string) error { panic(contain.Injected("download")) })
	fails()
	if n, _, err := c.lookFor(l.segments, part{}); n != 0 || !errors.Is(err, contain.ErrPanic) {
		t.Errorf("%d segments may be evicted: %v", n, err)
	}
	f.onGet.Store(nil)
	testutil.Eventually(t, func() error { return l.consume(c, 0, l.end(), 1) })
	stop := contain.Inject("tiering.read", l.Topic)
	fails()
	stop()
	testutil.Must(t, l.consume(c, 0, l.end(), 1))
}

func TestPanicOfThePollerStopsEviction(t *testing.T) {
	p := newPolled(t)
	p.want(tierPollIntervals, 1, 1)
	p.source = func(context.Context) (*bucket.Cut, error) { panic(contain.Injected("poll")) }
	p.want(tierPollIntervals, 1, 0)
	p.want(1, 2, 1)
}
