package volumecheck

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// simulated gives the measured files one queue with 50 MB/s and 1,000 operations a second, and a
// latency of 2 ms. They store nothing. It needs the clock of synctest.
type simulated struct {
	vfs.FS
	usableBytes int64
	queue       chan struct{}
	fault       func() error

	usedBytes, peakBytes atomic.Int64
}

func simulate(usableBytes int64) *simulated {
	return &simulated{FS: vfs.OS, usableBytes: usableBytes, queue: make(chan struct{}, 1), fault: func() error { return nil }}
}

func (s *simulated) Usage(string) (int64, int64, error) { return 2000 << 20, s.usableBytes, nil }

func (s *simulated) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	f, err := s.FS.OpenFile(name, flag)
	if err == nil && strings.HasPrefix(filepath.Base(name), "measured-") {
		f = &simulatedFile{File: f, volume: s}
	}
	return f, err
}

type simulatedFile struct {
	vfs.File
	volume      *simulated
	size, dirty int64
}

func (f *simulatedFile) resize(size int64) {
	f.volume.usedBytes.Add(size - f.size)
	f.size = size
}

func (f *simulatedFile) Truncate(size int64) error {
	f.resize(size)
	return nil
}

func (f *simulatedFile) Close() error {
	f.resize(0)
	return f.File.Close()
}

func (f *simulatedFile) WriteAt(p []byte, at int64) (int, error) {
	f.resize(max(f.size, at+int64(len(p))))
	f.dirty += int64(len(p))
	return len(p), f.volume.fault()
}

func (f *simulatedFile) Datasync() error {
	v := f.volume
	v.queue <- struct{}{}
	v.peakBytes.Store(max(v.peakBytes.Load(), v.usedBytes.Load()))
	time.Sleep(max(time.Millisecond, time.Duration(f.dirty)*time.Second/50e6))
	<-v.queue
	time.Sleep(time.Millisecond)
	f.dirty = 0
	return nil
}

func (f *simulatedFile) WriteSync(p []byte, at int64) error {
	if _, err := f.WriteAt(p, at); err != nil {
		return err
	}
	return f.Datasync()
}

func mustSay(t *testing.T, r *Report, texts ...string) {
	t.Helper()
	out := printed(t, r)
	for _, text := range texts {
		if !strings.Contains(strings.Join(strings.Fields(out), " "), text) {
			t.Errorf("want %q in:\n%s", text, out)
		}
	}
}

func TestEstimateOfAKnownVolumeInBoundedTimeAndSpace(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		dir, v, began := t.TempDir(), simulate(240<<20), time.Now()
		r := run(t.Context(), v, dir, Options{Duration: 10 * time.Second}, time.Minute)
		mustSay(t, r, "bandwidth 50 MB/s", "operations 999 durable", "small file syncs 999 a second",
			"without the network 2 ms", "many in flight 50 MB/s", "10 active partitions 25 MB/s",
			"1000 active partitions 14 to 18 MB/s", "Burst credit", "verdict: suitable")
		// 200 MiB stay free, and half of the rest may be used.
		if took, peak := time.Since(began), v.peakBytes.Load(); took > 12*time.Second || peak > 20<<20 {
			t.Errorf("it took %v and %d bytes", took, peak)
		}
		mustBeEmpty(t, dir)
	})
}

func TestLoadTestLeavesSpaceForTheBroker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		r := run(t.Context(), simulate(220<<20), t.TempDir(), Options{Duration: time.Second, Force: true}, time.Minute)
		mustSay(t, r, "skipped load test it needs 233 MiB", "2 ms verdict: suitable")
	})
}

func TestLoadTestThatEndsEarlyLeavesNothing(t *testing.T) {
	t.Parallel()
	for fault, says := range map[error][]string{
		nil:            {"FAILED bandwidth interrupted", "2 ms verdict: none"},
		syscall.EDQUOT: {"skipped bandwidth disk quota exceeded", "2 ms verdict: suitable"},
		syscall.EIO:    {"FAILED bandwidth input/output error", "verdict: not suitable"},
	} {
		synctest.Test(t, func(t *testing.T) {
			dir, v, began := t.TempDir(), simulate(1<<30), time.Now()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
			defer cancel()
			o := Options{Duration: time.Hour, Saturating: func() { v.fault = func() error { return fault } }}
			mustSay(t, run(ctx, v, dir, o, time.Minute), says...)
			if took := time.Since(began); took > 3*time.Second {
				t.Errorf("%v: it took %v", fault, took)
			}
			mustBeEmpty(t, dir)
		})
	}
}

func TestLoadTestSparesABroker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		root := t.TempDir()
		data := filepath.Join(root, "data")
		below := filepath.Join(data, "a", "b")
		testutil.Must(t, os.MkdirAll(below, 0o700))
		testutil.Must(t, os.WriteFile(filepath.Join(data, "meta.properties"), nil, 0o600))
		measure := func(dir string, force bool) *Report {
			return run(t.Context(), simulate(1<<30), dir, Options{Duration: time.Second, Force: force}, time.Minute)
		}
		for _, dir := range []string{root, data, below} {
			mustSay(t, measure(dir, false), "skipped load test a broker may be running", "2 ms verdict: suitable")
		}
		mustSay(t, measure(data, true), "many in flight", "A broker may have used")
		testutil.Must(t, os.WriteFile(filepath.Join(data, ".kafka_cleanshutdown"), nil, 0o600))
		mustSay(t, measure(data, false), "many in flight", "raise --duration. verdict")
	})
}

func TestForceMeasuresARealVolumeAfterAFailedCheck(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for _, force := range []bool{false, true} {
		r := run(t.Context(), withoutLinks{vfs.OS}, dir, Options{Duration: time.Millisecond, Force: force}, time.Minute)
		if out := printed(t, r); strings.Contains(out, "least ack latency") != force || r.Err() == nil {
			t.Errorf("with force %v:\n%s", force, out)
		}
		mustBeEmpty(t, dir)
	}
}
