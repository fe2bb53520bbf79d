package rig

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"kaas/bench/driver"
)

// DiskLoop appends to files and syncs them, without a broker or a network. Each file has its own
// thread, which writes its share of InFlightBytes, calls fdatasync, and repeats.
type DiskLoop struct {
	Dir           string // a temporary directory is created below it
	Files         int
	InFlightBytes int64 // of all files together
	Tail          bool  // each file also has a reader, which follows the syncs
}

// DiskRun is the result of DiskLoop.Run.
type DiskRun struct {
	Bytes       int64
	ReadBytes   int64
	DeviceBytes int64         // written by the device during the run; 0 if that is unknown
	Took        time.Duration // from the first write to the end of the last sync or read
	CPU         time.Duration // of the writing threads
}

// Run appends at least the given number of bytes.
func (l DiskLoop) Run(bytes int64) (run DiskRun, err error) {
	if l.Files < 1 || l.InFlightBytes < int64(l.Files) {
		return run, fmt.Errorf("a disk loop needs a file and a byte in flight for each: got %d files and %d bytes", l.Files, l.InFlightBytes)
	}
	dir, err := os.MkdirTemp(l.Dir, "kaas-bench-disk-")
	if err != nil {
		return run, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	files, closeFiles, err := createFiles(dir, l.Files)
	defer closeFiles()
	if err != nil {
		return run, err
	}
	// With a P for each thread, none waits for sysmon to take one from a thread that is in fdatasync.
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + l.Files))
	share := randomBytes(int(l.InFlightBytes) / l.Files)
	round := int64(len(share) * l.Files)
	rounds := (bytes + round - 1) / round
	used, failures := make([]int64, l.Files), make([]error, 2*l.Files)
	var read atomic.Int64
	var threads sync.WaitGroup
	device, began := DeviceWritten(dir), time.Now()
	for i, file := range files {
		synced := make(chan struct{}, rounds)
		threads.Go(func() { used[i], failures[i] = appendSynced(file, share, rounds, synced) })
		if l.Tail {
			threads.Go(func() { failures[l.Files+i] = readSynced(file, len(share), synced, &read) })
		}
	}
	threads.Wait()
	run = DiskRun{Bytes: rounds * round, ReadBytes: read.Load(), Took: time.Since(began), DeviceBytes: DeviceWritten(dir) - device}
	for _, ns := range used {
		run.CPU += time.Duration(ns)
	}
	return run, errors.Join(failures...)
}

func readSynced(file *os.File, bytesEach int, synced <-chan struct{}, read *atomic.Int64) error {
	data, at := make([]byte, bytesEach), int64(0)
	for range synced {
		n, err := file.ReadAt(data, at)
		if err != nil {
			return err
		}
		at += int64(n)
		read.Add(int64(n))
	}
	return nil
}

// appendSynced returns the CPU time that it used.
func appendSynced(file *os.File, data []byte, times int64, synced chan<- struct{}) (cpuNs int64, err error) {
	defer close(synced)
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	before, err := threadCPU()
	for i := int64(0); i < times && err == nil; i++ {
		if err = writeAndSync(file, data); err == nil {
			synced <- struct{}{}
		}
	}
	after, cpuErr := threadCPU()
	return after - before, errors.Join(err, cpuErr)
}

func writeAndSync(file *os.File, data []byte) error {
	if _, err := file.Write(data); err != nil {
		return err
	}
	if err := unix.Fdatasync(int(file.Fd())); err != nil {
		return fmt.Errorf("fdatasync %s: %w", file.Name(), err)
	}
	return nil
}

// randomBytes avoids zeros, for which a virtual disk may have a faster path.
func randomBytes(n int) []byte {
	data := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data) // it never fails
	return data
}

// PacedSyncs appends records to a file in dir at a fixed rate per second, and returns the time from
// each record's intended time to the end of its fdatasync. Records that become due during a sync
// share the next one, as they do in a broker.
func PacedSyncs(dir string, recordBytes int, rate float64, length time.Duration) (found driver.Latencies, err error) {
	file, err := os.CreateTemp(dir, "kaas-bench-disk-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, file.Close(), os.Remove(file.Name())) }()
	const mostPerSync = 1024
	every, records := time.Duration(1e9/rate), randomBytes(mostPerSync*recordBytes)
	count := int(length / every)
	found = make(driver.Latencies, 0, count)
	runtime.GC()
	var thread sync.WaitGroup
	thread.Go(func() {
		err = driver.LockPreciseThread()
		for began := time.Now(); len(found) < count && err == nil; {
			driver.SleepUntil(began.Add(time.Duration(len(found)) * every))
			due := min(int(time.Since(began)/every)+1, count, len(found)+mostPerSync)
			err = writeAndSync(file, records[:(due-len(found))*recordBytes])
			for synced := time.Since(began); len(found) < due; {
				found = append(found, synced-time.Duration(len(found))*every)
			}
		}
	})
	thread.Wait()
	slices.Sort(found)
	return found, err
}

// createFiles makes files that are going to be removed; closeAll is also for those before an error.
func createFiles(dir string, count int) (files []*os.File, closeAll func(), err error) {
	for i := 0; i < count && err == nil; i++ {
		var f *os.File
		if f, err = os.Create(filepath.Join(dir, fmt.Sprint(i))); err == nil {
			files = append(files, f)
		}
	}
	return files, func() {
		for _, f := range files {
			_ = f.Close() // nobody reads it
		}
	}, err
}

// threadCPU is in nanoseconds.
func threadCPU() (int64, error) {
	var now unix.Timespec
	err := unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &now)
	return now.Nano(), err
}
