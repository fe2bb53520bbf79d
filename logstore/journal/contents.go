package journal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync/atomic"
	"unique"

	"kaas/internal/crc32c"
	"kaas/internal/vfs"
)

// Contents is what the files of a journal hold.
type Contents struct {
	fs      vfs.FS
	dir     string
	files   [2]vfs.File        // nil: missing
	older   int                // the half that was written first
	entries [2]map[key]*packed // by half
	extents [2]extent
	newest  chain // the one with the last block, without its entries
	// unbrokenFrom is the block from which none is missing up to the last.
	unbrokenFrom uint64
	// witnessed is what the witness said before the halves were read.
	witnessed  blockRange
	witnessErr error
	// Blocks is how many there are, Torn whether one follows that does not hold, as a crash leaves it.
	Blocks int
	Torn   bool
	// Gap says that blocks between two others are missing: the disk lost what it had synced.
	Gap bool
	// Logger is told of the segments that Apply replaces and the entries that it skips. It may be nil.
	Logger *slog.Logger
	// stale counts entries that are older than the log they are of, see stands.
	stale atomic.Int64
}

type key struct {
	topic     string
	partition int32
}

// stored is an Entry of a known partition, with its bytes at [at, at+n) of a half.
type stored struct {
	topicID                         unique.Handle[[16]byte]
	BaseOffset, Position, EndOffset int64
	firstOffset                     int64 // EndOffset if it has no batch
	at                              int64
	n                               int
	sum                             uint32 // of its bytes
	half                            uint8
	forget                          bool
}

// chain is the blocks of one half that belong together: numbered without a gap from its beginning.
type chain struct {
	first, last uint64 // 0: none
	id          uint64
	torn        bool
	entries     map[key]*packed
	extent      extent
}

// extent is what a read has seen of the length of a half.
type extent struct {
	found     bool
	sizeBytes int64
	id        uint64 // of its blocks; 0: it has none
	// lastAt is the position of the chain's last block, and usedBytes that of the next.
	lastAt, usedBytes int64
	// cut says that the file ends inside its chain. In a log directory a half is never empty, a block
	// is written only where the file has synced room for it, and only forgets use the last page.
	cut bool
}

// Load reads a journal up to the block with the number last, which may be one that is being written. Nil: there is none.
// Close it.
func Load(fsys vfs.FS, dir string, last uint64) (*Contents, error) {
	return load(fsys, fsys, dir, last)
}

// load reads the halves through fsys, and the witness through witnessFS.
func load(fsys, witnessFS vfs.FS, dir string, last uint64) (*Contents, error) {
	c := &Contents{fs: fsys, dir: dir}
	c.witnessed, c.witnessErr = readWitness(witnessFS, dir)
	var chains [2]chain
	for i, name := range Names {
		f, err := fsys.OpenFile(filepath.Join(dir, name), vfs.ReadOnly)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return nil, errors.Join(err, c.Close())
		}
		c.files[i] = f
		if chains[i], err = readHalf(f, i, last); err != nil {
			return nil, errors.Join(fmt.Errorf("%s: %w", filepath.Join(dir, name), err), c.Close())
		}
	}
	if c.files[0] == nil && c.files[1] == nil {
		return nil, nil
	}
	if chains[1].first != 0 && (chains[0].first == 0 || chains[1].first < chains[0].first) {
		c.older = 1
	}
	a, b := &chains[c.older], &chains[1-c.older]
	c.Gap = a.first != 0 && b.first != 0 && (a.last+1 != b.first || a.id != b.id)
	for _, h := range []*chain{a, b} {
		if h.first != 0 {
			c.Blocks += int(h.last - h.first + 1)
			c.Torn = h.torn
			if c.unbrokenFrom == 0 || c.Gap {
				c.unbrokenFrom = h.first
			}
			c.newest = chain{first: h.first, last: h.last, id: h.id, extent: h.extent}
		}
	}
	c.extents = [2]extent{chains[0].extent, chains[1].extent}
	c.entries = [2]map[key]*packed{chains[0].entries, chains[1].entries}
	return c, nil
}

// entriesOf returns the entries of a partition that are not forgotten, oldest first.
func (c *Contents) entriesOf(topic string, partition int32) []stored {
	k := key{topic, partition}
	older := c.entries[c.older][k].appendTo(nil)
	return c.entries[1-c.older][k].appendTo(older)
}

