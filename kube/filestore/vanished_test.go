package filestore

import (
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
)

func wantNames(t *testing.T, s *Store, when, want string) {
	t.Helper()
	if got := names(t, s); got != want {
		t.Errorf("%s: topics %q, want %q", when, got, want)
	}
}

func fileIsValid(t *testing.T, s *Store, name string) bool {
	t.Helper()
	return meta.FindCondition(mustTopic(t, s, name).Status.Conditions, ConditionFileValid) == nil
}

func TestUnmountedSubdirectoryDeletesNothing(t *testing.T) {
	t.Parallel()
	dir, volume := t.TempDir(), t.TempDir()
	at := filepath.Join(dir, "team")
	write(t, filepath.Join(at, "below.yaml"), "# the mount point has a file of its own\n")
	write(t, filepath.Join(volume, "a.yaml"), manifestOf("a", "  partitions: 1\n"))
	write(t, filepath.Join(volume, "deep", "b.yaml"), manifestOf("b", "  partitions: 1\n"))
	write(t, filepath.Join(volume, "c.yaml"), manifestOf("c", "  partitions: 1\n"))
	unmount := mount(t, volume, at, "", unix.MS_BIND)
	if mountOf(vfs.OS, at) == mountOf(vfs.OS, dir) {
		t.Skip("this kernel does not tell bind mounts apart")
	}
	s := openStore(t, dir)
	unmount()
	_, err := s.Patch(t.Context(), meta.KindTopic, "a", []byte(`{"spec":{"partitions":2}}`)) // before any scan
	if err == nil || !strings.Contains(err.Error(), "mount that again") {
		t.Error(err)
	}
	settled(s)
	wantNames(t, s, "unmounted", "a b c")
	testutil.Must(t, s.Delete(t.Context(), meta.KindTopic, "c", ""))
	testutil.Must(t, os.Remove(filepath.Join(volume, "c.yaml")))
	settled(s)
	wantNames(t, s, "after DeleteTopics", "a b")
	mount(t, volume, at, "", unix.MS_BIND)
	settled(s)
	if !fileIsValid(t, s, "a") || !fileIsValid(t, s, "b") || s.UnreadableFiles() != 0 {
		t.Error("the files are back and do not count as valid")
	}
	testutil.Must(t, os.Remove(filepath.Join(at, "a.yaml")))
	settled(s)
	wantNames(t, s, "after a removal", "b")
}

func TestEmptiedConfigMapDeletesNoTopic(t *testing.T) {
	t.Parallel()
	for _, below := range []string{".", "team"} {
		dir := filepath.Join(t.TempDir(), "resources")
		at := filepath.Join(dir, below)
		files := map[string]string{"a.yaml": manifestOf("a", "  partitions: 1\n"), "b.yaml": manifestOf("b", "  partitions: 1\n"), "u.yaml": scramUser}
		project(t, at, files)
		restart := restarter(t, dir, vfs.OS)
		s := restart()
		giveIDs(t, s)
		id := mustTopic(t, s, "a").Status.TopicID
		project(t, at, nil)
		settled(s)
		wantNames(t, s, "emptied", "a b")
		_, err := s.Get(t.Context(), meta.KindUser, "u")
		wantError(t, err, meta.ErrNotFound)

		testutil.Must(t, os.RemoveAll(at))
		testutil.Must(t, os.Mkdir(at, 0o755))
		s = restart()
		settled(s)
		wantNames(t, s, "started without the mount", "a b")
		if fileIsValid(t, s, "a") {
			t.Error("no condition says that the file is gone")
		}

		delete(files, "b.yaml")
		project(t, at, files)
		settled(s)
		wantNames(t, s, "back without b", "a")
		if !fileIsValid(t, s, "a") || mustTopic(t, s, "a").Status.TopicID != id {
			t.Errorf("%+v, want the id %s", mustTopic(t, s, "a").Status, id)
		}
	}
}

func TestWriteThroughADanglingLinkDeletesNothing(t *testing.T) {
	t.Parallel()
	dir, target := t.TempDir(), filepath.Join(t.TempDir(), "a")
	write(t, target, manifestOf("a", "  partitions: 1\n"))
	testutil.Must(t, os.Symlink(target, filepath.Join(dir, "a.yaml")))
	s := openStore(t, dir)
	testutil.Must(t, os.Remove(target))
	_, err := s.Patch(t.Context(), meta.KindTopic, "a", []byte(`{"spec":{"partitions":2}}`))
	wantError(t, err, meta.ErrInvalid)
	settled(s)
	wantNames(t, s, "while the link dangles", "a")
}

// badSectorFS fails reads of the files with one name behind their first bytes.
type badSectorFS struct {
	vfs.FS
	name      string
	goodBytes int
	failing   atomic.Bool
}

type badSectorFile struct {
	vfs.File
	goodBytes int
}

func (f *badSectorFS) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	file, err := f.FS.OpenFile(name, flag)
	if err == nil && f.failing.Load() && filepath.Base(name) == f.name {
		return badSectorFile{file, f.goodBytes}, nil
	}
	return file, err
}

func (f badSectorFile) ReadAt(p []byte, off int64) (int, error) {
	n, _ := f.File.ReadAt(p[:f.goodBytes], off)
	return n, unix.EIO
}

func TestReadErrorIsNoEndOfFile(t *testing.T) {
	t.Parallel()
	dir, first := t.TempDir(), manifestOf("a", "  partitions: 1\n")
	write(t, filepath.Join(dir, "two.yaml"), first+"---\n"+manifestOf("b", "  partitions: 1\n"))
	disk := &badSectorFS{FS: vfs.OS, name: "two.yaml", goodBytes: len(first)}
	restart := restarter(t, dir, disk)
	restart()
	disk.failing.Store(true)
	s := restart()
	wantNames(t, s, "started with a bad sector", "a b")
	disk.failing.Store(false)
	s.writeMu.Lock()
	s.scanner.scan(time.Now().Add(time.Hour)) // size and time are as they were
	s.writeMu.Unlock()
	if !fileIsValid(t, s, "b") {
		t.Error("the file is not read again")
	}

	disk.name = journalFile
	disk.failing.Store(true)
	before := read(t, journalPath(dir))
	_, err := Open(Options{Dir: dir, FS: disk, Logger: testLogger(t), NoNotify: true})
	wantError(t, err, unix.EIO)
	if read(t, journalPath(dir)) != before {
		t.Error("the journal was cut at the bad sector")
	}
}
