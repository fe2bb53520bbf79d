package journal

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"kaas/internal/vfs"
)

// The problem: the halves cannot show that they were deleted. None at all is also what a crash before
// the first commit leaves, and one is what a crash during their creation or removal leaves.
//
// So a log directory is marked while it must have both: from before the first block is written
// until nobody needs the blocks. The mark is the size of the lock file. A file of its own would outlive
// a replay by an earlier release, and then report a loss. All of those truncate the lock file first.
// The mark also has the journal's id, because the files of all journals have the same names.
//
// People delete lock files, and leave them out of copies. So the file vfs.MarkName repeats the mark.
// It counts only while the lock file is missing or empty, which an earlier release does not leave.

// SetMark durably notes that a log directory has the journal with this id, or any if that is 0.
// Both halves must be durable.
func SetMark(fsys vfs.FS, dir string, id uint64) error {
	return setMark(fsys, dir, id, blockRange{id: id})
}

func setMark(fsys vfs.FS, dir string, id uint64, witnessed blockRange) error {
	f, err := fsys.OpenFile(filepath.Join(dir, vfs.LockName), vfs.Create)
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err == nil {
		from := min(size, vfs.LockPIDBytes)
		padding := bytes.Repeat([]byte("\n"), int(vfs.LockPIDBytes-from))
		_, err = f.WriteAt(fmt.Appendf(padding, "%016x\n", id), from)
	}
	if err == nil {
		err = f.Datasync()
	}
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	// The witness gets its space now, and can be torn only once there is a block.
	return vfs.WriteFileAtomic(fsys, filepath.Join(dir, vfs.MarkName), dir, witnessed.appendTo(nil))
}

// MoveMark takes a mark from one directory to another, while move does so with the halves. Neither
// directory has the mark while the journal's files are apart.
func MoveMark(fsys vfs.FS, from, to string, move func() error) error {
	marked, err := Marked(fsys, from)
	if err != nil {
		return err
	}
	if !marked {
		return move()
	}
	id, idErr := MarkedID(fsys, from)
	witnessed, err := readWitness(fsys, from)
	if err := errors.Join(idErr, err); err != nil {
		return err
	}
	if err := Unmark(fsys, from); err != nil {
		return err
	}
	if err := move(); err != nil {
		return err
	}
	return setMark(fsys, to, id, witnessed)
}

