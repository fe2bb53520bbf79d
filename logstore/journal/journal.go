package journal

import (
	"errors"
	"fmt"
	"path/filepath"
	"sync"

	"kaas/internal/vfs"
)

// commitJournalDiskShare: a half takes no more than this part of what is free on the volume.
const commitJournalDiskShare = 16

// Names are the files of the two halves. Kafka takes a plain file in a log directory for nothing of its own.
var Names = [2]string{"kaas-commit-0.journal", "kaas-commit-1.journal"}

// Journal writes blocks. Its files were written whole before the first of them, so that a sync of a block finds nothing to
// allocate. One half is written until it is full, then the other one from its beginning.
type Journal struct {
	fs       vfs.FS
	dir      string
	id       uint64
	sequence uint64 // of the last block
	halves   [2]half
	active   int
	// first is the oldest block that is safe from being overwritten, and activeFirst that of the
	// active half.
	first, activeFirst uint64
	witness            witness
}

type half struct {
	file  vfs.File
	size  int64
	zeros int64 // written after size, and not yet synced
	at    int64
}

// zeroBytes is how much a file is filled by at a time.
const zeroBytes = 1 << 20

// Create makes the two files, durably, in place of any that are there: nobody may need what they hold. id is random. Blocks go
// past the page cache where the file system lets them: nobody reads them before the next start, and the copy costs.
func Create(fsys vfs.FS, dir string, halfBytes int64, id uint64) (*Journal, error) {
	j := &Journal{fs: fsys, dir: dir, id: id, first: 1, activeFirst: 1}
	err := j.create(halfBytes)
	if err != nil {
		return nil, errors.Join(err, j.Remove()) // on a full disk they would be in the way
	}
	return j, nil
}

func (j *Journal) create(halfBytes int64) error {
	for i, name := range Names {
		err := j.open(i, name, halfBytes, vfs.Direct)
		if err != nil && vfs.Refused(err) {
			err = j.open(i, name, halfBytes, 0)
		}
		if err != nil {
			return err
		}
	}
	return j.fs.SyncDir(j.dir)
}

// open makes one file, with a flag.
func (j *Journal) open(half int, name string, bytes int64, flag vfs.Flag) error {
	f, err := j.fs.OpenFile(filepath.Join(j.dir, name), vfs.Create|vfs.Truncate|flag)
	if err != nil {
		return err
	}
	j.halves[half].file = f
	if err = j.grow(half, bytes); err != nil && vfs.Refused(err) {
		err = errors.Join(err, f.Close())
		j.halves[half].file = nil
	}
	return err
}

var zeros = sync.OnceValue(func() []byte { return vfs.AlignedBytes(zeroBytes) })

// WriteZeros sends so many zeros to the volume, after the end of a half. They are part of it after
// SyncZeros. Both may run beside a Write, if half is not the active one and stays so.
func (j *Journal) WriteZeros(half int, bytes int64) error {
	h := &j.halves[half]
	for left := pad(bytes); left > 0; left -= zeroBytes {
		at, n := h.size+h.zeros, min(left, zeroBytes)
		_, err := h.file.WriteAt(zeros()[:n], at)
		if err != nil {
			return h.dropZeros(err)
		}
		h.zeros += n
	}
	return nil
}

// SyncZeros durably adds the written zeros to a half.
func (j *Journal) SyncZeros(half int) error {
	h := &j.halves[half]
	if err := h.file.Datasync(); err != nil {
		return h.dropZeros(err)
	}
	h.size += h.zeros
	h.zeros = 0
	return nil
}

// dropZeros gives their space back after an error: on a full disk the logs need it.
func (h *half) dropZeros(cause error) error {
	h.zeros = 0
	return errors.Join(cause, h.file.Truncate(h.size))
}

func (j *Journal) grow(half int, moreBytes int64) error {
	if err := j.WriteZeros(half, moreBytes); err != nil {
		return err
	}
	return j.SyncZeros(half)
}

