package journal

import (
	"bytes"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"kaas/internal/crc32c"
	"kaas/internal/vfs"
)

// The problem: the halves cannot show that blocks were taken from them. Zeros are also what follows
// the last block, and an older copy is also what an earlier crash would have left.
//
// So the file vfs.MarkName is a witness: it names a range of blocks that the halves must have.
// Two rules keep it true after any crash:
//
//  1. The end of the range is written only after that block is durable. It needs no sync, because an
//     earlier end is true too. It gets one for the first block of each half and of each run, so that
//     not even a power failure hides the loss of a whole half.
//  2. The start of the range is moved past a half, and synced, before that half is overwritten.

// ErrWitness says that a block was not written, because the witness could not be.
var ErrWitness = errors.New("cannot update " + vfs.MarkName)

// blockRange is the content of the witness. A field is 0 if it is not known.
type blockRange struct{ id, first, last uint64 }

const (
	// endBytes is the first line, with the id and the last block. v0.7.0 has written only that.
	endBytes     = 34
	witnessBytes = endBytes + 26
)

func (r blockRange) appendTo(b []byte) []byte {
	b = append(appendHex(b, r.id, 8), ' ')
	b = append(appendHex(b, r.last, 8), '\n')
	b = append(appendHex(b, r.first, 8), ' ')
	return append(appendHex(b, uint64(crc32c.Sum(b)), 4), '\n')
}

// appendHex appends the last bytes of n. Unlike fmt, it does not allocate.
func appendHex(b []byte, n uint64, size int) []byte {
	var all [8]byte
	binary.BigEndian.PutUint64(all[:], n)
	return hex.AppendEncode(b, all[8-size:])
}

func decodeRange(text []byte) (r blockRange) {
	if len(text) == 0 {
		return r
	}
	fields, _ := fmt.Sscanf(string(text), "%016x %016x\n%016x", &r.id, &r.last, &r.first)
	if fields == 2 && len(text) == endBytes || bytes.Equal(text, r.appendTo(nil)) {
		return r
	}
	return blockRange{last: 1} // even a torn write has followed a durable block
}

func readWitness(fsys vfs.FS, dir string) (blockRange, error) {
	text, err := vfs.ReadFile(fsys, filepath.Join(dir, vfs.MarkName), Alignment)
	if errors.Is(err, fs.ErrNotExist) {
		return blockRange{}, nil
	}
	return decodeRange(text), err
}

// witness writes the file. Without one, as in a partition's directory, it does nothing.
type witness struct {
	file vfs.File
	text [witnessBytes]byte
	// synced is the last range that was made durable.
	synced blockRange
	// err is the first failure. No later sync of the file would count.
	err error
}

func (w *witness) open(fsys vfs.FS, dir string) (err error) {
	w.file, err = fsys.OpenFile(filepath.Join(dir, vfs.MarkName), 0)
	return err
}

func (w *witness) write(r blockRange, durably bool) {
	if w.file == nil || w.err != nil {
		return
	}
	_, err := w.file.WriteAt(r.appendTo(w.text[:0]), 0)
	if err == nil && durably {
		err = w.file.Datasync()
		w.synced = r
	}
	if err != nil {
		w.err = fmt.Errorf("%w: %w", ErrWitness, err)
	}
}

// Mark marks the directory of a new journal, which has a witness from then on.
func (j *Journal) Mark() error {
	if err := SetMark(j.fs, j.dir, j.id); err != nil {
		return err
	}
	return j.witness.open(j.fs, j.dir)
}

func (j *Journal) blocks() blockRange { return blockRange{j.id, j.first, j.sequence} }

// Note tells the witness of the last block, without a sync. The next Write reports a failure.
func (j *Journal) Note() { j.witness.write(j.blocks(), false) }

// beforeOverwrite keeps rule 2.
func (j *Journal) beforeOverwrite() error {
	if synced := j.witness.synced; synced.last != 0 && synced.first != j.first {
		j.witness.write(j.blocks(), true)
	}
	return j.witness.err
}

// lacksBlocks reports whether c lacks blocks of the journal with this id, or of any if that is 0.
//
// The witness was read before the halves, so an owner that still writes can only have added blocks,
// unless it has begun a half again. Then it has moved the start of the range before.
func (c *Contents) lacksBlocks(fsys vfs.FS, id uint64) (bool, error) {
	wanted := c.witnessed
	if c.witnessErr != nil || id != 0 && wanted.id != 0 && wanted.id != id {
		return false, c.witnessErr
	}
	foreign := wanted.id != 0 && wanted.id != c.newest.id
	lacksStart := wanted.first != 0 && (foreign || c.unbrokenFrom > wanted.first)
	if !lacksStart && c.newest.last >= wanted.last {
		return false, nil
	}
	if !lacksStart && c.Torn {
		// A damaged block amid intact ones leaves a gap in each log, and needs no repair.
		if name, _, err := FindUnreachable(fsys, c.dir); name != "" || err != nil {
			return false, err
		}
	}
	now, err := readWitness(fsys, c.dir)
	return err == nil && now.id == wanted.id && now.first == wanted.first, err
}
