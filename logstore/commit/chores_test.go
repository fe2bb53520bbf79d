package commit

import (
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/semaphore"
)

// busyPipeline has commits of so many logs all the time.
func busyPipeline(logs int) *Pipeline {
	held := map[*Member]Point{}
	for range logs {
		held[new(Member)] = Point{}
	}
	began := time.Now()
	clock := func() time.Duration { return time.Since(began) }
	v := &Pipeline{
		PipelineOptions: PipelineOptions{Clock: clock},
		meter:           meter{clock: clock},
		queue:           semaphore.NewWeighted(queueSlots),
		held:            [2]map[*Member]Point{held},
	}
	v.committedAt.Store(int64(time.Hour))
	return v
}

func TestChoresAreSpreadButEndInTime(t *testing.T) {
	const batches, took = 10, 10 * time.Millisecond
	for name, c := range map[string]struct {
		logs         int
		stopping     bool
		within, want time.Duration
	}{
		"many logs":   {1000, false, time.Minute, 700 * time.Millisecond},
		"two logs":    {2, false, time.Minute, 110 * time.Millisecond},
		"little time": {1000, false, 320 * time.Millisecond, 320 * time.Millisecond},
		"no time":     {1000, false, 0, 40 * time.Millisecond},
		"a stop":      {1000, true, time.Minute, 100 * time.Millisecond},
	} {
		synctest.Test(t, func(t *testing.T) {
			v := busyPipeline(c.logs)
			v.stopping.Store(c.stopping)
			calls := make([]int, batches*choreBatch)
			v.Chores(len(calls), c.within, func(i int) {
				calls[i]++
				time.Sleep(took)
			})
			if slices.Min(calls) != 1 || slices.Max(calls) != 1 || v.Clock() != c.want {
				t.Errorf("%s: took %v, want %v; calls: %v", name, v.Clock(), c.want, calls)
			}
		})
	}
}

func TestChoresSyncInStep(t *testing.T) {
	for last, want := range map[time.Duration]time.Duration{
		20 * time.Millisecond: 20 * time.Millisecond,
		time.Minute:           maxCohortWait,
	} {
		synctest.Test(t, func(t *testing.T) {
			v := busyPipeline(0)
			v.Chores(4, 0, func(i int) {
				if i == 0 { // it ends late, without a sync
					time.Sleep(last)
					return
				}
				v.cohort.wait()
				if v.Clock() != want {
					t.Errorf("a sync began at %v, want %v", v.Clock(), want)
				}
			})
		})
	}
}

func TestReadsTakeTurnsButOutliveAStuckOne(t *testing.T) {
	for took, want := range map[time.Duration]time.Duration{
		time.Millisecond: time.Millisecond,
		time.Minute:      maxQueueWait,
	} {
		synctest.Test(t, func(t *testing.T) {
			v := busyPipeline(0)
			var readers sync.WaitGroup
			var lastBegan atomic.Int64
			for range 2 {
				readers.Go(func() {
					err := v.Read(v.ReadBytes(), func() error {
						lastBegan.Store(int64(v.Clock()))
						time.Sleep(took)
						return nil
					})
					if err != nil {
						t.Error(err)
					}
				})
			}
			readers.Wait()
			if got := time.Duration(lastBegan.Load()); got != want {
				t.Errorf("the second read began at %v, want %v", got, want)
			}
		})
	}
}
