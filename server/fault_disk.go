//go:build guardtest

package server

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/clock"
	"kaas/internal/vfs"
)

// diskFaults are the values of KAAS_GUARD_FAULT that make commits worse.
var diskFaults = []string{"slow-commit", "stall", "double-write"}

func init() {
	if fault := os.Getenv("KAAS_GUARD_FAULT"); slices.Contains(diskFaults, fault) {
		vfs.OS = slowDisk{vfs.OS, fault}
	}
}

type slowDisk struct {
	vfs.FS
	fault string
}

func (d slowDisk) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	file, err := d.FS.OpenFile(name, flag)
	if err != nil {
		return nil, err
	}
	switch {
	case d.fault == "slow-commit":
		return delayedFile{file, func() time.Duration { return time.Millisecond }}, nil
	case d.fault == "stall":
		return delayedFile{file, restOfStall}, nil
	case filepath.Ext(name) != ".log":
		return doubledJournal{file}, nil
	}
	second, err := os.OpenFile(filepath.Dir(name), unix.O_TMPFILE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return doubledLog{file, second}, nil
}

// restOfStall is what remains of the first 50 ms of the current second.
func restOfStall() time.Duration {
	return 50*time.Millisecond - time.Duration(time.Now().Nanosecond())
}

// delayedFile waits before each sync.
type delayedFile struct {
	vfs.File
	delay func() time.Duration
}

func (f delayedFile) wait() { clock.Sleep(context.Background(), f.delay()) }

func (f delayedFile) Datasync() error {
	f.wait()
	return f.File.Datasync()
}

func (f delayedFile) WriteSync(p []byte, off int64) error {
	f.wait()
	return f.File.WriteSync(p, off)
}

// doubledJournal repeats each synchronous write.
type doubledJournal struct{ vfs.File }

func (f doubledJournal) WriteSync(p []byte, off int64) error {
	return errors.Join(f.File.WriteSync(p, off), f.File.WriteSync(p, off))
}

// doubledLog also writes to a second file, because the page cache would merge a repeated write.
type doubledLog struct {
	vfs.File
	second *os.File
}

func (f doubledLog) WriteAt(p []byte, off int64) (int, error) {
	if n, err := f.second.WriteAt(p, off); err != nil {
		return n, err
	}
	return f.File.WriteAt(p, off)
}

func (f doubledLog) Close() error { return errors.Join(f.second.Close(), f.File.Close()) }
