package vfs

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// EnsureOnDisk is CheckOnDisk for a synced file that nobody writes. If the disk differs, it durably replaces
// the file with a copy of what the page cache shows. Open descriptors and maps keep the old file.
// A crash may leave name.tmp.
func EnsureOnDisk(fsys FS, logger *slog.Logger, name string, want ExpectedBytes) error {
	difference := CheckOnDisk(fsys, name, want)
	if !errors.Is(difference, ErrDiskDiffers) {
		return difference
	}
	temporary := name + ".tmp"
	options := ReplaceOptions{SyncDir: filepath.Dir(name)}
	err := Replace(fsys, temporary, name, options, func() error {
		if err := copyFile(fsys, name, temporary); err != nil {
			return err
		}
		// The old file's pages may have left the cache before they were copied.
		err := CheckOnDisk(fsys, temporary, want)
		if errors.Is(err, errCached) {
			return checkExpected(fsys, temporary, readThroughCache, want) // no write of this file has failed
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("%w; copying it to a new file failed: %w", difference, err)
	}
	logger.Warn("file replaced by a copy after a failed write; check the disk", "reason", difference)
	return nil
}

func copyFile(fsys FS, from, to string) error {
	source, err := fsys.OpenFile(from, ReadOnly)
	if err != nil {
		return err
	}
	defer func() { _ = source.Close() }() // only read from
	var st unix.Stat_t
	if err := unix.Fstat(source.FD(), &st); err != nil {
		return err
	}
	// Each attempt would otherwise fill the volume, and fail the appends of other partitions.
	_, usable, err := fsys.Usage(filepath.Dir(to))
	if err == nil && usable < st.Size {
		return fmt.Errorf("%w: make room for %d bytes", unix.ENOSPC, st.Size)
	}
	target, err := fsys.OpenFile(to, Create|Truncate)
	if err != nil {
		return err
	}
	_ = unix.Fchmod(target.FD(), st.Mode&0o777) // some volumes have fixed modes
	if err := target.Close(); err != nil {
		return err
	}
	return CopyRange(fsys, to, source, 0, st.Size, func(int) error { return nil })
}
