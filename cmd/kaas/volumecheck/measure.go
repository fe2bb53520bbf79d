package volumecheck

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"kaas/internal/parallel"
	"kaas/internal/text"
	"kaas/internal/vfs"
)

const (
	smallWriteBytes = vfs.DirectAlignment
	batchBytes      = 64 << 10
	largeWriteBytes = 1 << 20

	// fewWriters stand for a small topic. largeWriters and smallWriters keep a volume's queue full.
	fewWriters   = 4
	largeWriters = 8
	smallWriters = 32

	// latencyWrites are few enough not to disturb a broker. A slow volume gets latencyTime for them.
	latencyWrites = 200
	latencyTime   = time.Second
)

// speed is what was measured. Rates are per second, and 0 if they were not measured.
type speed struct {
	latency    time.Duration // median of a small durable overwrite, as the commit journal makes it
	bytes      float64       // of large durable overwrites
	operations float64       // small durable overwrites
	// The others append to files and sync each append, as the commit of a log's own file does.
	largeSyncBytes float64
	batchSyncBytes float64
	smallSyncs     float64
}

// meter measures a volume in its scratch directory.
type meter struct {
	*volume
	loadTime   time.Duration // for each of loads
	spaceBytes int64         // the files of a load never hold more
	brokerDir  string        // the result of findBroker
	speed      speed
}

type measurement struct {
	name string
	run  func(*meter, context.Context) (detail string, err error)
}

// loads are the measurements that saturate the volume.
var loads = []measurement{
	{"bandwidth", (*meter).bandwidth},
	{"operations", (*meter).operations},
	{"large file syncs", (*meter).largeSyncs},
	{"batch file syncs", (*meter).batchSyncs},
	{"small file syncs", (*meter).smallSyncs},
}

// randomBytes keeps a volume that compresses, or skips zeros, from looking faster than it is.
func randomBytes(n int) []byte {
	b := vfs.AlignedBytes(n)
	_, _ = rand.Read(b) // it never returns an error
	return b
}

// withFiles gives new files to use, and removes them afterwards.
func (m *meter) withFiles(count int, flag vfs.Flag, use func([]vfs.File) error) (err error) {
	files := make([]vfs.File, count)
	for i := range files {
		name := m.name(fmt.Sprint("measured-", i))
		files[i], err = m.fs.OpenFile(name, vfs.Create|vfs.Exclusive|flag)
		if err != nil {
			return err
		}
		defer func() { err = cmp.Or(err, files[i].Close(), m.fs.Remove(name)) }()
	}
	return use(files)
}

// rate gives each file a goroutine that repeats write, and returns the calls per second. n counts
// the calls for one file. The first third of the time is left out, because caches and a
// throttle's unused allowance absorb it.
func (m *meter) rate(ctx context.Context, files []vfs.File, write func(f vfs.File, n int64) error) (float64, error) {
	next := make([]int64, len(files))
	repeatFor := func(d time.Duration) (float64, error) {
		began := time.Now()
		running, stop := context.WithTimeout(ctx, d)
		defer stop()
		var calls atomic.Int64
		errs := parallel.Map(len(files), len(files), func(i int) error {
			for {
				if err := write(files[i], next[i]); err != nil {
					stop()
					return err
				}
				next[i]++
				calls.Add(1)
				if running.Err() != nil {
					return ctx.Err()
				}
			}
		})
		return float64(calls.Load()) / time.Since(began).Seconds(), cmp.Or(errs...)
	}
	if _, err := repeatFor(m.loadTime / 3); err != nil {
		return 0, err
	}
	return repeatFor(m.loadTime * 2 / 3)
}

