//go:build linux

package filestore

import (
	"fmt"
	"hash/maphash"
	"iter"
	"maps"
	"math/bits"
	"slices"
	"strings"
	"time"

	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// A file that is being written is seen in the middle of it: emptied, cut within a
// name or a number, each time perhaps valid YAML. Its resources have data, so what
// a file says is believed only as far as a half-written one can't say it:
//
//   - content that lost its final newline and is shorter than the last good one is
//     not complete (judgeEnd);
//   - a resource that is no longer in its file stays, unless another file holds it
//     now, or it was cut out of a file of several documents that is otherwise in
//     order (judgeLoss, acceptMoves);
//   - content that is, line for line, the beginning of the last good one and lacks
//     resources or parts of a spec may be cut behind a newline: it is not believed
//     until something else stands in it, a comment at its end for example (cutOff).
//     A file that took the other one's place (git, rename) was not cut in it.
//
// And a file that somebody has open for writing is not read at all until it is
// closed, where the operating system can tell (openForWriting).
//
// Both are kept as broken files are: what was in force stays, and a condition says
// why. Removing a file is never the middle of a write and deletes.

// setGood notes what judgeEnd and cutOff compare with.
func (f *resourceFile) setGood(text string) {
	if f.goodBytes = 0; yamltext.EndsWithNewline(text) {
		f.goodBytes = int64(len(text))
	}
	f.lines = lineSums(yamltext.Decoded(text))
}

// keepGood carries over what a file says while its new content is not believed.
func (f *resourceFile) keepGood(old *resourceFile) {
	f.setDocuments(old.documents)
	f.goodBytes, f.lines, f.unordered = old.goodBytes, old.lines, old.unordered
}

var lineSeed = maphash.MakeSeed()

// lineSums has, for each complete line, a hash of the text up to its end.
func lineSums(text string) []uint64 {
	const odd = 0x9e3779b97f4a7c15
	sums := make([]uint64, strings.Count(text, "\n"))
	var sum uint64
	for i := range sums {
		end := strings.IndexByte(text, '\n')
		sum = bits.RotateLeft64(sum*odd, 32) ^ maphash.String(lineSeed, text[:end])
		sums[i], text = sum, text[end+1:]
	}
	return sums
}

// cutOff says that the new content is the beginning of the old one, up to the end of
// a line.
func cutOff(old, next *resourceFile) bool {
	n := len(next.lines)
	return old != nil && old.identity == next.identity && n > 0 && n < len(old.lines) && next.goodBytes > 0 && next.lines[n-1] == old.lines[n-1]
}

// judgeCut refuses content that is the beginning of the old one and lacks a part of
// what a resource said. (That it lacks whole resources is judgeLoss' business.)
func judgeCut(old, next *resourceFile) error {
	if !cutOff(old, next) {
		return nil
	}
	for _, document := range next.documents {
		if document.object == nil {
			continue
		}
		at := old.index(document.key)
		if at < 0 {
			continue
		}
		before := old.documents[at].object
		if !sameSpec(document.object, before) || !sameMeta(document.object.Meta(), before.Meta()) {
			return fmt.Errorf("its end may be missing: it is unchanged up to line %d, and %s lacks what followed. If that is intended, add a line at the end, such as a comment", len(next.lines), document.key)
		}
	}
	return nil
}

func (f *resourceFile) keys() []resourceKey { return resourcesOf(f.documents) }

func resourcesOf(documents []parsedDocument) []resourceKey {
	var keys []resourceKey
	for _, document := range documents {
		if document.object != nil {
			keys = append(keys, document.key)
		}
	}
	return keys
}

// judgeEnd refuses content whose end seems to be missing.
func judgeEnd(old *resourceFile, content []byte) error {
	if old == nil || len(old.keys()) == 0 || int64(len(content)) >= old.goodBytes || yamltext.EndsWithNewline(string(content)) {
		return nil
	}
	return fmt.Errorf("its end is missing: %d bytes without a newline at the end, before there were %d with one. If it is complete, end it with a newline; to delete what it held, remove the file", len(content), old.goodBytes)
}

// judgeLoss says whether the new content of a file lacks resources that it held, in
// a way that may not be meant. Then it is made next's candidate.
func judgeLoss(old, next *resourceFile, waited, waiting *waitingFile) bool {
	if old == nil {
		return false
	}
	lost := lostKeys(old.documents, next.documents)
	cut := cutOff(old, next)
	if len(lost) == 0 || !cut && cleanCut(old, next, waited, waiting) {
		return false
	}
	next.candidate, next.candidateBytes, next.candidateLines = next.documents, next.goodBytes, next.lines
	next.keepGood(old)
	next.lossLogged = old.lossLogged
	next.broken = lossError(lost, lostKeys(next.candidate, old.documents), cut)
	return true
}

// lostKeys are the resources of before that after does not have.
func lostKeys(before, after []parsedDocument) []resourceKey {
	have := positionsOf(after)
	return slices.DeleteFunc(resourcesOf(before), func(key resourceKey) bool { _, kept := have[key]; return kept })
}

// cleanCut says that documents were taken out of a file of several which is in order
// otherwise: it is whole, still holds others, and no document changed its name.
func cleanCut(old, next *resourceFile, waited, waiting *waitingFile) bool {
	before := make(map[uint64]bool)
	for _, key := range keySums(old, waited) {
		before[key] = true
	}
	kept, isNew := false, make(map[int]bool)
	for at, key := range keySums(next, waiting) {
		kept = kept || before[key]
		isNew[at] = !before[key]
	}
	if next.goodBytes == 0 || !kept {
		return false
	}
	if old.unordered {
		return true // while no broker ran: the data is set aside, not deleted
	}
	if becameForeign(old.documents, next.documents) {
		return false // a typo in apiVersion or kind is no deletion
	}
	if waited != nil && waited.unlisted() { // all that waited look new, so only their number tells
		lost := len(lostKeys(old.documents, next.documents))
		return len(isNew)+lost <= len(before)+int(waited.count)
	}
	return !slices.ContainsFunc(old.documents, func(document parsedDocument) bool {
		return document.object != nil && next.index(document.key) < 0 && isNew[document.at]
	})
}

// keySums yields the position and the keySum of each resource of a file, loaded or not.
func keySums(file *resourceFile, waiting *waitingFile) iter.Seq2[int, uint64] {
	return func(yield func(int, uint64) bool) {
		for _, document := range file.documents {
			if document.object != nil && !yield(document.at, keySum(document.key)) {
				return
			}
		}
		for _, document := range waiting.listed() {
			if !yield(int(document.at), document.key) {
				return
			}
		}
	}
}

func lossError(lost, added []resourceKey, cut bool) error {
	if cut {
		return fmt.Errorf("it is unchanged up to the line before %s: its end may be missing. To delete that resource with its data, add a line at the end, such as a comment", joinKeys(lost))
	}
	if len(added) > 0 {
		return fmt.Errorf("it held %s and now holds %s: a resource is not renamed in its file. To have both, write a file for each; to delete the old one with its data, remove the file first, or delete it with a Kafka tool", joinKeys(lost), joinKeys(added))
	}
	return fmt.Errorf("it no longer holds %s; to delete that with its data, remove the file, or delete it with a Kafka tool", joinKeys(lost))
}

// joinKeys names the first few: the text goes into a condition of each resource of the file.
func joinKeys(keys []resourceKey) string {
	const named = 5
	var names []string
	for _, key := range keys[:min(len(keys), named)] {
		names = append(names, key.String())
	}
	if len(keys) > named {
		return fmt.Sprintf("%s and %d more", strings.Join(names, ", "), len(keys)-named)
	}
	return strings.Join(names, ", ")
}

// acceptMoves puts candidates into force whose missing resources other files hold.
// It begins with all of them accepted and takes back, until nothing changes, those
// that would lose a resource: so two files may exchange theirs.
func (s *settler) acceptMoves() {
	accepted := make(map[string]bool)
	for path, file := range s.index.files {
		if file.candidate != nil {
			accepted[path] = true
		}
	}
	if len(accepted) == 0 {
		return
	}
	for changed := true; changed; {
		changed = false
		holders := make(map[resourceKey]bool)
		for path, file := range s.index.files {
			documents := file.documents
			if accepted[path] {
				documents = file.candidate
			}
			for _, key := range resourcesOf(documents) {
				holders[key] = true
			}
		}
		for path := range accepted {
			file := s.index.files[path]
			if slices.ContainsFunc(lostKeys(file.documents, file.candidate), func(key resourceKey) bool { return !holders[key] }) {
				delete(accepted, path)
				changed = true
			}
		}
	}
	for _, path := range slices.Sorted(maps.Keys(s.index.files)) {
		file := s.index.files[path]
		if accepted[path] {
			file.setDocuments(file.candidate)
			file.goodBytes, file.lines = file.candidateBytes, file.candidateLines
			file.candidate, file.broken, file.unordered = nil, nil, false
		} else if file.candidate != nil && file.lossLogged != file.broken.Error() {
			file.lossLogged = file.broken.Error()
			s.logger.Error("a resource is missing from its file; the file's previous content stays in effect", "file", path, "error", file.broken)
		}
	}
}

// lostBy says whether the resource's file is in order but for the lack of the
// resource.
func (x *index) lostBy(key resourceKey) bool {
	place := x.places[key]
	if place == nil || x.files[place.path] == nil {
		return false
	}
	file := x.files[place.path]
	return file.candidate != nil && indexIn(file.candidate, key) < 0
}

// release makes a file forget a resource that it lacks and that was deleted by
// other means.
func (x *index) release(path string, key resourceKey) {
	file := x.files[path]
	if file == nil {
		return
	}
	if at := file.index(key); at >= 0 {
		file.documents[at] = parsedDocument{}
		delete(file.positions, key)
	}
	x.unsettled = true
}

// isInternal says whether a resource is one of the topics that the broker keeps its
// own state in: committed offsets, transactions.
func isInternal(key resourceKey, object meta.Object) bool {
	topic, ok := object.(*meta.KafkaTopic)
	return ok && key.Kind == meta.KindTopic && (meta.IsInternalTopicName(topic.KafkaName()) || meta.IsInternalTopicName(topic.Status.TopicName))
}

// putBackInternal writes the file of an internal topic that was removed. What it
// holds is not its user's but that of all groups and producers, so it takes an
// explicit request (DeleteTopics) to delete it, not a sweep of a directory.
func (s *settler) putBackInternal(key resourceKey, object meta.Object) {
	path, err := s.disk.newPath(key)
	var text string
	if err == nil {
		text, err = EncodeDocument(object)
	}
	if err == nil {
		err = s.disk.storeFile(path, text)
	}
	if err != nil {
		s.logger.Error("the file of an internal topic can't be restored; the topic stays", "resource", key.String(), "error", err)
		return // it is missing still: the next look tries again
	}
	s.index.places[key] = &placement{path: path}
	if s.catalog.current(key) != nil {
		s.index.remember(s.catalog.current(key), true)
	}
	s.logger.Warn("the file of an internal topic was removed and is restored: it holds committed offsets or transactions. Delete the topic with a Kafka tool if that is intended", "resource", key.String(), "file", path)
}

// putBackLostInternals does the same for files that were removed while no broker
// ran, from what the journal knows. Not in a directory without any resource: that
// may be the wrong one.
func (s *settler) putBackLostInternals(now time.Time) {
	if len(s.index.places) == 0 {
		return
	}
	for _, key := range sortedKeys(s.index.journal.entries) {
		entry := s.index.journal.entries[key]
		if s.index.places[key] != nil || !entry.LostSince.IsZero() || entry.Spec == nil || key.Kind != meta.KindTopic {
			continue
		}
		if object, err := entry.object(); err == nil && isInternal(key, object) {
			s.putBackInternal(key, object)
		}
	}
	s.settle(now)
}

// Unreadable implements meta.History.
func (s *Store) Unreadable() int {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	count := len(s.index.waiting)
	for path, file := range s.index.files {
		if file.broken != nil && !file.irregular && s.index.waiting[path] == nil {
			count++
		}
	}
	return count
}

// TopicDeleted implements meta.History.
func (s *Store) TopicDeleted(id meta.UUID) bool { return s.departureOf(id) == deletedByRequest }
