package doctor

import (
	"os"
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/logstore/layout"
	"kaas/meta/settingsfile"
)

func TestDamagedSettingsAreReported(t *testing.T) {
	t.Parallel()
	dir := stoppedDir(t)
	name := filepath.Join(dir, layout.SettingsName)
	testutil.Must(t, os.WriteFile(name, settingsfile.Record{"log.retention.ms": "-1"}.Encode(), 0o644))
	expectSound(t, check(t, dir))
	edit(t, name, flip(35))
	found := check(t, dir).Findings
	if len(found) != 1 || found[0].File != name || found[0].Severity != Fault {
		t.Errorf("the findings are %+v", found)
	}
}
