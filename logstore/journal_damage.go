package logstore

import (
	"errors"
	"fmt"

	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/recovery"
	"kaas/logstore/volume"
)

// checkJournalFiles refuses a journal that was deleted or cut short since the crash.
func (s *Store) checkJournalFiles(d *logDir, c *journal.Contents) error {
	loss, err := volume.FindJournalLoss(s.fs, d.path, c)
	if err == nil {
		err = loss.Err()
	}
	if err != nil && c != nil {
		return errors.Join(err, c.Close())
	}
	return err
}

// checkJournalDamage tells a damaged block from one that a crash has torn, which is always the last.
// The replay ends there, and the later blocks may have the only copy of acknowledged records of any
// partition. So all go on behind a gap, and the file gets a second name, which outlives the journal.
func (s *Store) checkJournalDamage(d *logDir, c *journal.Contents, partitions []volume.Partition) error {
	if c == nil || !c.Torn {
		return nil
	}
	name, position, err := journal.FindUnreachable(s.fs, d.path)
	if err != nil {
		s.logger.Error("cannot check the rest of the commit journal", "dir", d.path, "error", err)
	}
	if name == "" || err != nil {
		return nil
	}
	for _, p := range partitions {
		if err := recovery.NoteGap(s.fs, p.Path, p.Key.Topic); err != nil {
			return errors.Join(err, c.Close())
		}
	}
	d.Losses.Gaps.Add(1)
	aside := fmt.Sprintf("%s.%d%s", name, s.nowMs(), layout.DamagedSuffix)
	s.logger.Error("a block of the commit journal is damaged: the newest records may be lost",
		"file", name, "before", position, "setAside", aside)
	if err := s.fs.Link(name, aside); err != nil {
		s.logger.Error("cannot set the damaged commit journal aside", "file", name, "error", err)
	}
	return nil
}
