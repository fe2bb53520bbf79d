package bench

import (
	"bytes"
	"io"
	"runtime"
	"runtime/pprof"
	"runtime/trace"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
)

// spin uses so much CPU time, however busy the machine is.
func spin(t *testing.T, length time.Duration) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	used := func() time.Duration {
		var now unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now); err != nil {
			t.Error(err)
			return 0
		}
		return time.Duration(now.Nano())
	}
	for end := used() + length; used() < end && !t.Failed(); {
	}
}

func TestSamplesOfThisRuntime(t *testing.T) {
	var recorded bytes.Buffer
	testutil.Must(t, pprof.StartCPUProfile(io.Discard))
	testutil.Must(t, trace.Start(&recorded))
	var spinners sync.WaitGroup
	for range 2 {
		spinners.Go(func() { spin(t, 200*time.Millisecond) })
	}
	spinners.Wait()
	trace.Stop()
	pprof.StopCPUProfile()

	samples, err := readCPUSamples(recorded.Bytes())
	testutil.Must(t, err)
	counts := map[uint64]int{}
	for _, s := range samples {
		if slices.Contains(s.Stack, "kaas/bench.spin") {
			counts[s.Goroutine]++
		}
	}
	if len(counts) != 2 {
		t.Errorf("%d samples; those in spin by goroutine: %v, want two goroutines", len(samples), counts)
	}
	for name, bad := range map[string][]byte{
		"truncated":       recorded.Bytes()[:len(traceHeader)+3],
		"another version": []byte("go 1.21 trace\x00\x00\x00"),
		"empty":           nil,
	} {
		if _, err := readCPUSamples(bad); err == nil {
			t.Errorf("%s: no error", name)
		}
	}
}
