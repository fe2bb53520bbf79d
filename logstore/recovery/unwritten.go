package recovery

import (
	"slices"

	"kaas/logstore/layout"
)

// overlayUnwritten lets the rest of the recovery see t.Unwritten in its file.
//
// Only the active segment can have bytes in memory. An empty segment after it is left of a roll that
// was never committed, and is removed.
func (t *Task) overlayUnwritten() error {
	name := func(g PlannedSegment) string { return layout.SegmentFile(t.Dir, g.Base, layout.LogSuffix) }
	for _, g := range slices.Backward(t.plan.Segments) {
		if name(g) == t.Unwritten.File {
			t.Stop = nil
			t.Point = min(t.Point, t.Unwritten.FirstOffset())
			t.FS = t.Unwritten.Overlay(t.FS)
			return t.lookAgain()
		}
		st, err := t.FS.Stat(name(g))
		if err != nil {
			return err
		}
		if st.SizeBytes > 0 || g.Base > t.plan.Acknowledged { // its name may reserve lost offsets
			break
		}
		if err := RemoveSegment(t.FS, t.Dir, g.Base, ""); err != nil {
			return err
		}
		t.log.DirUnsynced = true
	}
	return t.Unwritten
}

// checkUnwritten fails unless the log that was found ends with t.Unwritten.
func (t *Task) checkUnwritten() error {
	g, rest := t.log.Active(), t.Unwritten
	if rest != nil && (g.path(layout.LogSuffix) != rest.File || g.SizeBytes != rest.End()) {
		return rest
	}
	return nil
}
