package remotelog

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/index"
	"kaas/logstore/layout"
	"kaas/logstore/producer"
)

// remoteFileBytes bounds a partition's kaas-remote, which is read whole. It is enough for a million
// segments and 25 million aborted transactions.
const remoteFileBytes = 1 << 30

// File is the content of kaas-remote. A segment in it is evicted: a start removes its local files.
type File struct {
	TopicID [16]byte
	// LogStart is a lower bound of the log start. The checkpoints may have a higher one.
	LogStart int64
	// Segments ascend, and the last one ends where the first local segment begins.
	Segments []Segment
	// Aborted are the transactions whose abort markers are in Segments, in marker order. Those that began
	// in them and ended later may follow. They are also in the transaction indexes of the local segments.
	Aborted []index.AbortedTxn
}

// Summary is the header of the file, which costs one small read.
type Summary struct {
	TopicID   [16]byte
	LogStart  int64
	EndOffset int64
	SizeBytes int64 // of all segments
	Segments  int
}

// Copies are files of the partition's directory as they were at the last Write. The local segments alone
// cannot rebuild them. Either is empty if there was no valid one.
type Copies struct {
	Snapshot []byte // the producer snapshot at the end of the remote segments
	Epochs   []byte // leader-epoch-checkpoint
}

// ErrNewerFormat says that a later release wrote the file. It must not be treated as damaged.
var ErrNewerFormat = errors.New("it was written by a later release of kaas")

const guardText = `This partition has records in object storage. The file kaas-remote lists them.
This file keeps the partition offline in releases of kaas without tiering. Without it,
such a release would move the log start past those records and give them up for good.
`

// Path returns the name of the file in a partition's directory.
func Path(dir string) string { return filepath.Join(dir, layout.RemoteName) }

// Summary returns the header of f.
func (f *File) Summary() Summary {
	s := Summary{TopicID: f.TopicID, LogStart: f.LogStart, EndOffset: f.LogStart, Segments: len(f.Segments)}
	for _, g := range f.Segments {
		s.EndOffset, s.SizeBytes = g.EndOffset, s.SizeBytes+g.SizeBytes
	}
	if s.Segments > 0 {
		s.LogStart = max(s.LogStart, f.Segments[0].BaseOffset)
	}
	return s
}

// From returns f without what lies below a log start. The result shares f's arrays.
func (f *File) From(logStart int64) *File {
	rest := *f
	rest.LogStart = max(f.LogStart, logStart)
	for len(rest.Segments) > 0 && rest.Segments[0].EndOffset <= rest.LogStart {
		rest.Segments = rest.Segments[1:]
	}
	for len(rest.Aborted) > 0 && rest.Aborted[0].LastOffset < rest.LogStart {
		rest.Aborted = rest.Aborted[1:]
	}
	return &rest
}

// Write durably replaces the file. It takes the Copies from the directory, so write the snapshot at the end of
// the segments and the leader epochs first. Without segments it is Remove. Calls for one directory must not overlap.
func Write(fsys vfs.FS, dir string, f *File) error {
	if len(f.Segments) == 0 {
		return Remove(fsys, dir)
	}
	if err := f.check(); err != nil {
		return fmt.Errorf("%s not written: %w", Path(dir), err)
	}
	copies, err := gatherCopies(fsys, dir, f.Summary().EndOffset)
	if err != nil {
		return err
	}
	b := encode(f, copies)
	if len(b) > remoteFileBytes {
		return fmt.Errorf("%s not written: %d segments and %d aborted transactions take more than %d bytes; lower the topic's retention",
			Path(dir), len(f.Segments), len(f.Aborted), remoteFileBytes)
	}
	if err := Guard(fsys, dir); err != nil {
		return err
	}
	return replace(fsys, Path(dir), b)
}