// Marked reports whether a directory has the mark. It does not read the file, which SMB would refuse
// while that is locked.
func Marked(fsys vfs.FS, dir string) (bool, error) {
	size, err := currentSize(fsys, filepath.Join(dir, vfs.LockName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if size > 0 {
		return size == vfs.MarkedLockBytes, nil
	}
	_, err = currentSize(fsys, filepath.Join(dir, vfs.MarkName))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// MarkedID returns the id in a directory's mark, or 0. A mark can lose its id on a full volume.
func MarkedID(fsys vfs.FS, dir string) (uint64, error) {
	text, err := vfs.ReadFile(fsys, filepath.Join(dir, vfs.LockName), vfs.MarkedLockBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	if err != nil || len(text) != vfs.MarkedLockBytes {
		return 0, err
	}
	if id, err := strconv.ParseUint(string(text[vfs.LockPIDBytes:len(text)-1]), 16, 64); err == nil {
		return id, nil
	}
	return 0, nil
}

// currentSize opens the file, because a network volume may answer Stat from its cache.
func currentSize(fsys vfs.FS, name string) (int64, error) {
	f, err := fsys.OpenFile(name, vfs.ReadOnly)
	if err != nil {
		return 0, err
	}
	size, err := f.Size()
	return size, errors.Join(err, f.Close())
}

// Unmark durably removes the mark. It needs no free space.
func Unmark(fsys vfs.FS, dir string) error {
	err := fsys.Remove(filepath.Join(dir, vfs.MarkName))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := fsys.SyncDir(dir); err != nil {
		return err
	}
	f, err := fsys.OpenFile(filepath.Join(dir, vfs.LockName), 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	err = dropPadding(f)
	if vfs.IsFull(err) { // a copy-on-write file system would have to write the pid again
		err = errors.Join(f.Truncate(0), f.Datasync())
	}
	return errors.Join(err, f.Close())
}

// dropPadding also syncs a file that has none, since an earlier call may have ended before its sync.
func dropPadding(f vfs.File) error {
	size, err := f.Size()
	if err != nil {
		return err
	}
	if size == vfs.MarkedLockBytes {
		text := make([]byte, size)
		if _, err := f.ReadAt(text, 0); err != nil {
			return err
		}
		pidBytes := bytes.IndexByte(text[:size-1], '\n') + 1
		if err := f.Truncate(int64(pidBytes)); err != nil {
			return err
		}
	}
	return f.Datasync()
}

// Loss says which files of a journal were deleted, cut short or replaced by another's.
type Loss struct {
	Missing, Cut, Replaced []string
	// Overwritten has both halves if blocks are gone from either. The others can be replayed.
	Overwritten []string
}

// Files returns the paths of all kinds.
func (l *Loss) Files() []string {
	return slices.Concat(l.Missing, l.Cut, l.Replaced, l.Overwritten)
}

func (l *Loss) String() string {
	var parts []string
	for _, name := range l.Missing {
		parts = append(parts, filepath.Base(name)+" is missing")
	}
	for _, name := range l.Cut {
		parts = append(parts, filepath.Base(name)+" is cut short")
	}
	for _, name := range l.Replaced {
		parts = append(parts, filepath.Base(name)+" is from another directory or an earlier run")
	}
	if len(l.Overwritten) > 0 {
		parts = append(parts, strings.Join(Names[:], " or ")+" lacks blocks: it is damaged, "+
			"has zeros in their place, or is a copy from before the crash or from an earlier run")
	}
	return strings.Join(parts, " and ")
}

// ErrLost is the cause of Loss.Err.
var ErrLost = errors.New("the commit journal is incomplete")

// Err is why the directory's logs are not served; it is nil if l is. Nothing tells which of them lack
// records, so their offsets would be used again, and the files could no longer be put back.
func (l *Loss) Err() error {
	if l == nil {
		return nil
	}
	return fmt.Errorf("%w: in %s, %v. It may have the only copy of the newest records. "+
		"Put both files back as the crash left them, or stop all brokers and give those records up "+
		"with kaas doctor --repair and the directories of log.dirs", ErrLost, filepath.Dir(l.Files()[0]), l)
}

// FindLoss returns what a marked directory lacks of its journal, or nil. c is what was read of that
// before, and may be nil. A sealed owner may still be creating, growing or removing the files, so each
// finding is checked again between two looks at the mark. If it has made a new journal since the
// read, that looks like a replacement until the caller reads again.
func FindLoss(fsys vfs.FS, dir string, c *Contents) (*Loss, error) {
	if marked, err := Marked(fsys, dir); !marked || err != nil {
		return nil, err
	}
	var loss Loss
	for half, name := range Names {
		var read extent
		if c != nil {
			read = c.extents[half]
		}
		if read.found && !read.cut {
			continue
		}
		name = filepath.Join(dir, name)
		size, err := currentSize(fsys, name)
		switch {
		case errors.Is(err, fs.ErrNotExist):
			loss.Missing = append(loss.Missing, name)
		case err != nil:
			return nil, fmt.Errorf("cannot check the commit journal: %w", err)
		case read.found && size == read.sizeBytes:
			loss.Cut = append(loss.Cut, name)
		}
	}
	if len(loss.Files()) == 0 && c != nil {
		id, err := MarkedID(fsys, dir)
		if err != nil {
			return nil, fmt.Errorf("cannot check the commit journal: %w", err)
		}
		for half, read := range c.extents {
			if id != 0 && read.id != 0 && read.id != id {
				loss.Replaced = append(loss.Replaced, filepath.Join(dir, Names[half]))
			}
		}
		lacks, err := c.lacksBlocks(fsys, id)
		if err != nil {
			return nil, fmt.Errorf("cannot check the commit journal: %w", err)
		}
		if lacks && len(loss.Replaced) == 0 {
			loss.Overwritten = []string{filepath.Join(dir, Names[0]), filepath.Join(dir, Names[1])}
		}
	}
	if len(loss.Files()) == 0 {
		return nil, nil
	}
	if marked, err := Marked(fsys, dir); !marked || err != nil {
		return nil, err
	}
	return &loss, nil
}
