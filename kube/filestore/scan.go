//go:build linux

package filestore

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"kaas/internal/limits"
	"kaas/internal/vfs"
	"kaas/meta"
)

// resourceWriterPoll is how soon a file is looked at again that somebody has open
// for writing. (When it is closed there is a notification, on most volumes.)
const resourceWriterPoll = time.Second

// A scan makes the store follow what users did to the files. Its order matters:
// first all changed files are read, then each resource is given its file (it may
// have moved), then changed resources are published, then those without a file
// are missed and, after the grace, deleted. Caller of everything here holds
// writeMu.

// modifiedGranularityMs: a file changed this short a time ago is read again
// although size and time are as before, since a second change may hide there.
const modifiedGranularityMs = 2000

var (
	errNowADirectory = errors.New("it is a directory now; to delete what the file held, remove the directory")
	errDangling      = errors.New("it is a dangling symbolic link; to delete what the file held, remove the link")
)

func isRegular(stat vfs.Entry) bool { return !stat.Dir && !stat.Link && !stat.Irregular }

func isResourceFileName(name string) bool {
	return !strings.HasPrefix(name, ".") && hasManifestExtension(name)
}

// walk lists the resource files. Directories that vanish meanwhile are skipped;
// a root that can't be listed is an error.
// +checklocks:s.writeMu
func (s *Store) walk() (map[string]vfs.Entry, error) {
	found := make(map[string]vfs.Entry)
	mounts := s.mounts
	s.dirs, s.mounts = s.dirs[:0], make(map[string]string)
	err := s.walkDir(filepath.Clean(s.options.Dir), 0, found)
	if err == nil && s.journal.home != s.options.Dir {
		err = ignoreMissing(s.walkDir(s.journal.home, 0, found))
	}
	if err != nil {
		s.mounts = mounts // those of the files that are in force
	}
	return found, err
}

// +checklocks:s.writeMu
func (s *Store) walkDir(dir string, depth int, found map[string]vfs.Entry) error {
	mount := mountOf(s.fs, dir) // before the list, so that an unmount in between is seen next time
	entries, err := s.fs.List(dir)
	if err != nil {
		return err
	}
	s.dirs, s.mounts[dir] = append(s.dirs, dir), mount
	for _, entry := range entries {
		path := filepath.Join(dir, entry.Name)
		switch kind := classify(s.fs, dir, depth, entry); {
		case kind == entryForeign:
		case kind == entryLinkedDir:
			if !s.linksLogged[path] && len(s.linksLogged) < limits.ResourceFiles {
				s.linksLogged[path] = true
				s.logger.Warn("a link to a directory is not followed for resources; link to its files instead", "link", path)
			}
		case entry.Dir && s.files[path] != nil:
			found[path] = vfs.Entry{Name: entry.Name, Dir: true} // it was a file: that is no removal
		case kind == entryTooDeep:
			s.logger.Warn("a resource directory is nested too deep and is not read", "dir", path, "maxDepth", limits.ResourceDirDepth)
		case kind == entryDir:
			if err := s.walkDir(path, depth+1, found); err != nil && !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		default:
			if len(found) == limits.ResourceFiles {
				return fmt.Errorf("more than %d resource files", limits.ResourceFiles)
			}
			stat, err := s.fs.Stat(path)
			switch {
			case errors.Is(err, fs.ErrNotExist) && entry.Link:
				found[path] = vfs.Entry{Name: entry.Name, Link: true} // its target is away, perhaps for a moment
			case errors.Is(err, fs.ErrNotExist):
			case err != nil:
				return err
			default:
				found[path] = stat
			}
		}
	}
	return nil
}

