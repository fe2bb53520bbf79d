package filestore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/meta"
)

func TestEditAfterTheLastCheckIsNotOverwritten(t *testing.T) {
	t.Parallel()
	fileOf := func(text string) *resourceFile { return &resourceFile{sum: segmentSum(text)} }
	for name, c := range map[string]struct {
		known     *resourceFile
		now, want string // empty: there is no file
		err       error
	}{
		"unchanged":         {fileOf("old"), "old", "staged", nil},
		"edited":            {fileOf("old"), "edit", "edit", meta.ErrConflict},
		"removed":           {fileOf("old"), "", "", meta.ErrConflict},
		"new":               {nil, "", "staged", nil},
		"created meanwhile": {nil, "edit", "edit", meta.ErrConflict},
	} {
		path := filepath.Join(t.TempDir(), "a.yaml")
		write(t, tempName(path), "staged")
		if c.now != "" {
			write(t, path, c.now)
		}
		err := exchangeUnchanged(path, c.known, fileOf("staged"))
		got, readErr := os.ReadFile(path)
		testutil.Must(t, ignoreMissing(readErr))
		if !errors.Is(err, c.err) || string(got) != c.want {
			t.Errorf("%s: the file has %q, error %v; want %q, %v", name, got, err, c.want, c.err)
		}
		if _, statErr := os.Stat(tempName(path)); err == nil && statErr == nil {
			t.Errorf("%s: the temporary file is left", name)
		}
	}
}

// slowDirSync calls a function while a directory is synced.
type slowDirSync struct {
	vfs.FS
	meanwhile func()
}

func (f *slowDirSync) SyncDir(dir string) error {
	f.meanwhile()
	return f.FS.SyncDir(dir)
}

func TestEditDuringTheSyncOfAWriteIsSeen(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	path := filepath.Join(dir, "a.yaml")
	write(t, path, manifestOf("a", "  partitions: 1\n"))
	fsys := &slowDirSync{FS: vfs.OS, meanwhile: func() {}}
	s, err := Open(Options{Dir: dir, FS: fsys, Logger: testLogger(t), NoNotify: true, RescanInterval: time.Hour})
	testutil.Must(t, err)
	t.Cleanup(func() { testutil.Must(t, s.Close()) })

	topic := mustTopic(t, s, "a")
	topic.Status.PartitionCount = 1
	fsys.meanwhile = func() {
		fsys.meanwhile = func() {}
		write(t, path, manifestOf("a", "  partitions: 2\n"))
	}
	_, err = s.UpdateStatus(t.Context(), topic)
	testutil.Must(t, err)

	// Unlike Rescan, a scan trusts the size and time of a file that is some seconds old.
	s.writeMu.Lock()
	s.scanner.scan(time.Now().Add(time.Minute))
	s.writeMu.Unlock()
	if got := *mustTopic(t, s, "a").Spec.Partitions; got != 2 {
		t.Errorf("the topic has %d partitions, and its file 2", got)
	}
}
