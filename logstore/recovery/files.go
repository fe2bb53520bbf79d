package recovery

import (
	"errors"
	"io/fs"

	"kaas/internal/base/partdir"
	"kaas/internal/base/vfs"
	"kaas/logstore/layout"
)

// Handover is the file layout.HandoverName: what the checkpoints of the previous log directory said of a partition.
type Handover partdir.Handover

// Encode returns the content of the file.
func (h *Handover) Encode() []byte { return (*partdir.Handover)(h).Encode() }

// Length is the file with layout.LengthSuffix: where a linked segment ends.
type Length partdir.Length

// Encode returns the content of the file.
func (l Length) Encode() []byte { return partdir.Length(l).Encode() }

// ErrKeepOldSegments says that a swap file is stray or unusable, and replaces no segment.
var ErrKeepOldSegments = partdir.ErrKeepOldSegments

// ReadHandover reads the file of a partition's directory.
func ReadHandover(fsys vfs.FS, dir string) (Handover, error) {
	h, err := partdir.ReadHandover(fsys, dir)
	return Handover(h), err
}

// ReadLength reads the length of a segment. next is the base offset of the next one, or -1.
func ReadLength(fsys vfs.FS, dir string, base, next int64) (Length, error) {
	l, err := partdir.ReadLength(fsys, dir, base, next)
	return Length(l), err
}

// SwapEnd returns the end offset of <base>.log.swap. It replaces the segments from base up to there.
// logs are the base offsets of the directory's .log files.
func SwapEnd(fsys vfs.FS, dir string, base int64, logs []int64) (int64, error) {
	return partdir.SwapEnd(fsys, dir, base, logs)
}

// RemoveLength removes the length of a segment whose .log has lost its name. In the other order a crash
// would add a deposed leader's bytes to the log.
func RemoveLength(fsys vfs.FS, dir string, base int64) error {
	if err := fsys.Remove(layout.SegmentFile(dir, base, layout.LengthSuffix)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