// firstScan reads everything at once and remembers in the journal which
// resources were lost while nobody watched; nothing is deleted for them. What a
// crash left half-written is removed.
// +checklocks:s.writeMu
func (s *Store) firstScan(now time.Time) error {
	defer s.flushJournal()
	found, err := s.walk()
	if err != nil {
		return err
	}
	for _, dir := range s.dirs {
		entries, err := s.fs.List(dir)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			if !entry.Dir && isTempName(entry.Name) {
				if err := ignoreMissing(s.fs.Remove(filepath.Join(dir, entry.Name))); err != nil {
					s.logger.Warn("a half-written resource file can't be removed", "file", filepath.Join(dir, entry.Name), "error", err)
				}
			}
		}
	}
	remembered := s.journal.byPath()
	s.withoutJournal = len(s.journal.entries) == 0
	for _, path := range slices.Sorted(maps.Keys(found)) {
		before := s.lastGood(remembered[s.journal.relative(path)])
		s.files[path] = before
		s.readChanged(path, found[path])
		if s.files[path] == before {
			delete(s.files, path) // it vanished
		}
	}
	s.withoutJournal = false
	s.holdEmptied(found, remembered)
	s.settle(now)
	s.loadWantedSecrets(found, now)
	s.keepProtected(now)
	s.putBackLostInternals(now)
	for key, entry := range s.journal.entries {
		if s.places[key] == nil && entry.LostSince.IsZero() {
			lost := *entry
			lost.LostSince = now
			if key.Kind == meta.KindUser { // the next user of the name must not get this one's password
				lost.UID = uuid.NewString()
			}
			if err := s.journal.put(&lost, false); err != nil {
				return err
			}
			s.logger.Warn("a resource's file was removed while no broker ran", "resource", key.String())
		}
	}
	return nil
}

// loadWantedSecrets reads the Secrets that were passed over before their users were known.
// +checklocks:s.writeMu
func (s *Store) loadWantedSecrets(found map[string]vfs.Entry, now time.Time) {
	changed := false
	for _, path := range slices.Sorted(maps.Keys(s.waiting)) {
		if s.waiting[path].secrets && s.isDue(path) {
			changed = s.readChanged(path, found[path]) || changed
		}
	}
	if changed {
		s.settle(now)
	}
}

// lastGood makes up what a file held before the start from what the journal knows.
// +checklocks:s.writeMu
func (s *Store) lastGood(entries []*journalEntry) *resourceFile {
	file := &resourceFile{unordered: true}
	for _, entry := range entries {
		key := entry.key()
		object, err := entry.object()
		if err != nil {
			s.logger.Warn("the last good state of a resource can't be read from the journal", "resource", key.String(), "error", err)
			continue
		}
		file.documents = append(file.documents, parsedDocument{key: key, object: object})
		file.goodBytes = entry.FileBytes
	}
	return file
}

// Rescan looks at all files, by their content and as if it were that moment, instead
// of waiting for the notifier.
func (s *Store) Rescan(now time.Time) {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	for _, file := range s.files {
		file.modifiedMs = 0 // the kernel's file times are too coarse to tell two edits apart
	}
	for _, file := range s.waiting {
		file.modifiedMs = 0
	}
	s.scan(now)
}

// scan looks at all files and returns how soon it wants to look again; 0 means
// at the next notification or rescan.
// +checklocks:s.writeMu
func (s *Store) scan(now time.Time) time.Duration {
	defer s.flushJournal()
	mounts := s.mounts
	found, err := s.walk()
	if err != nil {
		s.hold(err)
		return 0
	}
	var again time.Duration
	changed := s.unsettled
	s.unsettled = false
	s.room, s.missing = nil, s.anyMissing()
	for _, path := range slices.Sorted(maps.Keys(found)) {
		stat := found[path]
		file := s.files[path]
		age := now.UnixMilli() - stat.ModifiedMs
		if s.looksAsRead(path, stat) && (age > modifiedGranularityMs || age < 0) && !s.isDue(path) {
			continue
		}
		if age >= 0 && age < s.options.Debounce.Milliseconds() && (file == nil || file.modifiedMs != stat.ModifiedMs) {
			again = s.options.Debounce // still being written, perhaps
			continue
		}
		if isRegular(stat) && openForWriting(s.fs, path) {
			again = max(again, s.options.Debounce, resourceWriterPoll)
			continue
		}
		if s.readChanged(path, stat) {
			changed = true
		}
	}
	changed = s.forgetVanished(found, mounts) || changed
	if s.allGone() {
		return 0
	}
	if s.holding {
		s.holding = false
		s.logger.Info("the resources directory is back", "dir", s.options.Dir)
		changed = true
	}
	if changed || s.anyMissing() {
		if wait := s.settle(now); wait > 0 && (again == 0 || wait < again) {
			again = wait
		}
	}
	return again
}

