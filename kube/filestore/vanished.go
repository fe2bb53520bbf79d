//go:build linux

package filestore

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
	"kaas/meta"
)

// A file that is gone deletes its resources, unless it went with everything around it:
//
//   - its directory is on another mount than before: a volume was unmounted, or mounted
//     over it;
//   - its directory is read-only and has no manifest left: Kubernetes empties the volume of
//     an optional ConfigMap that is deleted.
//
// Such a file is held: it counts as one that lacks its resources (see judgeLoss). They stay
// in force, may move to another file, and can be deleted by an admin request.

var (
	errUnmounted = errors.New("it vanished with the volume that it was on; mount that again. To delete what it held, use a Kafka tool or restart the broker")
	errEmptied   = errors.New("it vanished together with all other manifests of its read-only directory; bring them back. To delete what it held, use a Kafka tool or leave one manifest there")
)

// mountOf identifies the mount that a directory is on; "" when that can't be known.
func mountOf(fsys vfs.FS, dir string) string {
	if !vfs.IsOS(fsys) {
		return ""
	}
	var statx unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, dir, 0, unix.STATX_MNT_ID, &statx) == nil && statx.Mask&unix.STATX_MNT_ID != 0 {
		return fmt.Sprint("mount ", statx.Mnt_id)
	}
	var stat unix.Stat_t // before Linux 5.8; it does not tell bind mounts of one device apart
	if unix.Stat(dir, &stat) != nil {
		return ""
	}
	return fmt.Sprint("device ", stat.Dev)
}

// populated is the set of directories that have a manifest in or below them.
func populated(found map[string]vfs.Entry) map[string]bool {
	dirs := make(map[string]bool)
	for path, entry := range found {
		for dir := filepath.Dir(path); !entry.Link && !dirs[dir]; dir = filepath.Dir(dir) {
			dirs[dir] = true
		}
	}
	return dirs
}

// nearestDir is the closest directory above a path that exists.
func (s *scanner) nearestDir(path string) string {
	dir := filepath.Dir(path)
	for dir != filepath.Dir(dir) && !exists(s.fs, dir) {
		dir = filepath.Dir(dir)
	}
	return dir
}

// forgetVanished drops or holds the files that a walk did not find, and says whether that
// changed anything. mounts are those of the walk before.
func (s *scanner) forgetVanished(found map[string]vfs.Entry, mounts map[string]string) (changed bool) {
	for path, w := range s.index.waiting {
		if _, ok := found[path]; ok {
			w.unmounted = false
			continue
		}
		before := mounts[filepath.Dir(path)]
		w.unmounted = w.unmounted || before != "" && before != mountOf(s.fs, s.nearestDir(path))
		if !w.unmounted {
			s.loader.forgetWaiting(path)
			changed = true
		}
	}
	var manifests map[string]bool
	guarded := s.index.journal.present() // else allGone decides
	for path, file := range s.index.files {
		if _, ok := found[path]; ok {
			continue
		}
		if manifests == nil {
			manifests = populated(found)
		}
		dir, before := s.nearestDir(path), mounts[filepath.Dir(path)]
		var why error
		switch {
		case !guarded || len(file.keys()) == 0:
		case file.vanished == errUnmounted, file.vanished == nil && before != "" && before != mountOf(s.fs, dir):
			why = errUnmounted
		case !manifests[dir] && (file.vanished == errEmptied || whyDirIsReadOnly(s.fs, dir) != nil):
			why = errEmptied
		}
		switch why {
		case nil:
			delete(s.index.files, path)
		case file.vanished:
			continue
		default:
			s.index.files[path] = held(path, file, why)
		}
		changed = true
	}
	return changed
}

// held stands in for a file that vanished.
func held(path string, old *resourceFile, why error) *resourceFile {
	file := &resourceFile{vanished: why, broken: fmt.Errorf("%s: %w", path, why), candidate: []parsedDocument{}, readOnly: old.readOnly}
	file.keepGood(old)
	if why == errEmptied {
		// Removing the last user must end its access. No records go with it.
		file.setDocuments(slices.DeleteFunc(slices.Clone(old.documents), func(d parsedDocument) bool {
			return d.key.Kind == meta.KindUser || d.key.Kind == meta.KindSecret
		}))
	}
	return file
}

// holdEmptied holds, at a start, the read-only files of the journal whose directory is
// there and has no manifest: its volume is empty or not mounted.
func (s *scanner) holdEmptied(found map[string]vfs.Entry, remembered map[string][]*journalEntry) {
	manifests := populated(found)
	for relative, entries := range remembered {
		path := filepath.Join(s.options.Dir, relative)
		if dir := filepath.Dir(path); entries[0].ReadOnly && s.index.files[path] == nil && !manifests[dir] && exists(s.fs, dir) {
			s.index.files[path] = held(path, s.lastGood(entries), errEmptied)
			s.index.files[path].readOnly = errEmptied
		}
	}
}
