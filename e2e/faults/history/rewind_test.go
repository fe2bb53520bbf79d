package history

import (
	"slices"
	"testing"
	"time"
)

func TestRewind(t *testing.T) {
	// The restored source lacks r3, which was acknowledged at second 31.
	withoutLast := func(h *History) {
		h.Logs[source].Final, h.Logs[source].End, h.Logs[sink].Final = h.Logs[source].Final[:3], 3, h.Logs[sink].Final[:3]
	}
	for _, c := range []struct {
		name     string
		cutAfter time.Duration
		edit     func(*History)
		want     Kind
	}{
		{"a write after the cut is lost", 25, withoutLast, ""},
		{"a write after the cut has survived", 25, func(*History) {}, ""},
		{"a write before the cut is lost", 32, withoutLast, Lost},
		{"a surviving write has changed", 25, func(h *History) { h.Logs[source].Final[3].ID = "other" }, Lost},
		{"a copy has outlived its source", 25, func(h *History) { withoutLast(h); h.Logs[sink].Final = h.Logs[sink].Final[:4] }, NotExactlyOnce},
		{"a commit after the cut is lost", 6, func(h *History) {}, ""},
		{"a commit before the cut is lost", 8, func(h *History) {}, OffsetWentBack},
	} {
		h := correct()
		c.edit(h)
		h = h.Rewind(c.cutAfter * time.Second)
		restoredOffset := int64(2)
		if c.cutAfter < 10 {
			restoredOffset = 1
		}
		h.Offsets["g"] = append(h.Offsets["g"], fetch(restoredOffset, 50, 51))
		got := h.Check().Violations
		if c.want == "" && len(got) > 0 || c.want != "" && !slices.ContainsFunc(got, func(v Violation) bool { return v.Kind == c.want }) {
			t.Errorf("%s: got %v, want %q", c.name, got, c.want)
		}
	}
}