// allGone guards against a vanished volume and the like: when our own journal is
// not there and no resource file either, the directory is not the one that was
// opened, and nothing may be concluded from what it lacks. When only the journal
// is missing (somebody swept untracked files), it is written anew.
// +checklocks:s.writeMu
func (s *Store) allGone() bool {
	if s.journal.present() {
		return false
	}
	if len(s.files) == 0 && len(s.places) > 0 {
		s.hold(errors.New("it is empty and its journal is missing"))
		return true
	}
	if err := s.journal.rewrite(); err != nil {
		s.hold(err)
		return true
	}
	s.logger.Warn("the resource journal was removed and is rewritten", "file", s.journal.path())
	s.putBack()
	return false
}

// putBack writes the files of all resources that have none. It is for a directory
// that was replaced or swept together with the journal (git clean -fdx, a fresh
// clone): files that are missing there say nothing about what their owner wants,
// and a topic is not deleted by accident.
// +checklocks:s.writeMu
func (s *Store) putBack() {
	owners := s.assignOwners()
	for _, key := range sortedKeys(s.places) {
		if _, ok := owners[key]; ok {
			continue
		}
		path, err := s.newPath(key)
		var text string
		if err == nil {
			text, err = EncodeDocument(s.current(key))
		}
		if err == nil {
			err = s.storeFile(path, text)
		}
		if err != nil {
			s.hold(fmt.Errorf("the file of %s can't be restored: %w", key, err))
			return
		}
		s.places[key] = &placement{path: path}
		s.logger.Warn("a resource's file vanished together with the journal and is restored; remove it to delete the resource", "resource", key.String(), "file", path)
	}
}

// +checklocks:s.writeMu
func (s *Store) hold(err error) {
	if !s.holding {
		s.logger.Error("the resources directory can't be read; resources stay as they are until it is back", "dir", s.options.Dir, "error", err)
	}
	s.holding = true
}

// +checklocks:s.writeMu
func (s *Store) anyMissing() bool {
	for _, place := range s.places {
		if !place.missingSince.IsZero() && place.kept == nil {
			return true
		}
	}
	return false
}

// readChanged reads a file and says whether its content is new.
// +checklocks:s.writeMu
func (s *Store) readChanged(path string, stat vfs.Entry) bool {
	old := s.files[path]
	next := &resourceFile{sizeBytes: stat.SizeBytes, modifiedMs: stat.ModifiedMs, irregular: stat.Irregular, identity: fileIdentity(s.fs, path), readOnly: whyReadOnly(s.fs, path)}
	unchanged := func(sum uint64) bool {
		if old == nil || old.sum != sum || s.isDue(path) {
			return false
		}
		old.sizeBytes, old.modifiedMs, old.identity, old.readOnly = stat.SizeBytes, stat.ModifiedMs, next.identity, next.readOnly
		return true
	}
	if isRegular(stat) && stat.SizeBytes >= smallDocumentBytes && s.looksAsRead(path, stat) { // no copy is needed then
		if sum, err := fileSum(s.fs, path); err == nil && unchanged(sum) {
			return false
		}
	}
	var content []byte
	var waiting *waitingFile
	var err error
	switch {
	case stat.Dir:
		err = errNowADirectory
	case stat.Link:
		err = errDangling
	case stat.Irregular:
		err = vfs.ErrIrregular // opening it may wait for ever
	default:
		content, err = readFile(s.fs, path, limits.ResourceFileBytes)
		next.readFailed = err != nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return false
	}
	if err == nil {
		text := string(content)
		if next.sum = segmentSum(text); unchanged(next.sum) {
			return false
		}
		if next.documents, waiting, err = s.parseWithinRoom(path, text); err == nil {
			next.setGood(text)
			if err = judgeEnd(old, content); err == nil {
				err = judgeCut(old, next)
			}
		}
		if err == nil && judgeLoss(old, next, s.waiting[path], waiting) {
			s.keepFile(path, next, waiting) // settle decides, and logs
			return true
		}
	}
	if err != nil {
		next.broken = err
		if old != nil { // the last good state stays
			next.keepGood(old)
		}
		next.hints = guessContent(path, content, len(next.keys()) == 0)
		if errors.Is(err, errTooLarge) {
			next.hints.acls = false // the gap keeps their resources closed, so the broker may start
		}
		if old == nil || old.broken == nil || old.broken.Error() != err.Error() {
			s.logger.Error("a resource file can't be read; its last valid content, if any, stays in effect", "file", path, "error", err)
		}
	} else if old != nil && old.broken != nil && (old.candidate == nil || old.lossLogged != "") {
		s.logger.Info("a resource file is readable again", "file", path)
	}
	if err == nil {
		for _, document := range next.documents {
			if document.note != "" {
				s.logger.Warn("a part of a resource file has no effect", "file", path, "document", document.at+1, "part", document.note)
			}
		}
	}
	s.keepFile(path, next, waiting)
	return true
}

