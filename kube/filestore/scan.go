//go:build linux

package filestore

import (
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
// are missed and, after the grace, deleted.

// scanner lists and reads the files, and has the settler act on what has changed. Owner: Store.writeMu.
type scanner struct {
	*environment
	index   *index
	loader  *loader
	settler *settler

	// dirs were seen by the last scan, and mounts has the mountOf each of them.
	dirs   []string
	mounts map[string]string
	// linksLogged are links to directories that a line was written about.
	linksLogged map[string]bool
	// readOnlyDirs has whyDirIsReadOnly of the directories that the scan or batch under way has met.
	readOnlyDirs map[string]error
}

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
func (s *scanner) walk() (map[string]vfs.Entry, error) {
	found := make(map[string]vfs.Entry)
	mounts := s.mounts
	s.dirs, s.mounts = s.dirs[:0], make(map[string]string)
	err := s.walkDir(filepath.Clean(s.options.Dir), 0, found)
	if err == nil && s.index.journal.home != s.options.Dir {
		err = ignoreMissing(s.walkDir(s.index.journal.home, 0, found))
	}
	if err != nil {
		s.mounts = mounts // those of the files that are in force
	}
	return found, err
}

func (s *scanner) walkDir(dir string, depth int, found map[string]vfs.Entry) error {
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
		case entry.Dir && s.index.files[path] != nil:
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
func (s *scanner) firstScan(now time.Time) error {
	defer s.index.flushJournal()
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
	remembered := s.index.journal.byPath()
	s.loader.withoutJournal = len(s.index.journal.entries) == 0
	for _, path := range slices.Sorted(maps.Keys(found)) {
		before := s.lastGood(remembered[s.index.journal.relative(path)])
		s.index.files[path] = before
		s.readChanged(path, found[path])
		if s.index.files[path] == before {
			delete(s.index.files, path) // it vanished
		}
	}
	s.loader.withoutJournal = false
	s.holdEmptied(found, remembered)
	s.settler.settle(now)
	s.loadWantedSecrets(found, now)
	s.settler.keepProtected(now)
	s.settler.putBackLostInternals(now)
	for key, entry := range s.index.journal.entries {
		if s.index.places[key] == nil && entry.LostSince.IsZero() {
			lost := *entry
			lost.LostSince = now
			if key.Kind == meta.KindUser { // the next user of the name must not get this one's password
				lost.UID = uuid.NewString()
			}
			if err := s.index.journal.put(&lost, false); err != nil {
				return err
			}
			s.logger.Warn("a resource's file was removed while no broker ran", "resource", key.String())
		}
	}
	return nil
}

// loadWantedSecrets reads the Secrets that were passed over before their users were known.
func (s *scanner) loadWantedSecrets(found map[string]vfs.Entry, now time.Time) {
	changed := false
	for _, path := range slices.Sorted(maps.Keys(s.index.waiting)) {
		if s.index.waiting[path].secrets && s.loader.isDue(path) {
			changed = s.readChanged(path, found[path]) || changed
		}
	}
	if changed {
		s.settler.settle(now)
	}
}

// lastGood makes up what a file held before the start from what the journal knows.
func (s *scanner) lastGood(entries []*journalEntry) *resourceFile {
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

// scan looks at all files and returns how soon it wants to look again; 0 means
// at the next notification or rescan.
func (s *scanner) scan(now time.Time) time.Duration {
	defer s.index.flushJournal()
	mounts := s.mounts
	found, err := s.walk()
	if err != nil {
		s.index.hold(err)
		return 0
	}
	var again time.Duration
	changed := s.index.unsettled
	s.index.unsettled = false
	s.beginLook()
	s.loader.missing = s.index.anyMissing()
	for _, path := range slices.Sorted(maps.Keys(found)) {
		stat := found[path]
		file := s.index.files[path]
		age := now.UnixMilli() - stat.ModifiedMs
		if s.looksAsRead(path, stat) && (age > modifiedGranularityMs || age < 0) && !s.loader.isDue(path) {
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
	if s.index.holding {
		s.index.holding = false
		s.logger.Info("the resources directory is back", "dir", s.options.Dir)
		changed = true
	}
	if changed || s.index.anyMissing() {
		if wait := s.settler.settle(now); wait > 0 && (again == 0 || wait < again) {
			again = wait
		}
	}
	return again
}

// beginLook forgets what holds only for one scan or batch.
func (s *scanner) beginLook() {
	s.loader.room = nil
	clear(s.readOnlyDirs)
}

// allGone guards against a vanished volume and the like: when our own journal is
// not there and no resource file either, the directory is not the one that was
// opened, and nothing may be concluded from what it lacks. When only the journal
// is missing (somebody swept untracked files), it is written anew.
func (s *scanner) allGone() bool {
	if s.index.journal.present() {
		return false
	}
	if len(s.index.files) == 0 && len(s.index.places) > 0 {
		s.index.hold(errors.New("it is empty and its journal is missing"))
		return true
	}
	if err := s.index.journal.rewrite(); err != nil {
		s.index.hold(err)
		return true
	}
	s.logger.Warn("the resource journal was removed and is rewritten", "file", s.index.journal.path())
	s.settler.putBack()
	return false
}

// readChanged reads a file and says whether its content is new.
func (s *scanner) readChanged(path string, stat vfs.Entry) bool {
	old := s.index.files[path]
	next := &resourceFile{sizeBytes: stat.SizeBytes, modifiedMs: stat.ModifiedMs, irregular: stat.Irregular, identity: fileIdentity(s.fs, path), readOnly: s.whyReadOnly(path)}
	unchanged := func(sum uint64) bool {
		if old == nil || old.sum != sum || s.loader.isDue(path) {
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
		if next.documents, waiting, err = s.loader.parseWithinRoom(path, text); err == nil {
			next.setGood(text)
			if err = judgeEnd(old, content); err == nil {
				err = judgeCut(old, next)
			}
		}
		if err == nil && judgeLoss(old, next, s.index.waiting[path], waiting) {
			s.loader.keepFile(path, next, waiting) // settle decides, and logs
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
	s.loader.keepFile(path, next, waiting)
	return true
}

func (s *scanner) refreshFile(path string) (changed bool, err error) {
	stat, err := s.fs.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		// Only a look at the directory tells whether it was removed.
		if file := s.index.files[path]; file == nil || file.vanished != nil || file.broken == errDangling {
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
