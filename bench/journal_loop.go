package bench

import (
	"context"
	"crypto/rand"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"kaas/bench/driver"
	"kaas/bench/rig"
)

const (
	loopRecordBytes  = 1100 // a value of 1 KB with its headers
	loopJournalBytes = 32 << 20
	loopRoundRecords = 4000
	loopSyncRecords  = 256
	loopSyncers      = 3
)

// journalLoop is the floor of small commits to many files. It takes records on a schedule and
// appends them to the files in turn. A round, at most one a millisecond, commits what is due to one
// journal. Each file is synced in the background whenever it has grown by loopSyncRecords.
type journalLoop struct {
	journal *os.File
	logs    []*os.File
	block   []byte // aligned for O_DIRECT
}

// runJournalLoop returns each record's time until its commit, and the bytes that the device wrote.
func runJournalLoop(ctx context.Context, parent string, files int, rate float64, length time.Duration) (waits driver.Latencies, written int64, err error) {
	dir, err := os.MkdirTemp(parent, "kaas-bench-disk-")
	if err != nil {
		return nil, 0, err
	}
	var l journalLoop
	defer func() { err = errors.Join(err, l.close(), os.RemoveAll(dir)) }()
	if err := l.open(dir, files); err != nil {
		return nil, 0, err
	}
	before := rig.DeviceWritten(dir)
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + loopSyncers))
	var threads errgroup.Group
	behind := make(chan *os.File, files)
	for range loopSyncers {
		threads.Go(func() (err error) {
			for file := range behind {
				err = errors.Join(err, unix.Fdatasync(int(file.Fd())))
			}
			return err
		})
	}
	threads.Go(func() (err error) {
		defer close(behind)
		waits, err = l.commit(ctx, time.Duration(1e9/rate), length, behind)
		return err
	})
	err = errors.Join(threads.Wait(), rig.SyncVolume(dir))
	slices.Sort(waits)
	return waits, rig.DeviceWritten(dir) - before, err
}

func (l *journalLoop) open(dir string, files int) (err error) {
	l.block, err = unix.Mmap(-1, 0, loopJournalBytes, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE)
	if err != nil {
		return err
	}
	_, _ = rand.Read(l.block) // it never fails
	l.journal, err = os.OpenFile(filepath.Join(dir, "journal"), os.O_CREATE|os.O_WRONLY|unix.O_DIRECT|unix.O_DSYNC, 0o644)
	if err != nil {
		return err
	}
	if _, err := l.journal.Write(l.block); err != nil {
		return err
	}
	for i := range files {
		file, err := os.Create(filepath.Join(dir, strconv.Itoa(i)))
		if err != nil {
			return err
		}
		l.logs = append(l.logs, file)
	}
	return rig.SyncVolume(dir)
}

func (l *journalLoop) close() (err error) {
	for _, file := range append(l.logs, l.journal) {
		if file != nil {
			err = errors.Join(err, file.Close())
		}
	}
	if l.block != nil {
		err = errors.Join(err, unix.Munmap(l.block))
	}
	return err
}

func (l *journalLoop) commit(ctx context.Context, every, length time.Duration, behind chan<- *os.File) (driver.Latencies, error) {
	if err := driver.LockPreciseThread(); err != nil {
		return nil, err
	}
	count, files, at := int(length/every), len(l.logs), 0
	waits := make(driver.Latencies, 0, count)
	for began := time.Now(); len(waits) < count && ctx.Err() == nil; {
		round := time.Now()
		due := min(int(round.Sub(began)/every)+1, len(waits)+loopRoundRecords, count)
		for n := len(waits); n < due; n++ {
			file := n % files
			if _, err := l.logs[file].Write(l.block[:loopRecordBytes]); err != nil {
				return nil, err
			}
			if (n/files+file*loopSyncRecords/files)%loopSyncRecords == 0 { // the files take turns
				behind <- l.logs[file]
			}
		}
		size := ((due-len(waits))*loopRecordBytes + 4095) &^ 4095
		if at+size > loopJournalBytes {
			at = 0
		}
		if _, err := l.journal.WriteAt(l.block[:size], int64(at)); err != nil {
			return nil, err
		}
		at += size
		for done := time.Since(began); len(waits) < due; {
			waits = append(waits, done-time.Duration(len(waits))*every)
		}
		driver.SleepUntil(round.Add(time.Millisecond))
	}
	return waits, ctx.Err()
}