// refresh takes in the files that a batch writes to, each once.
// +checklocks:s.writeMu
func (s *Store) refresh(writes []*fileWrite) {
	s.refreshed, s.room = make(map[string]error), nil
	for changed := s.writable() == nil; changed; { // again when a resource may have moved to another file
		changed = false
		for _, write := range writes {
			if s.holding {
				return
			}
			place := s.places[write.key]
			if place == nil || write.op == writeFailed || write.op == writeCreation {
				continue
			}
			if _, done := s.refreshed[place.path]; !done {
				differs, err := s.refreshFile(place.path)
				s.refreshed[place.path], changed = err, changed || differs
			}
		}
		if changed {
			s.settle(s.options.Clock())
		}
	}
}

// +checklocks:s.writeMu
func (s *Store) refreshFile(path string) (changed bool, err error) {
	stat, err := s.fs.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		// Only a look at the directory tells whether it was removed.
		if file := s.files[path]; file == nil || file.vanished != nil || file.broken == errDangling {
			return false, nil
		}
		s.scan(s.options.Clock())
		return true, nil
	}
	if err != nil {
		return false, err
	}
	if isRegular(stat) && openForWriting(s.fs, path) {
		return false, fmt.Errorf("%s is being written by another process: %w", path, meta.ErrConflict)
	}
	// Always by content: a user may have written within the same millisecond.
	return s.readChanged(path, stat), nil
}

// settle gives each resource its file and publishes what changed. It returns how
// long until the next missing resource may be deleted, 0 when none is missing.
// +checklocks:s.writeMu
func (s *Store) settle(now time.Time) time.Duration {
	s.acceptMoves()
	s.countUnreadable()
	owners := s.assignOwners()
	s.applyChanged(owners)
	s.room = nil
	s.reportWaiting()
	removed := map[meta.UUID]meta.KafkaTopicStatus{}
	defer s.returnTopics(removed)
	var wait time.Duration
	for _, key := range s.withoutFile(owners) {
		place := s.places[key]
		if place.missingSince.IsZero() {
			place.missingSince = now
		}
		left := s.options.DeleteGrace - now.Sub(place.missingSince)
		if left <= 0 && s.heldByGit() {
			return resourceWriterPoll
		}
		if left <= 0 && isInternal(key, s.current(key)) {
			s.putBackInternal(key, s.current(key))
			continue
		}
		if left <= 0 && s.staysWithoutFile(key) {
			continue
		}
		if left <= 0 {
			s.logger.Info("a resource's file was removed, so the resource is deleted", "resource", key.String(), "file", place.path)
			if topic, ok := s.current(key).(*meta.KafkaTopic); ok {
				removed[topic.Status.TopicID] = topic.Copy().Status
			}
			s.unpublish(key, fileRemoved)
			continue
		}
		if wait == 0 || left < wait {
			wait = left
		}
	}
	return wait
}

