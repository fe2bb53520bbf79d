package logstore

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/partition"
)

// While writes to one of two volumes hang, nothing that an event loop or a shared worker calls waits for them.
func TestFrozenVolumeHoldsOnlyItsWriters(t *testing.T) {
	t.Parallel()
	var frozen atomic.Bool
	var skipped atomic.Int64
	thawed, began := make(chan struct{}), time.Now()
	h := journaled(t, func(op vfs.Op) error {
		if frozen.Load() && op.Kind != vfs.OpOpen && strings.HasPrefix(op.Name, "/data/") {
			<-thawed
		}
		return nil
	}, func(o *Options) {
		o.Dirs = append(o.Dirs, "/healthy")
		o.Uptime = func() time.Duration { return time.Since(began) + time.Duration(skipped.Load()) }
	})
	thaw := sync.OnceFunc(func() { close(thawed) })
	defer thaw()
	h.s.segments.AddDevice(1)
	h.s.segments.AddDevice(2)
	p, healthy := h.partition("a"), h.partition("b", func(c *Config) { c.SegmentBytes = 100 })
	if p.Dir().Path != "/data" || healthy.Dir().Path != "/healthy" {
		t.Fatalf("the partitions are in %s and %s", p.Dir().Path, healthy.Dir().Path)
	}
	put(t, p, records("before"))
	frozen.Store(true)
	var writers sync.WaitGroup
	for range partition.MaxBlockingAppends {
		writers.Go(func() {
			if _, err := tryAppend(p, records("during"), AppendOptions{}); err != nil {
				t.Error(err)
			}
		})
	}
	testutil.Eventually(t, func() error {
		if n := p.Dir().BlockingAppends(); n < partition.MaxBlockingAppends {
			return fmt.Errorf("%d appends have begun", n)
		}
		if partition.ForTests(&p.Log).Append.TryLock() {
			partition.ForTests(&p.Log).Append.Unlock() // +checklocksforce: checklocks does not know TryLock
			return errors.New("no append holds the lock")
		}
		return nil
	})
	skipped.Store(int64(partition.OtherVolumesPatience))

	if _, err := tryAppend(p, records("refused"), AppendOptions{}); !errors.Is(err, ErrStalled) {
		t.Errorf("one append too many: %v", err)
	}
	if _, err := p.Producers().TryList(); !errors.Is(err, ErrStalled) {
		t.Errorf("TryProducers: %v", err)
	}
	if _, _, err := p.Reader().OffsetForTimestamp(t.Context(), 0, ReadUncommitted); !errors.Is(err, ErrStalled) {
		t.Errorf("lookup by time: %v", err)
	}
	if epoch, end := p.Epochs().EndOffset(0); epoch != 0 || end != 1 {
		t.Errorf("epoch %d ends at %d", epoch, end)
	}
	committed := make(chan error, 1)
	p.WhenCommitted(&Waiter{Offset: 1 + partition.MaxBlockingAppends, Done: func(_ *Waiter, err error) { committed <- err }})
	mustHave(t, p, "before")
	for range 3 {
		r, err := tryAppend(healthy, records("beside"), AppendOptions{})
		if err != nil {
			t.Fatal(err)
		}
		await(t, healthy, r.LastOffset+1)
	}
	h.s.closeIdle()

	thaw()
	writers.Wait()
	if err := <-committed; err != nil || p.HighWatermark() != 1+partition.MaxBlockingAppends {
		t.Errorf("after the thaw the high watermark is %d, %v", p.HighWatermark(), err)
	}
}
