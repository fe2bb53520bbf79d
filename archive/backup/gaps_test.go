package backup

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/meta"
)

// giveUpLogDirectory empties the log directory of t-0, which is not the home directory.
func (v *victim) giveUpLogDirectory() {
	t, lost := v.t, v.dirs[1]
	testutil.Must(t, v.store.MoveTo("t", 0, lost))
	testutil.Await(t, "the move", func() bool { return v.store.Get("t", 0).Dir().Path == lost })
	testutil.Must(t, v.store.Close(t.Context()))
	known := filepath.Join(v.dirs[0], layout.KnownDirsName)
	content, err := os.ReadFile(known)
	lines := slices.DeleteFunc(strings.SplitAfter(string(content), "\n"), func(line string) bool {
		return strings.Contains(line, lost)
	})
	testutil.Must(t, errors.Join(err, os.WriteFile(known, []byte(strings.Join(lines, "")), 0o644)))
	testutil.Must(t, errors.Join(os.RemoveAll(lost), os.Mkdir(lost, 0o755)))
	v.store = openStoreAt(t, v.dirs...)
}

func TestRecordsInAGapStayInTheDirectoryAndTheBucket(t *testing.T) {
	v := startVictim(t)
	o := Options{Dir: testutil.MemoryDir(t), LogDirs: v.dirs}
	a := archive(t, nil, v.dirs...)
	after := func(added, want string) {
		t.Helper()
		v.create(added)
		a.settle()
		a.isStale("", "")
		a.stop()
		inBucket := strings.Join(slices.Sorted(maps.Keys(a.restoredKeys())), "")
		if inDirectory, _ := backUpAndRestore(t, o); inDirectory != want || inBucket != want {
			t.Fatalf("the directory has %q and the bucket %q, want %q", inDirectory, inBucket, want)
		}
	}
	after("abc", "abc")
	v.giveUpLogDirectory()
	after("", "abc")
	after("de", "abcde")
	after("f", "abcdef")
	v.giveUpLogDirectory()
	after("gh", "abcdefgh")
	after("", "abcdefgh")
	_, err := v.store.Get("t", 0).DeleteRecords(v.latest["h"])
	testutil.Must(t, err)
	after("i", "hi")
}

// The batch at the start of a gap is no record to keep, and a restore of an earlier backup loses none.
func TestRestoredVolumeContinuesTheDirectory(t *testing.T) {
	v := startVictim(t)
	o := Options{Dir: testutil.MemoryDir(t), LogDirs: v.dirs}
	v.create("abc")
	_, restored := backUpAndRestore(t, o)
	v.create("de")
	backUpAndRestore(t, o)
	testutil.Must(t, v.store.Close(t.Context()))

	v.store, o.LogDirs = openStoreAt(t, restored), []string{restored}
	for _, c := range [][2]string{{"", "abcde"}, {"f", "abcdef"}, {"g", "abcdefg"}} {
		v.create(c[0])
		if got, _ := backUpAndRestore(t, o); got != c[1] {
			t.Fatalf("the backup has %q, want %q", got, c[1])
		}
	}
}

func TestCoordinatorThatBeginsAgainHoldsUpNoOtherPartition(t *testing.T) {
	f, offsets := newFixture(t), meta.ConsumerOffsetsTopic+"-0"
	f.append(offsets, 0, batches(0, 3))
	var points checkpoint.Offsets
	points.Add(meta.ConsumerOffsetsTopic, 0, 3)
	testutil.Must(t, points.Write(vfs.OS, f.data, layout.RecoveryPointName))
	f.take(len(batches(0, 5)) + len(batches(0, 3)))
	f.append("orders-0", 3, batches(5, 6))
	want := contents(t, f.data)
	f.checkpoint(layout.RecoveryPointName, 0)
	f.write(offsets+"/00000000000000000000.log", otherBatches(0, 1))
	fails(t, "kaas backup --full "+f.Dir)(Take(t.Context(), f.Options))
	f.restores(want)
	f.Full = true
	f.take(len(batches(0, 6)) + len(otherBatches(0, 1)))
	f.restores(contents(t, f.data))
}