// withoutFile lists the resources that no file holds, in order.
// +checklocks:s.writeMu
func (s *Store) withoutFile(owners map[resourceKey]string) (keys []resourceKey) {
	for key := range s.places {
		if _, ok := owners[key]; !ok {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, compareKeys)
	return keys
}

// applyChanged publishes the resources whose document, file or state is not what the
// last settling saw.
// +checklocks:s.writeMu
func (s *Store) applyChanged(owners map[resourceKey]string) {
	var changed, lackStatus []resourceKey
	for key, path := range owners {
		place := s.places[key]
		if place == nil || place.path != path || !place.missingSince.IsZero() || place.applied != s.toApply(key, path) {
			changed = append(changed, key)
		}
	}
	slices.SortFunc(changed, compareKeys)
	s.newcomers = s.findNewcomers(owners)
	for _, key := range changed {
		path, place := owners[key], s.places[key]
		if place == nil {
			place = &placement{fromFile: true}
			if entry := s.journal.entries[key]; entry != nil && entry.LostSince.IsZero() {
				place.keys = entry.Keys
			}
			s.places[key] = place
		}
		moved := place.path != path && place.path != ""
		place.path, place.missingSince, place.kept = path, time.Time{}, nil
		if s.apply(key, path, s.toApply(key, path).parsed) {
			lackStatus = append(lackStatus, key)
		}
		if moved {
			s.remember(s.current(key), false)
		}
		place.applied = s.toApply(key, path)
	}
	s.newcomers = newcomers{}
	s.declareManifests()
	s.restoreStatus(lackStatus)
}

// +checklocks:s.writeMu
func (s *Store) toApply(key resourceKey, path string) applied {
	file := s.files[path]
	return applied{parsed: file.documents[file.index(key)].object, current: s.current(key), broken: file.broken}
}

// assignOwners decides which file each resource comes from: the one it came from
// so far while that holds it, else the first by name. Others are reported once.
// +checklocks:s.writeMu
func (s *Store) assignOwners() map[resourceKey]string {
	owners := make(map[resourceKey]string, len(s.places))
	for _, path := range slices.Sorted(maps.Keys(s.files)) {
		for _, document := range s.files[path].documents {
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
			if place := s.places[key]; place != nil && place.path == path {
				winner, loser = path, other
			}
			owners[key] = winner
			if file := s.files[loser]; !file.reported {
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
// +checklocks:s.writeMu
func (s *Store) apply(key resourceKey, path string, parsed meta.Object) (lacksStatus bool) {
	file := s.files[path]
	current := s.current(key)
	next := sharingSpec(parsed)
	s.places[key].overlayKeys(next)
	event := meta.Modified
	if current == nil {
		event = meta.Added
		s.adopt(next)
	} else {
		s.inherit(next, current)
		changed := next.Meta().Generation != current.Meta().Generation
		if !changed && sameMeta(next.Meta(), current.Meta()) {
			s.noteFile(current, file)
			return file.broken == nil && !sameStatus(parsed, s.current(key))
		}
	}
	s.noteFile(s.publish(event, next, false), file)
	return event == meta.Added && file.broken == nil && !sameStatus(parsed, s.current(key))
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
// +checklocks:s.writeMu
func (s *Store) adopt(object meta.Object) {
	key, metadata := keyOf(object), object.Meta()
	metadata.Generation = max(1, observedGeneration(object))
	if metadata.UID == "" {
		metadata.UID = uuid.NewString()
	}
	if topic, ok := object.(*meta.KafkaTopic); ok {
		// A file that was copied together with its status: the id stays with the
		// resource that has it, or deleting the copy would look like deleting that.
		if _, taken := s.ids[topic.Status.TopicID]; taken || s.newcomers.copies[key] || s.isRetired(topic) {
			topic.Status, metadata.Generation = meta.KafkaTopicStatus{}, 1
		}
	}
	entry := s.journal.entries[key]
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
		metadata.CreationTimestamp = s.creationTime()
	}
}

// inherit completes an object from its predecessor.
// +checklocks:s.writeMu
func (s *Store) inherit(object, current meta.Object) {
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
// +checklocks:s.writeMu
func (s *Store) restoreStatus(keys []resourceKey) {
	var changes []*fileChange
	for _, key := range keys {
		if s.files[s.places[key].path].readOnly != nil {
			s.rememberReadOnly(key)
			continue
		}
		change := &fileChange{object: s.current(key)}
		var status []byte
		if status, change.err = encodeStatus(change.object); status != nil {
			change.draft, change.err = s.patchStatus(key, status)
		}
		changes = append(changes, change)
	}
	s.writeChanges(changes)
	for _, change := range changes {
		if key := keyOf(change.object); refusesWrites(change.err) {
			s.files[s.places[key].path].readOnly = change.err
			s.rememberReadOnly(key)
		} else if change.err != nil {
			s.places[key].applied = applied{} // the next settling tries again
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
// +checklocks:s.writeMu
func (s *Store) noteFile(current meta.Object, file *resourceFile) {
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
	s.publish(meta.Modified, next, false)
}

func sortedKeys[V any](m map[resourceKey]V) []resourceKey {
	return slices.SortedFunc(maps.Keys(m), compareKeys)
}
