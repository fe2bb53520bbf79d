package journal

import (
	"bytes"
	"cmp"
	"errors"
	"io/fs"
	"log/slog"
	"slices"

	"kaas/internal/vfs"
)

// runBytes is about how much of consecutive entries a replay writes at once.
const runBytes = 256 << 10

// Replayed are entries that were written into a segment, which is not synced yet.
type Replayed struct {
	File     string
	Position int64 // of the first of them
	Expected vfs.ExpectedBytes
	// SyncedOffset is an offset below which the log was synced before; see Partition.Synced.
	SyncedOffset int64

	contents *Contents
}

// Sync syncs the segment, reads the entries back from the disk, and replaces a file that lacks
// them with a copy.
func (r *Replayed) Sync() error {
	f, err := r.contents.fs.OpenFile(r.File, 0)
	if err != nil {
		return err
	}
	return r.syncAndClose(f)
}

func (r *Replayed) syncAndClose(f vfs.File) error {
	if err := errors.Join(f.Datasync(), f.Close()); err != nil {
		return err
	}
	return vfs.EnsureOnDisk(r.contents.fs, r.contents.logger(), r.File, r.Expected)
}

func (c *Contents) logger() *slog.Logger { return cmp.Or(c.Logger, slog.New(slog.DiscardHandler)) }

// Apply writes what belongs to records beyond the offset after into the segments of a partition's directory, and syncs them.
// A segment that is gone, or the directory of another topic id, needs nothing. It may be done again.
// It reads the bytes back from the disk, and replaces a file that lacks them with a copy.
// If the volume has no space for the log's last batches, the error carries them for the recovery.
func (c *Contents) Apply(topic string, partition int32, id [16]byte, after int64, file func(baseOffset int64) string) (bytes int64, err error) {
	bytes, _, err = c.Of(topic, partition, id).Replay(after, file, "")
	return bytes, err
}

// Replay is Apply, except that it leaves the file named active unsynced if that ends with the
// entries. It then returns them.
func (p Partition) Replay(after int64, file func(baseOffset int64) string,
	active string) (bytes int64, left *Replayed, err error) {
	c := p.contents
	r := replay{contents: c}
	defer func() { reportSkipped(c.logger(), r.skipped, file) }()
	entries := slices.DeleteFunc(slices.Clone(p.entries), func(e stored) bool { return e.EndOffset <= after })
	for len(entries) > 0 {
		base := entries[0].BaseOffset
		count := slices.IndexFunc(entries, func(e stored) bool { return e.BaseOffset != base })
		if count < 0 {
			count = len(entries)
		}
		mayLeave := file(base) == active && count == len(entries)
		if left, err = r.segment(file(base), entries, count, mayLeave); err != nil {
			return r.bytes, nil, err
		}
		if left != nil {
			synced, _, err := p.Synced()
			left.SyncedOffset = max(synced, after, base)
			return r.bytes, left, err
		}
		entries = entries[count:]
	}
	return r.bytes, nil, nil
}

// replay writes the entries of one partition.
type replay struct {
	contents     *Contents
	bytes        int64
	skipped      []stored
	batches, old []byte // buffers

	// These describe the current segment.
	file    vfs.File
	size    int64
	written *Replayed
}

// segment writes the first count entries into the file name.
func (r *replay) segment(name string, entries []stored, count int, mayLeave bool) (left *Replayed, err error) {
	c := r.contents
	r.file, err = c.fs.OpenFile(name, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	r.written = &Replayed{File: name, Position: entries[0].Position, contents: c}
	r.size, err = r.file.Size()
	done := 0
	for err == nil && done < count {
		var n int
		n, err = r.writeRun(firstRun(entries[done:count]))
		done += n
	}
	if rest, ok := errors.AsType[*UnwrittenError](err); ok {
		err := errors.Join(c.addLater(rest, r.size, entries[done:]), r.written.syncAndClose(r.file), c.sync())
		if err != nil {
			return nil, err
		}
		return nil, rest
	}
	if err != nil {
		return nil, errors.Join(err, r.file.Close())
	}
	last := entries[count-1]
	if mayLeave && len(r.skipped) == 0 && r.size == last.Position+int64(last.n) {
		return r.written, r.file.Close()
	}
	return nil, r.written.syncAndClose(r.file)
}

// firstRun returns the first entries that follow each other in their file, up to about runBytes.
func firstRun(entries []stored) []stored {
	from := entries[0].Position
	end := from
	for i, e := range entries {
		if e.Position != end || end-from >= runBytes {
			return entries[:i]
		}
		end += int64(e.n)
	}
	return entries
}

// writeRun writes consecutive entries, and returns how many it has dealt with. As a rule the file
// has a prefix of their bytes, and one write does. Otherwise each entry is judged on its own.
func (r *replay) writeRun(run []stored) (done int, err error) {
	r.batches = r.batches[:0]
	for _, e := range run {
		at := len(r.batches)
		r.batches = slices.Grow(r.batches, e.n)[:at+e.n]
		if _, err := r.contents.files[e.half].ReadAt(r.batches[at:], e.at); err != nil {
			return 0, err
		}
	}
	from := run[0].Position
	if len(run) > 1 && r.hasPrefix(from) {
		_, err := r.file.WriteAt(r.batches, from)
		if err == nil {
			r.wrote(from, r.batches)
			return len(run), nil
		}
		if !vfs.IsFull(err) {
			return 0, err
		}
	}
	for i, e := range run {
		if err := r.writeEntry(e, r.batches[e.Position-from:][:e.n]); err != nil {
			return i, err
		}
	}
	return len(run), nil
}

// hasPrefix reports whether the file reaches a position, and has nothing but r.batches from there.
func (r *replay) hasPrefix(position int64) bool {
	if position >= r.size {
		return position == r.size
	}
	n := int(min(r.size-position, int64(len(r.batches))))
	r.old = slices.Grow(r.old[:0], n)[:n]
	_, err := r.file.ReadAt(r.old, position) // writeEntry reports an error that matters
	return err == nil && bytes.HasPrefix(r.batches, r.old)
}

func (r *replay) writeEntry(e stored, b []byte) error {
	fits, err := belongs(r.file, r.size, e.Position, b)
	if err != nil {
		return err
	}
	if !fits {
		r.contents.stale.Add(1)
		r.skipped = append(r.skipped, e)
		return nil
	}
	if err := writeUnlessThere(r.contents.fs, r.file, r.written.File, b, e.Position); err != nil {
		return err
	}
	r.wrote(e.Position, b)
	return nil
}

func (r *replay) wrote(position int64, b []byte) {
	r.written.Expected.Add(position, b)
	r.bytes += int64(len(b))
	r.size = max(r.size, position+int64(len(b)))
}
