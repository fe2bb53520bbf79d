package backup

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"

	"golang.org/x/sys/unix"

	"kaas/logstore/journal"
)

// journalCopyHalfBytes is the address space for one half of a journal, four times its largest size.
const journalCopyHalfBytes = 256 << 20

// journalCopy keeps another broker's commit journal in a mapped local file, whose pages the kernel
// can reclaim. In the heap, each broker of the cluster would take up to 128 MiB of the archiver's.
type journalCopy struct {
	dir    string
	logger *slog.Logger

	file   *os.File
	mapped []byte
	warned bool
}

// newJournalFollower keeps the journal in the heap if dir is empty.
func newJournalFollower(dir string, logger *slog.Logger) *journal.Follower {
	if dir == "" {
		return new(journal.Follower)
	}
	return &journal.Follower{Keep: (&journalCopy{dir: dir, logger: logger}).keep}
}

// keep implements journal.Follower.Keep.
func (c *journalCopy) keep(half int, at int64, block []byte) []byte {
	if at+int64(len(block)) > journalCopyHalfBytes {
		return nil
	}
	at += int64(half) * journalCopyHalfBytes
	err := c.open()
	if err == nil {
		_, err = c.file.WriteAt(block, at)
	}
	if err == nil {
		return c.mapped[at:][:len(block)]
	}
	if !c.warned {
		c.warned = true
		c.logger.Warn("the backup keeps a broker's commit journal in memory, outside the budget; "+
			"give object.storage.cache.dir 128 MiB of local disk for each broker and volume",
			"directory", c.dir, "error", err)
	}
	return nil
}

func (c *journalCopy) open() error {
	if c.file != nil {
		return nil
	}
	file, err := os.CreateTemp(c.dir, ".kaas-journal-")
	if err != nil {
		return err
	}
	if err := os.Remove(file.Name()); err != nil {
		return errors.Join(err, file.Close())
	}
	c.mapped, err = unix.Mmap(int(file.Fd()), 0, 2*journalCopyHalfBytes, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		return errors.Join(fmt.Errorf("mapping %s: %w", file.Name(), err), file.Close())
	}
	c.file = file
	// A round may still read a log through the follower after its directory has left the scanner. So
	// the mapping lasts as long as the follower is reachable, as the file does.
	runtime.AddCleanup(c, func(mapped []byte) { _ = unix.Munmap(mapped) }, c.mapped)
	return nil
}
