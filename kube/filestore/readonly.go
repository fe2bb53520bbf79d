//go:build linux

package filestore

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/vfs"
	"kaas/meta"
)

// A read-only file is served like any other. Its resources' status is kept in the journal
// alone, and a request that would change the file is refused. When the directory itself is
// read-only, the journal and the files that the store makes lie in a directory beside it.

// localSuffix makes the name of that directory from the name of the resources' directory.
const localSuffix = ".local"

// projectionLink is the link through which Kubernetes swaps all files of a ConfigMap or
// Secret volume at once.
const projectionLink = "..data"

var (
	errLink       = errors.New("it is a symbolic link, which a write would replace")
	errNoWriteBit = errors.New("it has no write permission")
	errProjected  = errors.New("its directory is a Kubernetes volume")
)

// writableDir is where the store of a resources directory keeps its journal and writes new
// files: dir itself, or <dir>.local when dir is read-only. Once <dir>.local has a journal it
// stays in use, so a start without the mount loses nothing.
func writableDir(fsys vfs.FS, dir string) string {
	local := localDir(dir)
	if _, err := fsys.Stat(journalPath(local)); !errors.Is(err, fs.ErrNotExist) || whyDirIsReadOnly(fsys, dir) != nil {
		return local
	}
	return dir
}

func localDir(dir string) string { return filepath.Clean(dir) + localSuffix }

// refusesWrites recognizes the errors of a file that is not to be written, as opposed to
// those of a disk that fails. EBUSY answers a rename over a file that is a mount point.
func refusesWrites(err error) bool {
	return errors.Is(err, unix.EROFS) || errors.Is(err, fs.ErrPermission) || errors.Is(err, unix.EBUSY)
}

// whyReadOnly is nil when the file may be replaced, as far as that can be known without
// trying. A rename would succeed for a link and for a file without write permission, but
// whoever made them so does not expect them to change.
func (s *scanner) whyReadOnly(path string) error {
	if !vfs.IsOS(s.fs) {
		return nil
	}
	var stat unix.Stat_t
	if unix.Lstat(path, &stat) != nil {
		return nil
	}
	if stat.Mode&unix.S_IFMT == unix.S_IFLNK {
		return errLink
	}
	if err := whyNoAccess(path, stat.Mode); err != nil {
		return err
	}
	dir := filepath.Dir(path)
	why, known := s.readOnlyDirs[dir]
	if !known {
		why = whyDirIsReadOnly(s.fs, dir)
		s.readOnlyDirs[dir] = why
	}
	return why
}

func whyDirIsReadOnly(fsys vfs.FS, dir string) error {
	var stat unix.Stat_t
	if !vfs.IsOS(fsys) || unix.Stat(dir, &stat) != nil {
		return nil
	}
	if err := whyNoAccess(dir, stat.Mode); err != nil {
		return fmt.Errorf("its directory: %w", err)
	}
	if unix.Lstat(filepath.Join(dir, projectionLink), &stat) == nil {
		return errProjected
	}
	return nil
}

func whyNoAccess(path string, mode uint32) error {
	if err := unix.Faccessat(unix.AT_FDCWD, path, unix.W_OK, unix.AT_EACCESS); refusesWrites(err) {
		return err
	}
	if mode&0o222 == 0 { // root has access anyway
		return errNoWriteBit
	}
	return nil
}

// readOnlyError refuses a request that would change a read-only file.
func readOnlyError(key resourceKey, path string, why error) error {
	return fmt.Errorf("%s comes from the read-only file %s (%w); change it where that file comes from, or make the file writable: %w", key, path, why, meta.ErrInvalid)
}

// CheckWrite returns why the file of a resource would not be changed, as far as that is known without
// trying. A new resource gets a file of its own.
func (s *Store) CheckWrite(object meta.Object) error {
	s.writeMu.Lock()
	defer s.writeMu.Unlock()
	key := keyOf(object)
	place := s.index.places[key]
	if place == nil {
		return s.index.checkNotWaiting(object)
	}
	switch file := s.index.files[place.path]; {
	case file == nil:
	case file.readOnly != nil:
		return readOnlyError(key, place.path, file.readOnly)
	case file.broken != nil:
		return fmt.Errorf("%s: %w: repair %s first: %w", key, errBrokenFile, place.path, file.broken)
	}
	return nil
}

// rememberReadOnly notes in the journal that a resource's status is not the one in its file.
func (x *index) rememberReadOnly(key resourceKey) {
	if entry := x.journal.entries[key]; entry == nil || !entry.ReadOnly {
		x.remember(x.catalog.current(key), false)
	}
}

// judgeRefusal handles a write to a file that turned out to be read-only. A status
// goes on into the journal alone; any other write gets readOnlyError.
func (w *writer) judgeRefusal(write *fileWrite, change *fileChange) error {
	if file := w.index.files[change.path]; file != nil {
		file.readOnly = change.err
	}
	if write.op != writeStatus {
		return readOnlyError(write.key, change.path, change.err)
	}
	change.path, change.err = "", nil
	return nil
}

// openHomeJournal opens the journal in the writable directory.
func openHomeJournal(e *environment, now time.Time) (*journal, error) {
	dir := e.options.Dir
	home := writableDir(e.fs, dir)
	j, err := openJournal(e.fs, dir, home, e.logger, now)
	if home == dir && refusesWrites(err) {
		home = localDir(dir)
		j, err = openJournal(e.fs, dir, home, e.logger, now)
	}
	if err != nil || home == dir {
		return j, err
	}
	if err := e.fs.SyncDir(filepath.Dir(home)); err != nil {
		return nil, errors.Join(err, j.close())
	}
	e.logger.Info("the journal and the resources that the broker creates are kept beside the read-only resources directory", "dir", home)
	return j, nil
}
