//go:build linux

package filestore

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"kaas/meta"
)

// settler compares what the files hold with the resources in force, and publishes the difference. It
// also writes back what a file must not lose. Owner: Store.writeMu.
type settler struct {
	*environment
	catalog    *catalog
	index      *index
	disk       *disk
	loader     *loader
	created    *creationClock
	unreadable *atomic.Int64

	// newcomers are those of the settling under way.
	newcomers newcomers
	// gitLogged is the state of git that a line was written about.
	gitLogged string
}

// settle gives each resource its file and publishes what changed. It returns how
// long until the next missing resource may be deleted, 0 when none is missing.
func (s *settler) settle(now time.Time) time.Duration {
	s.acceptMoves()
	s.countUnreadable()
	owners := s.assignOwners()
	s.applyChanged(owners)
	s.loader.room = nil
	s.loader.reportWaiting()
	removed := map[meta.UUID]meta.KafkaTopicStatus{}
	defer s.returnTopics(removed)
	var wait time.Duration
	for _, key := range s.withoutFile(owners) {
		place := s.index.places[key]
		if place.missingSince.IsZero() {
			place.missingSince = now
		}
		left := s.options.DeleteGrace - now.Sub(place.missingSince)
		if left <= 0 && s.heldByGit() {
			return resourceWriterPoll
		}
		if left <= 0 && isInternal(key, s.catalog.current(key)) {
			s.putBackInternal(key, s.catalog.current(key))
			continue
		}
		if left <= 0 && s.staysWithoutFile(key) {
			continue
		}
		if left <= 0 {
			s.logger.Info("a resource's file was removed, so the resource is deleted", "resource", key.String(), "file", place.path)
			if topic, ok := s.catalog.current(key).(*meta.KafkaTopic); ok {
				removed[topic.Status.TopicID] = topic.Copy().Status
			}
			s.index.unpublish(key, fileRemoved)
			continue
		}
		if wait == 0 || left < wait {
			wait = left
		}
	}
	return wait
}

