package logstore

import (
	"errors"
	"fmt"

	"kaas/logstore/journal"
	"kaas/logstore/layout"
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

// reportJournalDamage tells a damaged block from one that a crash has torn, which is always the last.
// The replay has ended there, and the later blocks may have the only copy of acknowledged records.
// So the file gets a second name, which outlives the journal.
func (s *Store) reportJournalDamage(d *logDir) {
	name, position, err := journal.FindUnreachable(s.fs, d.path)
	if err != nil {
		s.logger.Error("cannot check the rest of the commit journal", "dir", d.path, "error", err)
	}
	if name == "" || err != nil {
		return
	}
	d.Losses.Gaps.Add(1)
	aside := fmt.Sprintf("%s.%d%s", name, s.nowMs(), layout.DamagedSuffix)
	s.logger.Error("a block of the commit journal is damaged: the newest records may be lost, "+
		"and their offsets used again", "file", name, "before", position, "setAside", aside)
	if err := s.fs.Link(name, aside); err != nil {
		s.logger.Error("cannot set the damaged commit journal aside", "file", name, "error", err)
	}
}
