package sharedvolume

import (
	"errors"
	"log/slog"
	"os"
	"strings"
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
	const witness = "0000000000000007 0000000000000009\n"
	testutil.Must(t, os.WriteFile(dirs[0]+"/"+vfs.MarkName, []byte(witness), 0o644))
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
	if text, err := os.ReadFile(dirs[0] + "/" + vfs.MarkName); !strings.HasPrefix(string(text), witness) {
		t.Errorf("a standalone start would not notice lost blocks: %q, %v", text, err)
	}
}