// readHalf follows the chain of one file.
func readHalf(f vfs.File, half int, last uint64) (c chain, err error) {
	size, err := f.Size()
	if err != nil {
		return c, err
	}
	c.entries = map[key]*packed{}
	c.extent = extent{found: true, sizeBytes: size}
	var b []byte
	at, forgot := int64(0), false
	for size-at >= headerBytes {
		var head [headerBytes]byte
		if _, err := f.ReadAt(head[:], at); err != nil {
			return c, err
		}
		h, err := decodeHeader(head[:])
		if err != nil || c.first != 0 && (h.id != c.id || h.sequence != c.last+1) || h.sequence == 0 || h.sequence > last {
			return c, nil // the end: zeroes, or a block of an earlier use of the half
		}
		if int64(h.length) > size-at {
			c.torn, c.extent.cut = true, true
			return c, nil
		}
		if cap(b) < int(h.length) {
			b = make([]byte, h.length)
		}
		b = b[:h.length]
		if _, err := f.ReadAt(b, at); err != nil && err != io.EOF {
			return c, err
		}
		err = decode(b, h, func(e *Entry, in, n int) {
			forgot = e.Forget
			k := key{e.Topic, e.Partition}
			if c.entries[k] == nil {
				c.entries[k] = new(packed)
			}
			firstOffset := e.EndOffset
			if n >= batchPrefix {
				firstOffset = int64(binary.BigEndian.Uint64(b[in:]))
			}
			c.entries[k].add(stored{
				topicID: unique.Make(e.TopicID), forget: e.Forget,
				BaseOffset: e.BaseOffset, Position: e.Position, EndOffset: e.EndOffset,
				half: uint8(half), at: at + int64(in), n: n,
				firstOffset: firstOffset, sum: crc32c.Sum(b[in : in+n]),
			})
		})
		if errors.Is(err, errNoBlock) {
			c.torn = true
			return c, nil
		}
		if err != nil {
			return c, fmt.Errorf("block %d at %d: %w", h.sequence, at, err)
		}
		if c.id = h.id; c.first == 0 {
			c.first = h.sequence
		}
		c.last, c.extent.id = h.sequence, h.id
		c.extent.lastAt = at
		at += pad(int64(h.length))
		c.extent.usedBytes = at
	}
	c.extent.cut = at != size || !forgot
	return c, nil
}

// Has says that there are bytes of a partition.
func (c *Contents) Has(topic string, partition int32) bool {
	return len(c.entriesOf(topic, partition)) > 0
}

// sync makes the last block durable before its records are served from it. A process that was
// killed may have written it and no more.
func (c *Contents) sync() error {
	var errs []error
	for _, f := range c.files {
		if f != nil {
			errs = append(errs, f.Datasync())
		}
	}
	return errors.Join(errs...)
}

// Extract writes what there is of a partition as a journal of its own into another directory, durably. id is random.
func (c *Contents) Extract(topic string, partition int32, dir string, id uint64) error {
	var b Block
	entries := c.entriesOf(topic, partition)
	size := int64(0)
	for _, e := range entries {
		b.Reset()
		size += b.Room(topic, e.n)
	}
	j, err := Create(c.fs, dir, size, id)
	if err != nil {
		return err
	}
	for _, e := range entries {
		b.Reset()
		entry := Entry{
			Topic: topic, TopicID: e.topicID.Value(), Partition: partition,
			BaseOffset: e.BaseOffset, Position: e.Position, EndOffset: e.EndOffset,
		}
		if _, err = c.files[e.half].ReadAt(b.Add(&entry, e.n), e.at); err == nil {
			err = j.Write(&b)
		}
		if err != nil {
			return errors.Join(err, j.Remove())
		}
	}
	return j.Close()
}

// Close closes the files.
func (c *Contents) Close() error {
	var errs []error
	for i, f := range c.files {
		if f != nil {
			errs = append(errs, f.Close())
		}
		c.files[i] = nil
	}
	return errors.Join(errs...)
}

// Remove removes the files, when everything of them was applied.
func (c *Contents) Remove() error {
	return errors.Join(c.Close(), remove(c.fs, c.dir, c.older))
}
