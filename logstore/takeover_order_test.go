//go:build !nofence

package logstore

import (
	"path/filepath"
	"testing"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// The inventory counts records that only the journal has. A takeover that read a newer inventory
// than journal would report them as lost.
func TestTakeoverKnowsNoEndBeyondTheJournal(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	a := incarnation(t, m, "/v/a")
	old := a.create()
	dir := old.logDir()
	dir.Commits.Tails.Stop()
	var h history
	writeWithTail(t, &h, old)

	acted := false
	fsys := guardLinks(t, m)
	fsys.Before = func(op vfs.Op) error {
		if acted || op.Name != filepath.Join(a.dir(), layout.InventoryName) {
			return nil
		}
		acted = true
		zombie.write(t, old, 1)
		for missingInFile(t, old) == 0 {
			zombie.write(t, old, 1)
		}
		return a.s.writeCheckpoints(dir, nil)
	}
	b := incarnation(t, fsys, "/v/b")
	p, _ := b.takeOver(a.dir(), 1)
	if !acted {
		t.Fatal("the takeover did not read the inventory")
	}
	h.write(t, p, 2)
	h.expect(t, p)
	b.expectQuiet()
}
