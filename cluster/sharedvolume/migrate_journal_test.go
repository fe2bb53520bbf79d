package sharedvolume

import (
	"errors"
	"log/slog"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
)

func TestMigrationTakesTheMarkOfTheJournalAlong(t *testing.T) {
	t.Parallel()
	dirs := twoDirs(t.TempDir())
	writePlain(t, dirs)
	testutil.Must(t, vfs.OS.Remove(dirs[0]+"/"+layout.CleanShutdownName))
	testutil.Must(t, journal.SetMark(vfs.OS, dirs[0], 7))
	logger := slog.New(slog.DiscardHandler)
	for range 2 {
		if _, err := Open(t.Context(), Options{Dirs: dirs, Logger: logger}); !errors.Is(err, journal.ErrLost) {
			t.Fatalf("a migration without the journal: %v", err)
		}
	}
	if marked, err := journal.Marked(vfs.OS, dirs[0]); marked || err != nil {
		t.Errorf("the mark has stayed behind: %v, %v", marked, err)
	}
	testutil.Must(t, ToStandalone(t.Context(), dirs, 1, logger))
	if id, err := journal.MarkedID(vfs.OS, dirs[0]); id != 7 || err != nil {
		t.Errorf("a standalone start would not notice the loss: %v, %v", id, err)
	}
}
