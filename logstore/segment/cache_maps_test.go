package segment

import (
	"log/slog"
	"os"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// sparseSegments returns active segments of zeros, whose mappings may take limitBytes.
func sparseSegments(t *testing.T, count, sizeBytes, limitBytes int64) (*Env, *List) {
	env := NewEnv(vfs.OS, slog.New(slog.DiscardHandler), time.Now, new(LookupCounters))
	env.Cache.CountMapsIn(budget.NewShare("", limitBytes))
	dir, list := testutil.MemoryDir(t), new(List)
	for i := range count {
		g := NewActive(env, dir, i, 1)
		f, err := env.fs.OpenFile(g.Path(layout.LogSuffix), vfs.Create)
		testutil.Must(t, err)
		testutil.Must(t, f.Truncate(sizeBytes))
		g.SetFile(f)
		g.SizeBytes.Store(sizeBytes)
		list.All = append(list.All, g)
	}
	t.Cleanup(func() {
		for _, g := range list.All {
			g.Release()
		}
		env.Cache.RemoveObsolete()
		if used := env.Cache.mapMemory.UsedBytes(); used != 0 || env.Cache.MapsInUse() != 0 {
			t.Errorf("%d bytes and %d maps are left", used, env.Cache.MapsInUse())
		}
	})
	return env, list
}

// touchMapped reads one byte as a reader does, and reports whether it got a mapping.
func touchMapped(g *Segment, at int64) bool {
	g.Acquire()
	defer g.Release()
	mem := g.mmap(at, at+1, 1<<30)
	return mem != nil && mem[at] == 0
}

func sweepNow(env *Env, list *List) {
	env.Cache.unmapAtMs.Store(0)
	env.Cache.SweepMaps(1, func(int) *List { return list })
}

func kernelTableBytes(t *testing.T) int64 {
	status, err := os.ReadFile("/proc/self/status")
	testutil.Must(t, err)
	kiB, err := strconv.ParseInt(string(regexp.MustCompile(`VmPTE:\s*(\d+)`).FindSubmatch(status)[1]), 10, 64)
	testutil.Must(t, err)
	return kiB << 10
}

// It is not parallel, because it measures the process.
func TestPageTablesAreCountedAndBounded(t *testing.T) {
	testutil.SkipUnderRace(t)
	if tableBytes != 4096 {
		t.Skip("the sizes are for pages of 4 KiB")
	}
	const limitBytes, runtimeBytes = 1 << 20, 128 << 10
	for name, c := range map[string]struct {
		count, sizeBytes int64
		fits             bool
	}{
		"many short segments": {800, 5000, true},
		"many of 1 MiB":       {800, 1 << 20, false},
		"a few long ones":     {3, 1 << 30, false},
	} {
		t.Run(name, func(t *testing.T) {
			env, list := sparseSegments(t, c.count, c.sizeBytes, limitBytes)
			before, fits := kernelTableBytes(t), true
			for _, g := range list.All {
				for at := int64(0); at < c.sizeBytes; at += 2 << 20 {
					fits = touchMapped(g, at) && fits
				}
			}
			taken, counted := kernelTableBytes(t)-before, env.Cache.mapMemory.UsedBytes()
			if fits != c.fits || taken > counted+runtimeBytes || counted > limitBytes+tableBytes {
				t.Fatalf("the kernel took %d bytes, %d are counted, all mapped: %v", taken, counted, fits)
			}
			if fits {
				return
			}
			sweepNow(env, list)
			if left := kernelTableBytes(t) - before; left > runtimeBytes {
				t.Errorf("%d bytes of page tables after a sweep", left)
			}
			if !touchMapped(list.All[c.count-1], c.sizeBytes-1) {
				t.Error("no mapping after a sweep")
			}
		})
	}
}

// A reader whose mapping is removed ends the test with a fault.
func TestSweepSparesReaders(t *testing.T) {
	t.Parallel()
	env, list := sparseSegments(t, 2, 5000, 100*tableBytes)
	env.Cache.mapMemory.Take(80 * tableBytes)
	defer env.Cache.mapMemory.Release(80 * tableBytes)

	pinned := list.All[0]
	pinned.Acquire()
	defer pinned.Release()
	mem := pinned.mmap(0, 1, 1<<30)
	if len(env.Cache.Crowded()) == 0 {
		t.Error("nobody asked for a sweep")
	}
	var done atomic.Bool
	var sweeper sync.WaitGroup
	sweeper.Go(func() {
		for !done.Load() {
			sweepNow(env, list)
		}
	})
	for range 100_000 {
		if !touchMapped(list.All[1], 0) || mem[0] != 0 {
			t.Error("a reader has no mapping")
			break
		}
	}
	done.Store(true)
	sweeper.Wait()

	touchMapped(list.All[1], 0)
	if env.Cache.detachIdleMap(list.All[1], func() bool { return false }) != nil {
		t.Error("the last reference to a segment that has left its list is a reader's")
	}
}
