package groupcommit

import "kaas/internal/limits"

// Sizes follows how much the commits of a log take. It has no lock: its owner's lock guards it.
type Sizes struct{ meanBytes int64 }

// Large notes a commit of so many bytes, and says that it is one for the log's own files instead of a journal. So is a small one
// among large ones: the next sync of the files, which is about to come, would write its bytes a second time. One large commit
// among small ones changes nothing for those.
func (s *Sizes) Large(bytes int64) bool {
	const most = limits.CommitJournalEntryBytes
	s.meanBytes += (min(bytes, 3*most) - s.meanBytes) / 4
	return bytes > most || s.meanBytes > most*3/4
}
