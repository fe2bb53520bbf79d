package logstore

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
)

func TestOnlyACopiedDirectoryGetsAGap(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		// change gets the directory, and a copy from before the last start.
		change func(dir, copied string) error
		gap    bool
	}{
		"a restart": {func(string, string) error { return nil }, false},
		"an upgrade": {func(dir, _ string) error {
			return os.Remove(filepath.Join(dir, layout.OriginName))
		}, false},
		"other permissions and a rename": {func(dir, _ string) error {
			return errors.Join(os.Chmod(filepath.Join(dir, layout.OriginName), 0o660),
				os.Rename(dir, dir+"-moved"), os.Symlink(dir+"-moved", dir))
		}, false},
		"a copy put back": {func(dir, copied string) error {
			return errors.Join(os.RemoveAll(dir), os.CopyFS(dir, os.DirFS(copied)))
		}, true},
		"a copy written over the file": {func(dir, copied string) error {
			content, err := os.ReadFile(filepath.Join(copied, layout.OriginName))
			return errors.Join(err, os.WriteFile(filepath.Join(dir, layout.OriginName), content, 0o644))
		}, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := start(t)
			dir, copied := h.partition("t").Dir().Path, t.TempDir()
			put(t, h.partition("t"), records("a"))
			h.s.RecordOrigins()
			h.stop()
			testutil.Must(t, os.CopyFS(copied, os.DirFS(dir)))
			h.open()
			h.s.RecordOrigins()
			h.stop()
			testutil.Must(t, c.change(dir, copied))
			h.open()
			h.s.RecordOrigins()
			resumeAt := h.partition("t").Gaps().ResumeAt()
			h.crash()
			if got := h.partition("t").Gaps().ResumeAt(); got != resumeAt || (got > 0) != c.gap {
				t.Errorf("the log goes on at %d, and after another start at %d", resumeAt, got)
			}
		})
	}
}
