//go:build linux

package filestore

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"kaas/meta"
)

// A resource goes in one of two ways, and the store remembers which. Delete is an instruction: the topic's id
// is retired and its records are destroyed. A file that is removed may be an accident: Options.VetRemoval may
// refuse it, and the topic's id may come back while Options.Restorable says that its records exist.
// DeleteUnchanged of a topic counts as the removal of its file.

// departure says how a topic's resource went. The zero value means that the store knows of none.
type departure uint8

const (
	deletedByRequest departure = iota + 1
	fileRemoved
)

// departure reads the line of a topic that has gone.
func (e *journalEntry) departure() (meta.UUID, departure) {
	if !e.TopicID.IsZero() {
		return e.TopicID, deletedByRequest
	}
	return e.RemovedTopicID, fileRemoved
}

// noteDeparture records in the journal that a resource has gone.
func (x *index) noteDeparture(key resourceKey, object meta.Object, how departure) error {
	if entry := x.journal.entries[key]; entry != nil && key.Kind == meta.KindBrokerConfig && how == fileRemoved {
		lost := *entry // see MissingBrokerConfigs
		lost.LostSince = x.options.Clock()
		return x.journal.put(&lost, false)
	}
	line := &journalEntry{Kind: key.Kind, Name: key.Name, Deleted: true}
	if topic, ok := object.(*meta.KafkaTopic); ok && x.ids[topic.Status.TopicID] == key {
		id := topic.Status.TopicID
		delete(x.ids, id)
		x.trimRetired()
		x.retire(id, how)
		if how == deletedByRequest {
			line.TopicID = id
		} else {
			line.RemovedTopicID = id
		}
	} else if x.journal.entries[key] == nil {
		return nil
	}
	return x.journal.put(line, false)
}

// shareBytesPerRetiredID lets the store remember twice as many deleted topics as fit into the share.
// One takes 100 bytes and its name.
const shareBytesPerRetiredID = 4 << 10

// trimRetired forgets the older half of the retired ids when there are too many for the memory limit.
func (x *index) trimRetired() {
	memory, lines := x.options.Memory, x.journal.retired
	if memory == nil || int64(len(lines)) < memory.Share.PlannedBytes()/shareBytesPerRetiredID {
		return
	}
	for _, line := range lines[:len(lines)/2] {
		delete(x.retired, line.id)
	}
	x.journal.retired = slices.Clone(lines[len(lines)/2:])
	for _, line := range x.journal.retired { // an id can have a line in each half
		x.retired[line.id] = line.how
	}
}

// noteNewID frees the id that a resource had before `kaas trash restore --replace` gave it another.
func (x *index) noteNewID(before meta.Object, topic *meta.KafkaTopic) {
	if old, ok := before.(*meta.KafkaTopic); ok && old.Status.TopicID != topic.Status.TopicID && x.ids[old.Status.TopicID] == keyOf(topic) {
		delete(x.ids, old.Status.TopicID)
		x.retire(old.Status.TopicID, fileRemoved)
	}
}

// isRetired reports whether a new resource must give up the topic id in its status.
func (x *index) isRetired(topic *meta.KafkaTopic) bool {
	how := x.retired[topic.Status.TopicID]
	if how != fileRemoved {
		return how == deletedByRequest
	}
	// A topic that has taken the name keeps it. A resource that the journal knows was restored before this start.
	nameTaken := x.claims[claimOf(topic)] > 0 && x.journal.entries[keyOf(topic)] == nil
	return nameTaken || !x.restorable(topic.ClaimedName(), topic.Status.TopicID)
}

// TopicRemoved implements meta.History.
func (s *Store) TopicRemoved(id meta.UUID) bool { return s.departureOf(id) == fileRemoved }

func (s *Store) departureOf(id meta.UUID) departure {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	if _, lives := s.index.ids[id]; lives {
		return 0
	}
	return s.index.retired[id]
}

// vetRemoval returns why a resource must stay although its file is gone, or nil.
func (s *settler) vetRemoval(object meta.Object) error {
	topic, ok := object.(*meta.KafkaTopic)
	if !ok || s.options.VetRemoval == nil {
		return nil
	}
	if err := s.options.VetRemoval(topic); err != nil {
		return fmt.Errorf("its file was removed, but the topic is not deleted (%w); put the file back", err)
	}
	return nil
}

// staysWithoutFile keeps a topic whose removal is refused. No file is written for it, since that would be in
// the way of git when the user's own file comes back.
func (s *settler) staysWithoutFile(key resourceKey) bool {
	place := s.index.places[key]
	if place.kept != nil {
		return true
	}
	if place.kept = s.vetRemoval(s.catalog.current(key)); place.kept == nil {
		return false
	}
	s.logger.Error("a topic stays without its file", "resource", key.String(), "file", place.path, "reason", place.kept)
	s.noteFile(s.catalog.current(key), &resourceFile{broken: place.kept, candidate: []parsedDocument{}})
	return true
}

// keepProtected runs at the start. It takes from the journal the topics without a file whose removal is refused.
func (s *settler) keepProtected(now time.Time) {
	var missing []resourceKey
	for key, entry := range s.index.journal.entries {
		if key.Kind == meta.KindTopic && s.index.places[key] == nil && entry.LostSince.IsZero() && entry.Spec != nil {
			missing = append(missing, key)
		}
	}
	slices.SortFunc(missing, compareKeys)
	for _, key := range missing {
		entry := s.index.journal.entries[key]
		object, err := entry.object()
		if err != nil {
			s.logger.Warn("the last good state of a resource can't be read from the journal", "resource", key.String(), "error", err)
			continue
		}
		topic, ok := object.(*meta.KafkaTopic)
		if !ok || isInternal(key, topic) || s.index.claims[claimOf(topic)] > 0 || s.vetRemoval(topic) == nil {
			continue
		}
		s.index.places[key] = &placement{path: filepath.Join(s.options.Dir, entry.Path), missingSince: now}
		s.adopt(topic)
		s.index.publish(meta.Added, topic, false)
		s.staysWithoutFile(key)
	}
}

// MissingBrokerConfigs implements meta.History.
func (s *Store) MissingBrokerConfigs() (missing []meta.MissingBrokerConfig) {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	for path, file := range s.index.files {
		if file.hints.brokerConfig {
			missing = append(missing, meta.MissingBrokerConfig{Source: path})
		}
	}
	for key, entry := range s.index.journal.entries {
		if key.Kind != meta.KindBrokerConfig || entry.LostSince.IsZero() || entry.Status == nil {
			continue
		}
		var status meta.ConfigStatus
		if err := json.Unmarshal(entry.Status, &status); err != nil {
			s.logger.Warn("a status in the resource journal can't be read", "resource", key.String(), "error", err)
		}
		missing = append(missing, meta.MissingBrokerConfig{Source: key.String(), Config: status.Config, Since: entry.LostSince})
	}
	slices.SortFunc(missing, func(a, b meta.MissingBrokerConfig) int { return strings.Compare(a.Source, b.Source) })
	return missing
}
