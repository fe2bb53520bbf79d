package logstore

import (
	"fmt"

	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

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
