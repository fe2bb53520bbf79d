package schemaids

import (
	"maps"
	"slices"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

func read(t *testing.T, d *Dir) Marks {
	marks, err := d.Read()
	testutil.Must(t, err)
	return marks
}

func TestFormat1(t *testing.T) {
	want := Marks{Scope(""): 7, Scope(".staging"): 2147483647, All: 10002, Mirror: 1200000000}
	if got := read(t, At(vfs.VolumeAt(vfs.OS, "testdata"), "testdata")); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestReplacedLeaderCannotLowerAMark(t *testing.T) {
	home := t.TempDir()
	d := At(vfs.VolumeAt(vfs.OS, home), home)
	replaced := read(t, d)
	testutil.Must(t, d.Raise(replaced, Marks{All: 1}))
	leader := read(t, d)
	testutil.Must(t, d.Raise(leader, Marks{All: 2}))
	testutil.Must(t, d.Raise(leader, Marks{All: 3}))
	if entries, err := vfs.OS.List(d.path); err != nil || len(entries) != 1 {
		t.Errorf("the files are %v: %v", entries, err)
	}
	testutil.Must(t, d.Raise(replaced, Marks{All: 2}))
	if paths := read(t, d).Paths(); !slices.Equal(paths, []string{layout.SchemaIDsName + "/all.3"}) {
		t.Errorf("the marks are %v", paths)
	}
}