// withoutFile lists the resources that no file holds, in order.
func (s *settler) withoutFile(owners map[resourceKey]string) (keys []resourceKey) {
	for key := range s.index.places {
		if _, ok := owners[key]; !ok {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, compareKeys)
	return keys
}

// applyChanged publishes the resources whose document, file or state is not what the
// last settling saw.
func (s *settler) applyChanged(owners map[resourceKey]string) {
	var changed, lackStatus []resourceKey
	for key, path := range owners {
		place := s.index.places[key]
		if place == nil || place.path != path || !place.missingSince.IsZero() || place.applied != s.toApply(key, path) {
			changed = append(changed, key)
		}
	}
	slices.SortFunc(changed, compareKeys)
	s.newcomers = s.findNewcomers(owners)
	for _, key := range changed {
		path, place := owners[key], s.index.places[key]
		if place == nil {
			place = &placement{fromFile: true}
			if entry := s.index.journal.entries[key]; entry != nil && entry.LostSince.IsZero() {
				place.keys = entry.Keys
			}
			s.index.places[key] = place
		}
		moved := place.path != path && place.path != ""
		place.path, place.missingSince, place.kept = path, time.Time{}, nil
		if s.apply(key, path, s.toApply(key, path).parsed) {
			lackStatus = append(lackStatus, key)
		}
		if moved {
			s.index.remember(s.catalog.current(key), false)
		}
		place.applied = s.toApply(key, path)
	}
	s.newcomers = newcomers{}
	s.declareManifests()
	s.restoreStatus(lackStatus)
}

func (s *settler) toApply(key resourceKey, path string) applied {
	file := s.index.files[path]
	return applied{parsed: file.documents[file.index(key)].object, current: s.catalog.current(key), broken: file.broken}
}

// assignOwners decides which file each resource comes from: the one it came from
// so far while that holds it, else the first by name. Others are reported once.
func (s *settler) assignOwners() map[resourceKey]string {
	owners := make(map[resourceKey]string, len(s.index.places))
	for _, path := range slices.Sorted(maps.Keys(s.index.files)) {
		for _, document := range s.index.files[path].documents {
			if document.object == nil {
				continue
			}
			key := document.key
			other, taken := owners[key]
			if !taken {
				owners[key] = path
				continue
			}
			winner, loser := other, path
			if place := s.index.places[key]; place != nil && place.path == path {
				winner, loser = path, other
			}
			owners[key] = winner
			if file := s.index.files[loser]; !file.reported {
				file.reported = true
				s.logger.Warn("a resource is defined in two files; the second is ignored", "resource", key.String(), "file", winner, "ignored", loser)
			}
		}
	}
	return owners
}

// apply publishes a resource as its file has it, if that is a change. It says whether
// the status is to be written back to the file. (After a change of spec the reconciler
// writes a new one anyway.)
func (s *settler) apply(key resourceKey, path string, parsed meta.Object) (lacksStatus bool) {
	file := s.index.files[path]
	current := s.catalog.current(key)
	next := sharingSpec(parsed)
	s.index.places[key].overlayKeys(next)
	event := meta.Modified
	if current == nil {
		event = meta.Added
		s.adopt(next)
	} else {
		s.inherit(next, current)
		changed := next.Meta().Generation != current.Meta().Generation
		if !changed && sameMeta(next.Meta(), current.Meta()) {
			s.noteFile(current, file)
			return file.broken == nil && !sameStatus(parsed, s.catalog.current(key))
		}
	}
	s.noteFile(s.index.publish(event, next, false), file)
	return event == meta.Added && file.broken == nil && !sameStatus(parsed, s.catalog.current(key))
}

// sharingSpec is a copy that may get another status and other fields of metadata. The
// spec, which nobody changes in place, is the same: that of a user may be large.
func sharingSpec(parsed meta.Object) meta.Object {
	if user, ok := parsed.(*meta.KafkaUser); ok {
		shared := *user
		return &shared
	}
	return parsed.Clone()
}

// adopt completes an object that the store sees for the first time, or again
// after a restart, from the journal.
func (s *settler) adopt(object meta.Object) {
	key, metadata := keyOf(object), object.Meta()
	metadata.Generation = max(1, observedGeneration(object))
	if metadata.UID == "" {
		metadata.UID = uuid.NewString()
	}
	if topic, ok := object.(*meta.KafkaTopic); ok {
		// A file that was copied together with its status: the id stays with the
		// resource that has it, or deleting the copy would look like deleting that.
		if _, taken := s.index.ids[topic.Status.TopicID]; taken || s.newcomers.copies[key] || s.index.isRetired(topic) {
			topic.Status, metadata.Generation = meta.KafkaTopicStatus{}, 1
		}
	}
	entry := s.index.journal.entries[key]
	if entry == nil && s.newcomers.late[key] {
		metadata.CreationTimestamp = time.Time{} // what its file says is another's age, or made up
	}
	if entry != nil {
		metadata.UID = entry.UID
		spec, err := encodeSpec(object)
		generation := entry.Generation
		if err != nil || hashText(spec) != entry.SpecHash {
			generation++
		}
		metadata.Generation = max(metadata.Generation, generation)
		// A topic id in the file is at least as new as the journal, whose lines
		// are not synced; without one the file was written anew by its user. A
		// read-only file never got what the journal has.
		if topic, ok := object.(*meta.KafkaTopic); entry.Status != nil && (entry.ReadOnly || !ok || topic.Status.TopicID.IsZero()) {
			if err := setStatus(object, entry.Status); err != nil {
				s.logger.Warn("a status in the resource journal can't be read", "resource", key.String(), "error", err)
			}
		}
		if !entry.FirstSeen.IsZero() {
			metadata.CreationTimestamp = entry.FirstSeen
		}
	}
	if topic, ok := object.(*meta.KafkaTopic); ok {
		s.correctStatus(topic)
	}
	if metadata.CreationTimestamp.IsZero() {
		metadata.CreationTimestamp = s.created.next()
	}
}

// inherit completes an object from its predecessor.
func (s *settler) inherit(object, current meta.Object) {
	metadata, before := object.Meta(), current.Meta()
	metadata.UID, metadata.Generation, metadata.ResourceVersion = before.UID, before.Generation, before.ResourceVersion
	metadata.CreationTimestamp = before.CreationTimestamp
	status, err := encodeStatus(current)
	if err == nil {
		err = setStatus(object, status)
	}
	if err != nil {
		s.logger.Warn("a status can't be carried over", "resource", keyOf(object).String(), "error", err)
	}
	if !sameSpec(object, current) {
		metadata.Generation++
	}
}

func sameSpec(a, b meta.Object) bool {
	specA, errA := encodeSpec(a)
	specB, errB := encodeSpec(b)
	return errA == nil && errB == nil && bytes.Equal(specA, specB)
}

func observedGeneration(object meta.Object) int64 {
	if generation := meta.PartsOf(object).ObservedGeneration; generation != nil {
		return *generation
	}
	return 0
}

// sameStatus is false, too, when a status can't be encoded.
func sameStatus(a, b meta.Object) bool {
	statusA, errA := encodeStatus(a)
	statusB, errB := encodeStatus(b)
	return errA == nil && errB == nil && string(statusA) == string(statusB)
}

// restoreStatus writes status blocks back that an edit by hand lost or changed, with one
// write for each file.
func (s *settler) restoreStatus(keys []resourceKey) {
	var changes []*fileChange
	for _, key := range keys {
		if s.index.files[s.index.places[key].path].readOnly != nil {
			s.index.rememberReadOnly(key)
			continue
		}
		change := &fileChange{object: s.catalog.current(key)}
		var status []byte
		if status, change.err = encodeStatus(change.object); status != nil {
			change.draft, change.err = s.disk.patchStatus(key, status)
		}
		changes = append(changes, change)
	}
	s.disk.writeChanges(changes)
	for _, change := range changes {
		if key := keyOf(change.object); refusesWrites(change.err) {
			s.index.files[s.index.places[key].path].readOnly = change.err
			s.index.rememberReadOnly(key)
		} else if change.err != nil {
			s.index.places[key].applied = applied{} // the next settling tries again
			s.logger.Warn("the status of a resource can't be written back to its file", "resource", key.String(), "error", change.err)
		}
	}
}

// Conditions that the store itself sets, present and False only while there is
// something to say.
const (
	// ConditionFileValid: the resource's file can't be read and its last good content
	// is in force.
	ConditionFileValid = "FileValid"
	// ConditionFieldsKnown: spec has a field that kaas does not know, most likely by
	// mistake; the rest of it is in force.
	ConditionFieldsKnown = "FieldsKnown"
)

// noteFile keeps the store's own conditions of a resource.
func (s *settler) noteFile(current meta.Object, file *resourceFile) {
	if current.ResourceKind() == meta.KindSecret {
		return // it has no status
	}
	wanted := map[string]meta.Condition{}
	if file.broken != nil {
		reason := "CannotParse"
		if file.candidate != nil {
			reason = "ResourceMissing"
		}
		wanted[ConditionFileValid] = meta.Condition{Reason: reason, Message: file.broken.Error()}
	} else if at := file.index(keyOf(current)); at >= 0 && file.documents[at].note != "" {
		wanted[ConditionFieldsKnown] = meta.Condition{Reason: "UnknownField", Message: file.documents[at].note}
	}
	same := true
	for _, kind := range []string{ConditionFileValid, ConditionFieldsKnown} {
		have := meta.FindCondition(*meta.PartsOf(current).Conditions, kind)
		want, present := wanted[kind]
		same = same && (have != nil) == present && (have == nil || have.Message == want.Message)
	}
	if same {
		return
	}
	next := current.Clone()
	conditions := meta.PartsOf(next).Conditions
	*conditions = slices.DeleteFunc(*conditions, func(c meta.Condition) bool {
		return c.Type == ConditionFileValid || c.Type == ConditionFieldsKnown
	})
	for _, kind := range slices.Sorted(maps.Keys(wanted)) {
		condition := wanted[kind]
		condition.Type, condition.Status = kind, "False"
		condition.ObservedGeneration, condition.LastTransitionTime = next.Meta().Generation, s.options.Clock().UTC().Truncate(time.Second)
		*conditions = append(*conditions, condition)
	}
	s.index.publish(meta.Modified, next, false)
}

func sortedKeys[V any](m map[resourceKey]V) []resourceKey {
	return slices.SortedFunc(maps.Keys(m), compareKeys)
}

// putBack writes the files of all resources that have none. It is for a directory
// that was replaced or swept together with the journal (git clean -fdx, a fresh
// clone): files that are missing there say nothing about what their owner wants,
// and a topic is not deleted by accident.
func (s *settler) putBack() {
	owners := s.assignOwners()
	for _, key := range sortedKeys(s.index.places) {
		if _, ok := owners[key]; ok {
			continue
		}
		path, err := s.disk.newPath(key)
		var text string
		if err == nil {
			text, err = EncodeDocument(s.catalog.current(key))
		}
		if err == nil {
			err = s.disk.storeFile(path, text)
		}
		if err != nil {
			s.index.hold(fmt.Errorf("the file of %s can't be restored: %w", key, err))
			return
		}
		s.index.places[key] = &placement{path: path}
		s.logger.Warn("a resource's file vanished together with the journal and is restored; remove it to delete the resource", "resource", key.String(), "file", path)
	}
}

func sameMeta(a, b *meta.ObjectMeta) bool {
	return maps.Equal(a.Labels, b.Labels) && maps.Equal(a.Annotations, b.Annotations) && a.Namespace == b.Namespace
}
