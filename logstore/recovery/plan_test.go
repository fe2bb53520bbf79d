package recovery_test

import (
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/recovery"
)

func TestInspectOnlyReads(t *testing.T) {
	t.Parallel()
	for _, s := range readStates(t) {
		b := s.build(t)
		fsys := &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
			// A start inspects every partition, so an ordinary one must cost nothing but its listing.
			if op.Kind != vfs.OpOpen || s.name == "clean" || s.name == "crashed" {
				t.Errorf("%s: %+v", s.name, op)
			}
			return nil
		}}
		plan, err := recovery.ReadPlan(fsys, b.path(""), recovery.Known{})
		testutil.Must(t, err)
		var got, want string
		for _, g := range plan.Segments {
			got += " " + filepath.Base(g.File)
		}
		for name := range strings.FieldsSeq(s.results["plan"]) {
			want += " " + filepath.Base(b.path(name))
		}
		if got != want {
			t.Errorf("%s: the segments are%s, want%s", s.name, got, want)
		}
	}
}
