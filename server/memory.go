package server

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"time"

	"kaas/internal/budget"
	"kaas/internal/contain"
	"kaas/obs"
)

const (
	memorySampleInterval = 2 * time.Second
	// A peak is over when the shares have been lower by 1/peakFraction of the limit for calmSamples.
	peakFraction = 16
	calmSamples  = 5
)

// budgetMetrics registers the series of the shares.
func budgetMetrics(registry *obs.Registry, memory *budget.Budget) {
	registry.Collect(func(add obs.Add) {
		add("kaas_memory_limit_bytes", float64(memory.LimitBytes))
		for _, u := range memory.Usage() {
			add("kaas_memory_share_limit_bytes", float64(u.LimitBytes), u.Name)
			add("kaas_memory_share_used_bytes", float64(u.UsedBytes), u.Name)
			add("kaas_memory_share_waiting", float64(u.Waiting), u.Name)
			add("kaas_memory_share_waits_total", float64(u.Waits), u.Name)
			add("kaas_memory_share_refusals_total", float64(u.Refusals), u.Name)
			add("kaas_memory_share_evictions_total", float64(u.Evictions), u.Name)
		}
	})
}

// addContainedPanics adds a series for each site, also before its first panic.
func addContainedPanics(add obs.Add) {
	for site := range contain.Sites {
		add("kaas_panics_contained_total", float64(site.Count()), site.String())
	}
}

// startMemoryReturn regularly takes back the loans of caches. It also gives the heap of a peak back
// to the kernel, which uses it for the page cache. The data path makes no garbage, so Go would take
// several minutes to do that by itself.
func (s *Server) startMemoryReturn(context.Context) error {
	if s.embedded {
		return nil
	}
	stop := make(chan struct{})
	s.onStop("the return of memory", func(context.Context) error {
		close(stop)
		return nil
	})
	go func() {
		peaks := peakDetector{dropBytes: s.memory.LimitBytes / peakFraction}
		ticker := time.NewTicker(memorySampleInterval)
		defer ticker.Stop()
		targetBytes := debug.SetMemoryLimit(-1)
		var kernelBytes int64
		for {
			select {
			case <-stop:
				return
			case <-ticker.C:
			}
			if image := s.images.Load(); image != nil {
				s.memory.SetBrokers(len(image.Brokers))
			}
			if memoryLimit() == s.memory.LimitBytes { // otherwise the group's sockets may be those of others
				s.memory.SetChargedSocketBytes(budget.SocketBytes(os.DirFS("/")))
			}
			s.memory.Reclaim()
			if bytes := s.memory.KernelLoanBytes(); bytes != kernelBytes {
				debug.SetMemoryLimit(max(targetBytes-bytes, targetBytes/2))
				kernelBytes = bytes
			}
			if peaks.ended(s.memory.HeapBytes()) {
				runtime.GC() // a sync.Pool keeps its buffers through one collection
				debug.FreeOSMemory()
			}
		}
	}()
	return nil
}

// peakDetector finds the end of a peak in a series of samples.
type peakDetector struct {
	dropBytes int64
	peakBytes int64
	calm      int
}

func (d *peakDetector) ended(usedBytes int64) bool {
	d.peakBytes = max(d.peakBytes, usedBytes)
	if usedBytes > d.peakBytes-d.dropBytes {
		d.calm = 0
		return false
	}
	d.calm++
	if d.calm < calmSamples {
		return false
	}
	d.peakBytes, d.calm = usedBytes, 0
	return true
}