// GrowSparse durably adds a hole to a half, and writes only its last block. That suits a network
// volume, where the zeros would cost as much as records and make no later write cheaper.
func (j *Journal) GrowSparse(half int, moreBytes int64) error {
	j.halves[half].zeros += max(pad(moreBytes)-Alignment, 0)
	return j.grow(half, Alignment)
}

// HasDiskFor says that a half may take so many bytes: on a small volume the logs need them.
func (j *Journal) HasDiskFor(bytes int64) bool {
	_, usable, err := j.fs.Usage(j.dir)
	return err == nil && bytes <= usable/commitJournalDiskShare
}

// ID tells this journal from any other one of the directory.
func (j *Journal) ID() uint64 { return j.id }

// Sequence is the number of the last block.
func (j *Journal) Sequence() uint64 { return j.sequence }

// Active is the half that is being written.
func (j *Journal) Active() int { return j.active }

// Room is how much of the active half is left.
func (j *Journal) Room() int64 { return j.halves[j.active].size - j.halves[j.active].at }

// Size is how much a half holds.
func (j *Journal) Size(half int) int64 { return j.halves[half].size }

// Turn goes on with the other half. Nobody may need what that one holds.
func (j *Journal) Turn() {
	j.active = 1 - j.active
	j.halves[j.active].at = 0
	j.first, j.activeFirst = j.activeFirst, j.sequence+1
}

// Write makes a block durable. It needs Room for it. After an error the journal must not be written again: what the files hold
// is known only to a reader.
func (j *Journal) Write(b *Block) error {
	h := &j.halves[j.active]
	bytes := b.finish(j.id, j.sequence+1)
	if int64(len(bytes)) > h.size-h.at {
		panic(fmt.Sprintf("journal: a block of %d bytes, %d are left", len(bytes), h.size-h.at))
	}
	if err := j.beforeOverwrite(); err != nil {
		return err
	}
	if err := h.file.WriteSync(bytes, h.at); err != nil {
		return err
	}
	j.sequence++
	h.at += int64(len(bytes))
	if j.witness.synced.last < j.activeFirst {
		j.witness.write(j.blocks(), true)
	}
	return nil
}

// Probe durably writes zeros where the next block will be, which takes as long as a small block
// does. It needs Room for one. No error of it harms the journal.
func (j *Journal) Probe() error {
	if err := j.beforeOverwrite(); err != nil {
		return err
	}
	h := &j.halves[j.active]
	return h.file.WriteSync(zeros()[:Alignment], h.at)
}

// Linked says that the file of the last block still has a name: what is durable in one without is gone with this process.
func (j *Journal) Linked() (bool, error) { return j.halves[j.active].file.Linked() }

// Close closes the files. It is idempotent: a removal that failed is tried again.
func (j *Journal) Close() error {
	var errs []error
	for i := range j.halves {
		h := &j.halves[i]
		if h.file != nil {
			errs = append(errs, h.file.Close())
		}
		h.file = nil
	}
	if j.witness.file != nil {
		errs = append(errs, j.witness.file.Close())
		j.witness.file = nil
	}
	return errors.Join(errs...)
}

// Remove removes the files of a journal that nobody needs any more; the older half first, because what the newer one says of
// its entries must not be lost before them.
func (j *Journal) Remove() error {
	return errors.Join(j.Close(), remove(j.fs, j.dir, 1-j.active))
}

func remove(fsys vfs.FS, dir string, older int) error {
	if err := Unmark(fsys, dir); err != nil {
		return err
	}
	if err := RemoveSummaries(fsys, dir); err != nil {
		return err
	}
	for _, half := range []int{older, 1 - older} {
		if err := vfs.RemoveIfExists(fsys, filepath.Join(dir, Names[half])); err != nil {
			return err
		}
	}
	return fsys.SyncDir(dir)
}
