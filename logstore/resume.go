package logstore

import (
	"errors"
	"fmt"

	"kaas/internal/parallel"
	"kaas/logstore/commit"
	"kaas/logstore/journal"
)

// After a crash, syncing each log that the journal has entries of and reading it back takes seconds
// on a rented volume. The journal already makes those records durable. So a start writes them into
// the page cache, and goes on with the same journal, whose usual write-back syncs the logs.
//
// The entries then outlive the start, and the next one may replay them again. That is safe only
// while each belongs to a log that is served, still has its bytes, and can cancel it. After anything
// unusual, the start therefore syncs all logs and removes the journal.

var errIrregular = errors.New("a partition is missing, has lost records, or could not be opened or written")

// mayResume decides before the recovery whether that can leave logs unsynced. c may be nil.
func (s *Store) mayResume(d *logDir, c *journal.Contents) bool {
	if c == nil || s.Shared() || s.OnNetwork() || !c.Resumable(d.Commits.HalfBytes) {
		return false
	}
	if marked, err := journal.Marked(s.fs, d.path); !marked || err != nil {
		return false
	}
	// The logs must find space for both halves, which a copy-on-write file system tells only a sync.
	_, usableBytes, err := s.fs.Usage(d.path)
	return err == nil && usableBytes >= 4*d.Commits.HalfBytes
}

// resumeJournal goes on with c unless there is an obstacle. Otherwise it syncs the logs, and
// returns false.
func (s *Store) resumeJournal(d *logDir, c *journal.Contents, obstacle error) bool {
	if obstacle == nil {
		obstacle = s.resume(d, c)
	}
	if obstacle == nil {
		s.logger.Info("commit journal applied", "dir", d.path, "blocks", c.Blocks, "torn", c.Torn)
		return true
	}
	s.logger.Debug("the commit journal is replaced", "dir", d.path, "reason", obstacle)
	workers := parallel.NewGroup(s.options.FlushWorkers)
	for _, l := range s.waitingForSpace(d) {
		workers.Go(func() { l.Announce(l.Sync()) })
	}
	workers.Wait()
	return false
}

func (s *Store) resume(d *logDir, c *journal.Contents) error {
	if c.Stale() > 0 {
		return errors.New("it has entries that do not match their logs")
	}
	var members []*commit.Member
	for e := range c.Ends() {
		p := s.Get(e.Topic, e.Partition)
		// A log without a topic id is about to get one, which its entries lack.
		if p == nil || p.logDir() != d || p.TopicID != e.TopicID || p.TopicID == [16]byte{} ||
			p.DurableOffset() < e.EndOffset {
			return fmt.Errorf("no log has the entries of %s-%d", e.Topic, e.Partition)
		}
		members = append(members, p.Commits())
	}
	j, err := c.Resume()
	if err != nil {
		return err
	}
	d.Commits.Resume(j, members)
	return nil
}
