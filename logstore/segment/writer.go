package segment

import (
	"errors"
	"fmt"
	"io/fs"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/vfs"
	"kaas/logstore/index"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

// Writer appends to the active segment of a log. It is the only type that changes the batches of a
// segment, and a roll moves it on to the next one. So a sealed segment never changes.
//
// A Writer is not safe for concurrent use. Each log has one, behind its append lock. It relies on
// the reference that the log's list has to the segment.
type Writer struct {
	segment         *Segment
	bytesSinceIndex int64
	// firstTimestampMs is Segment.FirstTimestampMs, or UnknownTimestamp. The segment gets it at the
	// roll, which keeps an atomic store out of the appends.
	firstTimestampMs int64

	preallocateAt int64 // the size at which Preallocate is due
	checkedBytes  int64 // the size at the last Preallocate
	checkedMs     int64 // when that was; 0: never
	idleBytes     int64 // the size at the last FreePreallocated
}

// NewWriter continues an active segment, which has grown by bytesSinceIndex since its last index entry.
func NewWriter(g *Segment, bytesSinceIndex int64) Writer {
	return Writer{segment: g, bytesSinceIndex: bytesSinceIndex, firstTimestampMs: UnknownTimestamp}
}

// Load reads what an append or a roll needs from the index files, and returns the index.
func (w *Writer) Load() (*index.Writable, error) {
	g := w.segment
	if entries := g.Index.Writable(); entries != nil && g.MaxTimestampMs != UnknownTimestamp {
		return entries, nil
	}
	entries, err := g.Index.LoadWritable()
	if err != nil {
		return nil, err
	}
	return entries, g.LoadMaxTimestamp()
}

// IsLoaded reports whether Load, WaitedMs and a buffered append need nothing from the files.
func (w *Writer) IsLoaded() bool {
	g := w.segment
	return g.IsOpen() && g.MaxTimestampMs != UnknownTimestamp &&
		(w.firstTimestampMs != UnknownTimestamp || g.SizeBytes.Load() == 0)
}

// WaitedMs is the age of the segment by the timestamp of its first batch, or by the clock if that has
// none. The segment must not be empty.
func (w *Writer) WaitedMs(timestampMs, nowMs int64) (int64, error) {
	if w.firstTimestampMs == UnknownTimestamp {
		ms, err := w.segment.FirstTimestampMs()
		if err != nil {
			return 0, err
		}
		w.firstTimestampMs = ms
	}
	if w.firstTimestampMs >= 0 {
		return timestampMs - w.firstTimestampMs, nil
	}
	return nowMs - w.segment.createdMs, nil
}

// OpenBuffer returns the buffer for an append at a position, or nil if the file is not open or a
// failed write has left its end in doubt.
func (w *Writer) OpenBuffer(tails *TailWriter, owner TailOwner, at int64) *Tail {
	g := w.segment
	if g.end.unsure || g.cached.file.Load() == nil {
		return nil
	}
	b := g.Buffer()
	if b == nil {
		b = tails.NewBuffer(g.cached.opened.File, owner)
		g.cached.opened.buffer.Store(b)
		g.end.witness.CompareAndSwap(0, at+magicAt)
	}
	return b
}

// RestoreBuffer buffers the end of a recovered segment, which its file lacks.
func (w *Writer) RestoreBuffer(tails *TailWriter, owner TailOwner, rest *journal.UnwrittenError) error {
	g := w.segment
	if _, err := g.Open(); err != nil {
		return err
	}
	g.Unsynced = true
	g.writtenTo.Store(rest.Position)
	w.OpenBuffer(tails, owner, rest.Position).Restore(rest.Position, rest.Batches)
	return nil
}

// Write puts batches into the file at the end of the log, which stays where it is until Publish.
// The buffer must be drained. After an error, call TakeBack.
func (w *Writer) Write(f vfs.File, batches []byte, at int64) error {
	end := &w.segment.end
	if end.unsure {
		if err := end.checkLength(f, at); err != nil {
			return err
		}
	}
	if end.witness.Load() == 0 {
		end.witness.Store(at + magicAt)
	}
	_, err := f.WriteAt(batches, at)
	return err
}

// TakeBack removes what a failed write has left. If that fails too, the next write goes to the same
// place, and the roll or a recovery cuts the rest. IsShortened of the result means that the log has
// lost batches and needs a recovery.
func (w *Writer) TakeBack(f vfs.File, size int64, cause error) error {
	if IsShortened(cause) {
		return cause
	}
	w.segment.end.unsure = true
	return errors.Join(cause, w.segment.end.cut(f, size))
}

// BytesSinceIndex is how much the segment has grown since its last index entry.
func (w *Writer) BytesSinceIndex() int64 { return w.bytesSinceIndex }

// AddBatch notes a batch that was written or buffered at a position. Call Load first.
func (w *Writer) AddBatch(v batch.View, at int64, withIndexEntry bool) {
	g, timestampMs := w.segment, v.MaxTimestamp()
	if w.firstTimestampMs == UnknownTimestamp && at == 0 {
		w.firstTimestampMs = timestampMs
	}
	if timestampMs > g.MaxTimestampMs {
		g.MaxTimestampMs, g.MaxTimestampAt = timestampMs, v.LastOffset()
	}
	if IsUntimed(v) {
		g.Age.AllTimed, g.Age.SomeUntimed = false, true
	}
	if withIndexEntry {
		entries, last := g.Index.Writable(), relative(v.LastOffset(), g.BaseOffset)
		entries.Offsets.Append(index.OffsetEntry{RelativeOffset: last, Position: int32(at)})
		index.AppendTime(entries, g.MaxTimestampMs, g.MaxTimestampAt, g.BaseOffset)
		w.bytesSinceIndex = 0
	}
	w.bytesSinceIndex += int64(len(v))
	recent := g.recent.Load()
	if recent == nil {
		recent = new(index.Recent) // an idle partition has none
		g.recent.Store(recent)
	}
	recent.Add(relative(v.BaseOffset(), g.BaseOffset), at)
}

// Publish moves the end of the segment behind the added batches.
func (w *Writer) Publish(endOffset, sizeBytes, nowMs int64) {
	g := w.segment
	g.Unsynced, g.Age.AppendedMs = true, nowMs
	g.EndOffset.Store(endOffset)
	g.SizeBytes.Store(sizeBytes)
}

// CompleteTimeIndex adds the largest timestamp to the time index, if both are loaded.
func (w *Writer) CompleteTimeIndex() {
	g := w.segment
	if entries := g.Index.Writable(); entries != nil && g.MaxTimestampMs > UnknownTimestamp {
		index.AppendTime(entries, g.MaxTimestampMs, g.MaxTimestampAt, g.BaseOffset)
	}
}

// Fate says what becomes of the segment that a roll seals.
type Fate uint8

// The fates of a segment.
const (
	Keep    Fate = iota // its file is completed first
	Discard             // the caller deletes it as it is
)

// Roll seals the segment and continues with next, which is empty. It uses up the spare, which may be
// nil. After an error the Writer stays with its segment. Call Load first.
//
// The new file gets its name at once. A record that was acknowledged with acks=1 must outlive the
// process, and a start removes spares.
func (w *Writer) Roll(next *Segment, spare *Spare, fate Fate) error {
	old, env := w.segment, w.segment.env
	if fate == Keep {
		if err := old.end.complete(); err != nil {
			env.DropSpare(spare)
			return err
		}
	}
	name := next.Path(layout.LogSuffix)
	f, err := env.createLog(name, spare)
	if errno, ok := errors.AsType[unix.Errno](err); ok && env.network && fate == Keep {
		// The name may exist all the same. A recovery would then end the old segment here, so that
		// must take no more appends.
		if _, statErr := env.fs.Stat(name); !errors.Is(statErr, fs.ErrNotExist) {
			old.shareError(fmt.Errorf("creation of the next segment: %w", errno))
			old.end.unsure = true // which keeps them out of the buffer
			old.Unsynced = true   // so that the next sync takes the log offline
		}
	}
	if err != nil {
		return err
	}
	w.CompleteTimeIndex()
	next.SetFile(f)
	old.firstTimestampMs.Store(w.firstTimestampMs)
	old.Sealed.Store(true)
	*w = NewWriter(next, 0)
	return nil
}

// Spare is the file of the next segment, made ahead so that all that a roll does to the file system under the partition's lock is a
// rename.
type Spare struct {
	file vfs.File
	name string
}

// MakeSpare makes one; nil: it can't, and the roll will find out why.
func (e *Env) MakeSpare(name string) *Spare {
	f, err := e.fs.OpenFile(name, vfs.Create|vfs.Truncate)
	if err != nil {
		return nil
	}
	return &Spare{f, name}
}

// DropSpare closes and removes a file that no segment needs. s may be nil.
func (e *Env) DropSpare(s *Spare) {
	if s == nil {
		return
	}
	err := errors.Join(s.file.Close(), vfs.RemoveIfExists(e.fs, s.name))
	if err != nil {
		e.logger.Debug("spare file not removed; retrying at the next start", "file", s.name, "error", err)
	}
}

// createLog makes an empty .log file, out of the spare if there is one.
func (e *Env) createLog(name string, s *Spare) (vfs.File, error) {
	if s == nil {
		return e.fs.OpenFile(name, vfs.Create|vfs.Truncate)
	}
	if err := e.fs.Rename(s.name, name); err != nil {
		return nil, errors.Join(err, s.file.Close())
	}
	return s.file, nil
}
