package assignment

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"path/filepath"

	"kaas/internal/crc32c"
	"kaas/internal/vfs"
)

const headName = "head"

// errGone says that the entries that a process built on have been removed.
var errGone = errors.New("the entry has been removed")

// files reads and writes the directory of the log. It belongs to one goroutine.
//
// Old entries are removed, so a writer that was paused can link a number that was used before, and
// a reader that was paused can find that file. Such an entry is false. Entries are removed in
// ascending order, and each has a random id and its parent's id. Hence:
//
//   - If a true entry is still in place, all entries that were read or linked after it are true.
//   - If an entry is true, so are its ancestors. Only true entries are written to head.
//   - The highest number in the directory is true.
type files struct {
	volume vfs.Volume
	dir    string
	logger *slog.Logger
	link   func(from, to string) error
	// interval is the number of entries from one snapshot to the next.
	interval int64
	// reopens says that an open head may not show the writes of other mounts.
	reopens bool
	// onCephFS says that the directory is on CephFS.
	onCephFS bool
	// unshared says that no other broker is expected to use the directory.
	unshared bool
	// reserveIsShort says that this process has used the reserve, has failed to refill it, or has
	// become the controller since it last looked.
	reserveIsShort bool

	head       vfs.File // nil: not open
	cachedHead cachedHead
	block      []byte

	last  header // the newest entry that is known to be true
	state *State // as of last
}

func (f *files) path(name string) string { return filepath.Join(f.dir, name) }

// change runs a call that changes the directory. See vfs.Volume.Change.
func (f *files) change(call func() error) error {
	if f.unshared {
		return call()
	}
	return f.volume.Change(f.path(headName), call)
}

// catchUp reads the entries up to head. With thorough it also finds those that head lacks, because
// their writer has died or a slow writer has put an older header there.
func (f *files) catchUp(thorough bool) error { return f.catchUpTo(0, thorough) }

// catchUpTo also reads up to an entry that is known to exist.
func (f *files) catchUpTo(known int64, thorough bool) error {
	head, err := f.readHead()
	if err != nil {
		return err
	}
	end := head.number
	if thorough || end == 0 {
		if end, err = f.findEnd(head); err != nil {
			return err
		}
	}
	if end = max(end, known); end > f.last.number || f.state == nil {
		if f.state == nil || f.follow(end, head) != nil {
			err = f.reload(head)
		}
		if err != nil {
			return err
		}
	}
	if head == f.last {
		return nil
	}
	switch err := f.verify(f.last); {
	case errors.Is(err, errGone):
		return f.reload(head)
	case err != nil:
		return err
	}
	f.writeHead()
	return nil
}

// findEnd returns the highest number. It lists the directory, as a lookup of the next name would
// leave that name cached as absent.
func (f *files) findEnd(head header) (int64, error) {
	entries, err := f.volume.List(f.dir)
	end := head.number
	for _, e := range entries {
		if number, isEntry := parseName(e.Name); isEntry {
			end = max(end, number)
		}
	}
	return end, err
}

// follow reads the entries after last.
func (f *files) follow(end int64, head header) error {
	state, last, err := f.replay(f.state, f.last, f.last.number+1, end)
	if err == nil && last != head {
		err = f.verify(f.last)
	}
	if err != nil {
		return err
	}
	return f.accept(state, last, head)
}

// reload reads from the newest snapshot on. It starts over while the log moves on.
func (f *files) reload(head header) error {
	end, err := f.findEnd(head)
	for err == nil {
		if end == 0 {
			return fmt.Errorf("%w: %s has no entries; mount the volume, or restore the directory from a backup", ErrDamaged, f.dir)
		}
		var state *State
		last, _, readErr := f.read(end, false)
		if readErr == nil {
			state, last, readErr = f.replay(&State{}, header{}, last.snapshot, end)
		}
		read := end
		if end, err = f.findEnd(head); err != nil {
			return err
		}
		switch {
		case readErr != nil && end <= read:
			if vfs.IsAbsent(readErr) {
				readErr = fmt.Errorf("%w: %w", ErrDamaged, readErr)
			}
			return readErr
		case readErr != nil || end-read >= f.interval: // only then can the number have been used again
		case f.state != nil && (last.number <= f.last.number || state.ClusterID != f.state.ClusterID):
			return fmt.Errorf("%w: %s does not continue entry %d; was the volume replaced?", ErrDamaged, f.dir, f.last.number)
		default:
			return f.accept(state, last, head)
		}
	}
	return err
}

