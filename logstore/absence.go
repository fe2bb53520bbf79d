package logstore

import (
	"fmt"

	"kaas/internal/base/absence"
	"kaas/logstore/checkpoint"
)

// This file tells a continuous backup why records leave the volume. A deletion goes on without its note,
// because the backup then only keeps too much. A partition that has lost records stays offline without it.

func (s *Store) absences() absence.Notes { return absence.At(s.fs, s.known.Home()) }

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

// noteRecreated notes the loss of all records that d lists for p.
func (p *Partition) noteRecreated(d *logDir, topicID [16]byte) error {
	listed, _ := d.Listed(checkpoint.Key{Topic: p.topic, Partition: p.id})
	return p.noteLost(topicID, listed.LogStart, listed.EndOffset)
}

// noteLost makes the backup keep its copy of the offsets [from, to).
func (p *Partition) noteLost(topicID [16]byte, from, to int64) error {
	if from >= to {
		return nil
	}
	if err := p.store.absences().NoteLost(absence.Log{TopicID: topicID, Index: p.id}, absence.Range{From: from, To: to}); err != nil {
		return fmt.Errorf("the offsets %d to %d are lost, and the note that makes the backup keep its copy cannot be written: %w", from, to-1, err)
	}
	return nil
}
