package logstore

import (
	"strings"
	"testing"

	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

func TestTakeoverSetsAStraySwapFileAside(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	a, b, c := incarnation(t, m, "/v/a"), incarnation(t, m, "/v/b"), incarnation(t, m, "/v/c")
	var h history
	old := a.create()
	h.write(t, old, 60)
	segments := old.Segments().All
	later := contentOf(t, m, segments[1].Path(layout.LogSuffix))
	succeed(t, vfs.WriteFileAtomic(m, segments[0].Path(layout.LogSuffix+layout.SwapSuffix), old.Path(), later))
	p, _ := b.takeOver(a.dir(), 1)
	h.expect(t, p)
	p, _ = c.takeOver(b.dir(), 2)
	h.expect(t, p)
	if aside := filesOf(t, m, p.Path(), layout.DamagedSuffix); len(aside) != 1 || !strings.Contains(b.logs.String(), "stray swap file") {
		t.Errorf("set aside: %v\n%s", aside, b.logs)
	}
}
