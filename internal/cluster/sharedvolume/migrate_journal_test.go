package sharedvolume

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"kaas/internal/base/vfs"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

func TestMigrationTakesTheMarkOfTheJournalAlong(t *testing.T) {
	t.Parallel()
	dirs := twoDirs(t.TempDir())
	writePlain(t, dirs)
	testutil.Must(t, vfs.OS.Remove(dirs[0]+"/"+layout.CleanShutdownName))
	testutil.Must(t, journal.SetMark(vfs.OS, dirs[0]))
	var said bytes.Buffer
	p, err := Open(t.Context(), Options{Dirs: dirs, Logger: slog.New(slog.NewTextHandler(&said, nil))})
	testutil.Must(t, err)
	testutil.Must(t, p.Close())
	if !strings.Contains(said.String(), journal.Names[0]+" is missing") {
		t.Errorf("the loss is not reported:\n%s", &said)
	}
	if marked, err := journal.Marked(vfs.OS, dirs[0]); marked || err != nil {
		t.Errorf("a standalone start would report it again: %v, %v", marked, err)
	}
}
