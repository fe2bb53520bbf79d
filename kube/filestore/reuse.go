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
	if err := s.writable(); err != nil {
		return err
	}
	before := s.journal.retired
	s.journal.retired = slices.DeleteFunc(slices.Clone(before), func(line retiredTopic) bool {
		id, _ := line.departure()
		return slices.Contains(ids, id)
	})
	if len(s.journal.retired) < len(before) {
		// A start that found such a line would delete the new topic's records.
		s.journal.stale = true
		if err := s.journal.flush(); err != nil {
			s.journal.retired = before
			return fmt.Errorf("the resource journal cannot be written: %w", err)
		}
	}
	for _, id := range ids {
		delete(s.retired, id)
	}
	return nil
}