// replace gives the space of a failed write back, because a full disk is when eviction matters most.
func replace(fsys vfs.FS, name string, content []byte) error {
	err := vfs.WriteFileAtomic(fsys, name, filepath.Dir(name), content)
	if vfs.IsFull(err) {
		_, removeErr := remove(fsys, name+layout.TemporarySuffix)
		err = errors.Join(err, removeErr)
	}
	return err
}

// Guard durably writes layout.RemoteGuardName unless it is there.
func Guard(fsys vfs.FS, dir string) error {
	name := filepath.Join(dir, layout.RemoteGuardName)
	if e, err := fsys.Stat(name); err == nil && e.SizeBytes == int64(len(guardText)) {
		return nil
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return replace(fsys, name, []byte(guardText))
}

// Remove durably removes the file and then its guard. The log start must be durably past all remote segments.
func Remove(fsys vfs.FS, dir string) error {
	for _, name := range []string{layout.RemoteName, layout.RemoteGuardName} {
		removed, err := remove(fsys, filepath.Join(dir, name))
		if removed {
			err = fsys.SyncDir(dir)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func remove(fsys vfs.FS, name string) (removed bool, err error) {
	if err = fsys.Remove(name); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// gatherCopies prefers the directory's files, and falls back on the previous copies.
func gatherCopies(fsys vfs.FS, dir string, end int64) (c Copies, err error) {
	c.Snapshot, err = vfs.ReadFile(fsys, layout.SegmentFile(dir, end, layout.SnapshotSuffix), limits.StoreFileBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return c, err
	}
	if _, err := producer.Decode(c.Snapshot); err != nil {
		c.Snapshot = nil
	}
	c.Epochs, err = vfs.ReadFile(fsys, filepath.Join(dir, checkpoint.EpochsName), limits.StoreFileBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return c, err
	}
	if new(checkpoint.Epochs).Decode(c.Epochs) != nil {
		c.Epochs = nil
	}
	if c.Snapshot != nil && c.Epochs != nil {
		return c, nil
	}
	previous, copies, err := ReadAll(fsys, dir)
	if IsLost(err) {
		return c, nil
	} else if err != nil {
		return c, err
	}
	if c.Snapshot == nil && previous.Summary().EndOffset == end {
		c.Snapshot = copies.Snapshot
	}
	if c.Epochs == nil {
		c.Epochs = copies.Epochs
	}
	return c, nil
}

// IsLost reports whether an error of a read says that the file is missing or damaged, and has to be rebuilt.
func IsLost(err error) bool {
	return errors.Is(err, fs.ErrNotExist) || errors.Is(err, checkpoint.ErrDamaged)
}

// Read reads the file of a partition's directory. Use recovery.Plan.ReadRemote to check it against the log, too.
func Read(fsys vfs.FS, dir string) (*File, error) {
	f, _, err := ReadAll(fsys, dir)
	return f, err
}

// ReadAll is Read that also returns the copies.
func ReadAll(fsys vfs.FS, dir string) (*File, Copies, error) {
	b, err := vfs.ReadFile(fsys, Path(dir), remoteFileBytes)
	if err != nil {
		return nil, Copies{}, err
	}
	f, c, err := decode(b)
	if err != nil {
		return nil, Copies{}, fmt.Errorf("%s: %w", Path(dir), err)
	}
	return f, Copies{slices.Clone(c.Snapshot), slices.Clone(c.Epochs)}, nil
}

// ReadSummary reads and checks only the header.
func ReadSummary(fsys vfs.FS, dir string) (Summary, error) {
	file, err := fsys.OpenFile(Path(dir), vfs.ReadOnly)
	if err != nil {
		return Summary{}, err
	}
	defer func() { _ = file.Close() }() // only read from
	b := make([]byte, headerBytes)
	n, err := file.ReadAt(b, 0)
	if err != nil && err != io.EOF {
		return Summary{}, err
	}
	h, err := decodeHeader(b[:n])
	if err != nil {
		return Summary{}, fmt.Errorf("%s: %w", Path(dir), err)
	}
	return h.summary(), nil
}
