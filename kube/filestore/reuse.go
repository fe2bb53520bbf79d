//go:build linux

package filestore

import (
	"fmt"
	"slices"

	"kaas/meta"
)

// ReleaseTopicIDs durably forgets that topics with these ids have gone, so that new resources can
// have them. The caller has made sure that nothing is left of those topics.
func (s *Store) ReleaseTopicIDs(ids []meta.UUID) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if err := s.index.writable(); err != nil {
		return err
	}
	before := s.index.journal.retired
	s.index.journal.retired = slices.DeleteFunc(slices.Clone(before), func(line retiredTopic) bool {
		id, _ := line.departure()
		return slices.Contains(ids, id)
	})
	if len(s.index.journal.retired) < len(before) {
		// A start that found such a line would delete the new topic's records.
		s.index.journal.stale = true
		if err := s.index.journal.flush(); err != nil {
			s.index.journal.retired = before
			return fmt.Errorf("the resource journal cannot be written: %w", err)
		}
	}
	for _, id := range ids {
		delete(s.index.retired, id)
	}
	return nil
}
