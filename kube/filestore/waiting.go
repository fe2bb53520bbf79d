//go:build linux

package filestore

import (
	"errors"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"strings"

	"kaas/internal/vfs"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
	"kaas/meta/capacity"
)

// A new manifest for which there is no room waits in its file. It is not among the file's
// documents, and only a few hashes of it are kept. A resource that the store or its journal knows
// never waits, so waiting cannot look like a deletion. Writes keep the text of waiting manifests
// like that of any other document.

// listedDocuments bounds the waitingDocuments of all files, at 40 bytes each.
const listedDocuments = 50_000

type waitingDocument struct {
	sum, key, claim uint64 // hashes of its text, its key and its claimOf
	// neededBytes is the room from which it is loaded. It is negative if an overdraft covers it.
	neededBytes       int64
	at                int32
	restricts, secret bool
}

// waitingFile is what waits in one file. If that is all, the file has no resourceFile.
type waitingFile struct {
	sizeBytes, modifiedMs int64
	// documents is nil beyond listedDocuments. The file may then hold any name.
	documents   []waitingDocument
	neededBytes int64 // the least of any document
	count       int32
	gap         meta.ACLGap
	secrets     bool
	// outdated is set if the file's content was not accepted. It is read again once it is.
	outdated bool
	// unmounted is set while the file is away with its volume, which lifts no restriction.
	unmounted bool
}

func keySum(key resourceKey) uint64 { return maphash.Comparable(lineSeed, key) }

func (w *waitingFile) add(document waitingDocument) {
	w.documents = append(w.documents, document)
	w.count++
	w.neededBytes = min(w.neededBytes, document.neededBytes)
	w.secrets = w.secrets || document.secret
	if document.restricts {
		w.gap = meta.ACLGapNewUsers
	}
}

func (w *waitingFile) listed() []waitingDocument {
	if w == nil {
		return nil
	}
	return w.documents
}

func (w *waitingFile) unlisted() bool { return int(w.count) > len(w.documents) }

func (w *waitingFile) bySum() map[uint64]waitingDocument {
	documents := make(map[uint64]waitingDocument, len(w.listed()))
	for _, document := range w.listed() {
		documents[document.sum] = document
	}
	return documents
}

// unchanged returns the filter for the store's own write to a file, which loads nothing new.
func (w *waitingFile) unchanged(file *resourceFile) *documentFilter {
	if w == nil || file == nil {
		return nil
	}
	waiting := w.bySum()
	return &documentFilter{
		skip: func(_ string, sum uint64, _ int) (bool, error) { return waiting[sum].sum != 0, nil },
		keep: func(document parsedDocument) bool { return file.index(document.key) >= 0 },
	}
}

// parseWithinRoom parses new content of a file, and leaves out what has to wait.
func (l *loader) parseWithinRoom(path, text string) ([]parsedDocument, *waitingFile, error) {
	waiting := &waitingFile{neededBytes: math.MaxInt64}
	if l.options.Memory == nil {
		documents, err := l.index.files[path].reparse(text, nil)
		return documents, waiting, err
	}
	filter := roomFilter{loader: l, before: l.index.waiting[path].bySum(), waiting: waiting}
	documents, err := l.index.files[path].reparse(text, &documentFilter{skip: filter.skip, keep: filter.keep})
	if err != nil { // its manifests wait for a repair, not for memory
		waiting.documents, waiting.count = nil, 0
	}
	if errors.Is(err, errTooLarge) {
		waiting.gap = gapOfUnparsed(yamltext.Decoded(text), l.index.files[path])
	}
	return documents, waiting, err
}

// roomFilter is the documentFilter of parseWithinRoom.
type roomFilter struct {
	loader  *loader
	before  map[uint64]waitingDocument
	waiting *waitingFile
}

func (f roomFilter) skip(segment string, sum uint64, at int) (bool, error) {
	document, waited := f.before[sum]
	if !waited || f.loader.hasRoomFor(document) {
		return false, f.loader.checkSize(segment)
	}
	document.at = int32(at)
	f.waiting.add(document)
	return true, nil
}

func (f roomFilter) keep(parsed parsedDocument) bool {
	document, loaded := f.loader.load(parsed)
	if !loaded {
		f.waiting.add(document)
	}
	return loaded
}

func gapOfUnparsed(text string, inForce *resourceFile) meta.ACLGap {
	givesAccess := func(key resourceKey) bool { return key.Kind == meta.KindUser || key.Kind == meta.KindSecret }
	switch {
	case inForce != nil && slices.ContainsFunc(inForce.keys(), givesAccess):
		return meta.ACLGapUnknown
	case !strings.Contains(text, string(meta.KindUser)):
		return meta.ACLGapNone
	case strings.Contains(strings.ToLower(text), "deny"):
		return meta.ACLGapUnknown
	}
	return meta.ACLGapNewUsers
}