func (m *meter) latency(ctx context.Context) (string, error) {
	var took []time.Duration
	data := randomBytes(latencyWrites * smallWriteBytes)
	err := m.withFiles(1, vfs.Direct, func(files []vfs.File) error {
		// The timed writes must allocate no blocks.
		if err := files[0].WriteSync(data, 0); err != nil {
			return err
		}
		var total time.Duration
		for at := 0; at < len(data) && total < latencyTime && ctx.Err() == nil; at += smallWriteBytes {
			began := time.Now()
			if err := files[0].WriteSync(data[:smallWriteBytes], int64(at)); err != nil {
				return err
			}
			took = append(took, time.Since(began))
			total += took[len(took)-1]
		}
		return ctx.Err()
	})
	if err != nil {
		return "", err
	}
	slices.Sort(took)
	m.speed.latency = took[len(took)/2]
	return fmt.Sprintf("a direct, durable write of 4 KiB: p50 %s, p99 %s",
		milliseconds(m.speed.latency), milliseconds(took[len(took)*99/100])), nil
}

// overwrites returns the rate of direct, durable writes. Each writer cycles through the blocks
// of its own file, so that the kernel cannot merge the writes of two.
func (m *meter) overwrites(ctx context.Context, writers, writeBytes, blocks int) (perSecond float64, err error) {
	data := randomBytes(writeBytes * blocks)
	err = m.withFiles(writers, vfs.Direct, func(files []vfs.File) (err error) {
		perSecond, err = m.rate(ctx, files, func(f vfs.File, n int64) error {
			if n == 0 { // allocates the blocks, in the time that rate leaves out
				return f.WriteSync(data, 0)
			}
			// Backwards, because some volumes count sequential writes as one operation.
			block := int64(blocks) - 1 - n%int64(blocks)
			return f.WriteSync(data[:writeBytes], block*int64(writeBytes))
		})
		return err
	})
	return perSecond, err
}

// appends returns the rate of appends through the page cache that are each followed by a sync.
func (m *meter) appends(ctx context.Context, writers, writeBytes int) (perSecond float64, err error) {
	data := randomBytes(writeBytes)
	perFile := m.spaceBytes / int64(writers*writeBytes)
	err = m.withFiles(writers, 0, func(files []vfs.File) (err error) {
		perSecond, err = m.rate(ctx, files, func(f vfs.File, n int64) error {
			if n > 0 && n%perFile == 0 {
				if err := f.Truncate(0); err != nil {
					return err
				}
			}
			if _, err := f.WriteAt(data, n%perFile*int64(writeBytes)); err != nil {
				return err
			}
			return f.Datasync()
		})
		return err
	})
	return perSecond, err
}

func (m *meter) bandwidth(ctx context.Context) (string, error) {
	rate, err := m.overwrites(ctx, largeWriters, largeWriteBytes, minSpaceBytes/largeWriters/largeWriteBytes)
	m.speed.bytes = rate * largeWriteBytes
	return fmt.Sprintf("%s MB/s in durable writes of 1 MiB, %d at a time", megabytes(m.speed.bytes), largeWriters), err
}

func (m *meter) operations(ctx context.Context) (string, error) {
	const blocks = 32
	rate, err := m.overwrites(ctx, smallWriters, smallWriteBytes, blocks)
	m.speed.operations = rate
	return fmt.Sprintf("%.0f durable writes of 4 KiB a second, %d at a time", rate, smallWriters), err
}

func (m *meter) largeSyncs(ctx context.Context) (string, error) {
	rate, err := m.appends(ctx, largeWriters, largeWriteBytes)
	m.speed.largeSyncBytes = rate * largeWriteBytes
	return describeSyncs(rate, largeWriters, largeWriteBytes), err
}

func (m *meter) batchSyncs(ctx context.Context) (string, error) {
	rate, err := m.appends(ctx, fewWriters, batchBytes)
	m.speed.batchSyncBytes = rate * batchBytes
	return describeSyncs(rate, fewWriters, batchBytes), err
}

func (m *meter) smallSyncs(ctx context.Context) (string, error) {
	rate, err := m.appends(ctx, smallWriters, smallWriteBytes)
	m.speed.smallSyncs = rate
	return describeSyncs(rate, smallWriters, smallWriteBytes), err
}

func describeSyncs(perSecond float64, files int, bytes float64) string {
	return fmt.Sprintf("%.0f a second (%s MB/s), on %d files that grow by %s a sync",
		perSecond, megabytes(perSecond*bytes), files, text.Rounded(bytes, 1024, " B", " KiB", " MiB"))
}
