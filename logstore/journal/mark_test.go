package journal

import (
	"math"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// markedJournal has halves of one page, and the first is filled by a block with this entry.
func markedJournal(t *testing.T, entry Entry) (vfs.FS, *Journal, *Contents) {
	fsys := vfs.NewMem()
	testutil.Must(t, fsys.MkdirAll("/d"))
	j, err := Create(fsys, "/d", Alignment, 1)
	testutil.Must(t, err)
	testutil.Must(t, SetMark(fsys, "/d", 0))
	var b Block
	b.Reset()
	b.Add(&entry, 0)
	testutil.Must(t, j.Write(&b))
	c, err := Load(fsys, "/d", math.MaxUint64)
	testutil.Must(t, err)
	return fsys, j, c
}

func expectNoLoss(t *testing.T, fsys vfs.FS, c *Contents) {
	t.Helper()
	if loss, err := FindLoss(fsys, "/d", c); loss != nil || err != nil {
		t.Errorf("%v, %v", loss, err)
	}
}

func TestForgetMayFillAHalf(t *testing.T) {
	t.Parallel()
	fsys, _, c := markedJournal(t, Entry{Topic: "t", Forget: true})
	expectNoLoss(t, fsys, c)
}

func TestWorkOfASealedOwnerIsNoLoss(t *testing.T) {
	t.Parallel()
	fsys, j, c := markedJournal(t, Entry{Topic: "t"})
	expectNoLoss(t, fsys, nil) // created after the read
	if loss, err := FindLoss(fsys, "/d", c); loss == nil || err != nil {
		t.Fatalf("records in the last page: %v, %v", loss, err)
	}
	testutil.Must(t, j.GrowSparse(0, Alignment))
	expectNoLoss(t, fsys, c)
	removing := &vfs.Faulty{FS: fsys, Before: func(op vfs.Op) error {
		if op.Name == "/d/"+Names[0] {
			return j.Remove()
		}
		return nil
	}}
	expectNoLoss(t, removing, c)
}

func TestUnmarkOnAFullCopyOnWriteVolume(t *testing.T) {
	t.Parallel()
	fsys, _, _ := markedJournal(t, Entry{Topic: "t"})
	full := &vfs.Faulty{FS: fsys, Before: func(op vfs.Op) error {
		if st, err := fsys.Stat(op.Name); err == nil && st.SizeBytes > 0 && op.Kind == vfs.OpDatasync {
			return unix.ENOSPC
		}
		return nil
	}}
	testutil.Must(t, Unmark(full, "/d"))
	if marked, err := Marked(fsys, "/d"); marked || err != nil {
		t.Errorf("marked: %v, %v", marked, err)
	}
}
