package logstore

import "kaas/logstore/volume"

// This file tells a continuous backup why records leave the volume. A deletion goes on without its note,
// because the backup then only keeps too much. Package reopen notes losses.

func (s *Store) absences() volume.Absences { return volume.AbsencesAt(s.fs, s.known.Home()) }

// notePurged lets the backup drop a topic.
func (s *Store) notePurged(topicID [16]byte) {
	if topicID == [16]byte{} {
		return
	}
	if notes := s.absences(); notes.NotePurged(topicID) != nil { // on a full disk, the next partition's attempt may find room
		s.logger.Warn("cannot record the deletion of a topic, so its records stay in the bucket; create this empty file", "file", notes.PurgedPath(topicID))
	}
}

// noteCreated keeps the purge of an earlier topic with this id from counting for the new one.
func (s *Store) noteCreated(topicID [16]byte) {
	notes := s.absences()
	if err := notes.NoteCreated(topicID); err != nil {
		s.logger.Warn("a loss of this topic's directories could pass for its deletion; remove this file if it exists", "file", notes.PurgedPath(topicID), "error", err)
	}
}
