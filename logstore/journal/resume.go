package journal

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"path/filepath"

	"kaas/internal/vfs"
)

// A start can go on writing the journal that it has replayed. The logs then need no sync before
// they serve, because the journal keeps their records durable as it did before the crash.

// Resumable reports whether both halves are there, with one chain of blocks, and are no larger
// than maxHalfBytes. The directory must also be marked.
func (c *Contents) Resumable(maxHalfBytes int64) bool {
	for _, e := range c.extents {
		if !e.found || e.cut || e.sizeBytes > maxHalfBytes || e.sizeBytes%Alignment != 0 {
			return false
		}
	}
	end := c.newest.extent
	return c.Blocks > 0 && !c.Gap && end.sizeBytes-end.usedBytes >= 2*Alignment // see extent.cut
}

// ConfirmEnd must succeed before Resume. It may run beside a replay.
//
// It makes the last block durable and reads it back, because the previous process may have been
// killed during its write, or seen that fail. It also makes sure that no newer block follows a
// damaged one, since the next blocks could join it to the chain.
func (c *Contents) ConfirmEnd() error {
	if err := c.sync(); err != nil {
		return err
	}
	half, end := c.newestHalf(), c.newest.extent
	last := make([]byte, end.usedBytes-end.lastAt)
	if _, err := c.files[half].ReadAt(last, end.lastAt); err != nil {
		return err
	}
	h, err := decodeHeader(last)
	if err != nil || h.sequence != c.newest.last || int(h.length) > len(last) {
		return fmt.Errorf("block %d has changed", c.newest.last)
	}
	last = last[:h.length]
	if err := decode(last, h, func(*Entry, int, int) {}); err != nil {
		return err
	}
	name := filepath.Join(c.dir, Names[half])
	if err := vfs.CheckOnDisk(c.fs, name, vfs.ExpectBytes(end.lastAt, last)); err != nil {
		return err
	}
	for i, f := range c.files {
		at, err := findNewer(f, c.extents[i].usedBytes, c.newest)
		if err != nil {
			return err
		}
		if at >= 0 {
			return fmt.Errorf("%s has an unreachable block at %d", Names[i], at)
		}
	}
	return nil
}

func (c *Contents) newestHalf() int {
	if newer := 1 - c.older; c.extents[newer].usedBytes > 0 {
		return newer
	}
	return c.older
}

// Resume returns the journal for writing after its last block, and closes c if it succeeds. It
// needs O_DIRECT, without which a file that is in use cannot be read back.
func (c *Contents) Resume() (*Journal, error) {
	j := &Journal{fs: c.fs, dir: c.dir, id: c.newest.id, sequence: c.newest.last, active: c.newestHalf()}
	j.first, j.activeFirst = c.unbrokenFrom, c.newest.first
	for i, name := range Names {
		f, err := c.fs.OpenFile(filepath.Join(c.dir, name), vfs.Direct)
		if err != nil {
			return nil, errors.Join(err, j.Close())
		}
		j.halves[i] = half{file: f, size: c.extents[i].sizeBytes, at: c.extents[i].usedBytes}
	}
	// An empty block tells the files of this run from a copy of them as the crash left them.
	var empty Block
	empty.Reset()
	err := j.witness.open(c.fs, c.dir)
	if err == nil {
		err = j.Write(&empty)
	}
	if err := cmp.Or(err, j.witness.err); err != nil {
		return nil, errors.Join(err, j.Close())
	}
	_ = c.Close() // only read from
	return j, nil
}

// Ends yields, for each log that has entries, one that has only its name and its last end offset.
func (c *Contents) Ends() iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		seen := map[key]bool{}
		for _, half := range c.entries {
			for k := range half {
				if seen[k] {
					continue
				}
				seen[k] = true
				entries := c.entriesOf(k.topic, k.partition)
				for i, e := range entries {
					if i+1 < len(entries) && entries[i+1].topicID == e.topicID {
						continue
					}
					if !yield(Entry{Topic: k.topic, Partition: k.partition, TopicID: e.topicID.Value(), EndOffset: e.EndOffset}) {
						return
					}
				}
			}
		}
	}
}