// keepFile records what was read of a file. waiting is nil if there was no content.
func (l *loader) keepFile(path string, file *resourceFile, waiting *waitingFile) {
	l.boundFile(path, file)
	l.index.files[path] = file
	if waiting == nil {
		return
	}
	if before := l.index.waiting[path]; before != nil && file.broken != nil {
		before.gap, before.outdated = max(before.gap, waiting.gap), true
		return
	}
	l.forgetWaiting(path)
	if waiting.count == 0 && waiting.gap == meta.ACLGapNone {
		return
	}
	waiting.sizeBytes, waiting.modifiedMs, waiting.outdated = file.sizeBytes, file.modifiedMs, file.broken != nil
	if l.listed+len(waiting.documents) > listedDocuments {
		waiting.documents = nil
	}
	l.listed += len(waiting.documents)
	l.index.waiting[path] = waiting
	if file.broken == nil && len(file.keys()) == 0 {
		delete(l.index.files, path)
	}
}

func (l *loader) forgetWaiting(path string) {
	l.listed -= len(l.index.waiting[path].listed())
	delete(l.index.waiting, path)
}

// isDue reports whether a file should be read for what waits in it, even if it has not changed.
func (l *loader) isDue(path string) bool {
	w, file := l.index.waiting[path], l.index.files[path]
	if w == nil || file != nil && file.broken != nil {
		return false
	}
	if slices.ContainsFunc(w.documents, l.hasRoomFor) {
		return true
	}
	// An unlisted manifest may be a second one of a resource that is about to be deleted.
	return w.outdated || w.unlisted() && (w.neededBytes <= l.currentRoom().freeBytes || l.missing)
}

// looksAsRead compares a file's size and time with those of the last read.
func (s *scanner) looksAsRead(path string, stat vfs.Entry) bool {
	if file := s.index.files[path]; file != nil {
		return !file.readFailed && file.sizeBytes == stat.SizeBytes && file.modifiedMs == stat.ModifiedMs
	}
	w := s.index.waiting[path]
	return w != nil && w.sizeBytes == stat.SizeBytes && w.modifiedMs == stat.ModifiedMs
}

// checkNotWaiting refuses to create a resource that would win over a waiting manifest.
func (x *index) checkNotWaiting(object meta.Object) error {
	key := keyOf(object)
	if len(x.waiting) == 0 || isInternal(key, object) {
		return nil
	}
	sum, claim, secret := keySum(key), segmentSum(claimOf(object)), key.Kind == meta.KindSecret
	same := func(d waitingDocument) bool { return d.key == sum || !secret && d.claim == claim }
	for path, w := range x.waiting {
		if w.unlisted() && (!secret || w.secrets) || slices.ContainsFunc(w.documents, same) {
			return fmt.Errorf("%s may be among the manifests that wait in %s: %w",
				key, path, capacity.Refusal())
		}
	}
	return nil
}

// reportWaiting runs after the loaded resources were published. It logs when waiting begins and ends.
func (l *loader) reportWaiting() {
	memory := l.options.Memory
	if memory == nil {
		return
	}
	count, gap, first, gapFile := 0, meta.ACLGapNone, "", ""
	for path, w := range l.index.waiting {
		count += int(w.count)
		if w.count > 0 && (first == "" || path < first) {
			first = path
		}
		if w.gap > gap {
			gap, gapFile = w.gap, path
		}
	}
	if count > 0 && l.reportedWaiting == 0 {
		memory.Share.CountRefusal()
		l.logger.Warn("new manifests are not loaded until there is memory for them", "manifests", count,
			"files", len(l.index.waiting), "firstFile", first, "reason", capacity.Refusal())
	} else if count == 0 && l.reportedWaiting > 0 {
		l.logger.Info("no manifest waits for memory any more")
	}
	memory.Share.CountWaiting(count - l.reportedWaiting)
	l.reportedWaiting = count
	if gap > memory.Gap.Load() {
		denied := "principals without a KafkaUser"
		if gap == meta.ACLGapUnknown {
			denied = "all but super users"
		}
		l.logger.Error("ACLs do not fit into memory; remove manifests, or raise the broker's memory limit",
			"file", gapFile, "deniedIfACLsAreEnforced", denied)
	}
	memory.Gap.Store(gap)
}