// replay applies the entries from first to end to a copy of base. A zero parent is not checked.
func (f *files) replay(base *State, parent header, first, end int64) (*State, header, error) {
	c := NewChange(base)
	for number := first; number <= end; number++ {
		h, body, err := f.read(number, true)
		if err != nil {
			return nil, h, err
		}
		name, isSnapshot := f.path(entryName(number)), h.snapshot == number
		if parent.number == 0 && !isSnapshot || parent.number > 0 && h.parent != parent.id {
			return nil, h, fmt.Errorf("%s: %w: it does not continue the entry before it", name, ErrDamaged)
		}
		if isSnapshot {
			c = NewChange(&State{})
		}
		if err := applyEncoded(c, body); err != nil {
			return nil, h, fmt.Errorf("%s: %w: %w", name, ErrDamaged, err)
		}
		parent = h
	}
	return c.State, parent, nil
}

func (f *files) accept(state *State, last, head header) error {
	if last != head { // its writer may not have synced the name, and nobody may act on it before that
		if err := f.volume.FS.SyncDir(f.dir); err != nil {
			return err
		}
	}
	if f.state != nil {
		share(f.state, state)
	}
	f.state, f.last = state, last
	return nil
}

// verify returns errGone unless an entry is still in place.
func (f *files) verify(want header) error {
	f.volume.Revalidate(f.path(entryName(want.number)))
	found, _, err := f.read(want.number, false)
	if vfs.IsAbsent(err) || err == nil && found != want {
		return errGone
	}
	return err
}

func (f *files) read(number int64, withBody bool) (h header, body []byte, err error) {
	name := f.path(entryName(number))
	file, err := f.volume.Open(name, vfs.ReadOnly)
	if err != nil {
		return h, nil, err
	}
	if h, body, err = f.readOpen(file, withBody); err == nil && h.number != number {
		err = fmt.Errorf("%w: it holds entry %d", ErrDamaged, h.number)
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return h, nil, &fs.PathError{Op: "read", Path: name, Err: err}
	}
	return h, body, nil
}

func (f *files) readOpen(file vfs.File, withBody bool) (h header, body []byte, err error) {
	content := f.block
	n, err := vfs.ReadBlocks(file, content, 0)
	if err != nil {
		return h, nil, err
	}
	h, start, err := parseHeader(content[:n])
	if err != nil || !withBody {
		return h, nil, err
	}
	end := start + h.bodyBytes
	if end > len(content) {
		content = vfs.AlignedBytes(end)
		if n, err = vfs.ReadBlocks(file, content[:cap(content)], 0); err != nil {
			return h, nil, err
		}
	}
	if n < end || crc32c.Sum(content[start:end]) != h.bodySum {
		return h, nil, fmt.Errorf("%w: the content does not match its checksum", ErrDamaged)
	}
	return h, content[start:end], nil
}

// readHead returns the zero header if head is missing, torn or damaged.
func (f *files) readHead() (h header, err error) {
	if f.reopens {
		if err := f.closeHead(); err != nil {
			f.logger.Debug("the last write of the head of the assignment log may be lost", "error", err)
		}
	}
	if f.head == nil {
		if f.head, err = f.volume.Open(f.path(headName), 0); vfs.IsAbsent(err) {
			return h, nil
		} else if err != nil {
			return h, err
		}
	}
	if f.onCephFS && f.unshared {
		return f.readHeadIfChanged()
	}
	return f.readOpenHead()
}

func (f *files) readOpenHead() (h header, err error) {
	n, err := vfs.ReadBlocks(f.head, f.block, 0)
	if err != nil {
		return h, errors.Join(&fs.PathError{Op: "read", Path: f.path(headName), Err: err}, f.closeHead())
	}
	if h, _, err = parseHeader(f.block[:n]); err != nil {
		return header{}, nil
	}
	return h, nil
}

// writeHead needs no sync, and its failure only delays readers until they list the directory.
func (f *files) writeHead() {
	f.cachedHead = cachedHead{}
	var err error
	if f.head == nil {
		err = f.change(func() (err error) {
			f.head, err = f.volume.Open(f.path(headName), vfs.Create)
			return err
		})
	}
	if err == nil {
		n := copy(f.block, f.last.encode())
		copy(f.block[n:], bytes.Repeat([]byte{'\n'}, len(f.block)-n))
		_, err = f.head.WriteAt(f.block, 0)
	}
	if err != nil {
		f.logger.Debug("cannot write the head of the assignment log; other brokers see changes later",
			"delay", assignmentListInterval, "error", errors.Join(err, f.closeHead()))
	}
}

func (f *files) closeHead() error {
	head := f.head
	if f.head = nil; head == nil {
		return nil
	}
	return head.Close()
}
