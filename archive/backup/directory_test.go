package backup

import (
	"errors"
	"fmt"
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
)

// backUpAndRestore returns the keys of t-0 in a new backup, and the restored log directory.
func backUpAndRestore(t *testing.T, o Options) (keys, into string) {
	t.Helper()
	_, err := Take(t.Context(), o)
	testutil.Must(t, err)
	_, err = Verify(t.Context(), o)
	testutil.Must(t, err)
	into = testutil.MemoryDir(t)
	_, err = Restore(t.Context(), Options{Dir: o.Dir, LogDirs: []string{into}})
	testutil.Must(t, err)
	s := openStoreAt(t, into)
	offsets, err := lastOffsets(s.Get("t", 0))
	testutil.Must(t, errors.Join(err, s.Close(t.Context())))
	return strings.Join(slices.Sorted(maps.Keys(offsets)), ""), into
}

func removeSegments(bases ...int64) func(dir string) error {
	return func(dir string) (err error) {
		for _, base := range bases {
			err = errors.Join(err, os.Remove(layout.SegmentFile(dir, base, layout.LogSuffix)))
		}
		return err
	}
}

func TestLossThatAStartAcceptsStaysInTheDirectory(t *testing.T) {
	for name, damage := range map[string]func(dir string) error{
		"first segment":  removeSegments(0),
		"middle segment": removeSegments(2),
		"last segment":   removeSegments(4),
		"first and last": removeSegments(0, 4),
		"its last record": func(dir string) error {
			return os.Truncate(layout.SegmentFile(dir, 4, layout.LogSuffix), 400)
		},
		"directory": os.RemoveAll,
	} {
		for _, full := range []bool{false, true} {
			t.Run(fmt.Sprint(name, ", full ", full), func(t *testing.T) {
				t.Parallel()
				v := startVictim(t)
				p := v.create("abcdef")
				o := Options{Dir: testutil.MemoryDir(t), LogDirs: v.dirs, Full: full}
				has := func(want string) string {
					t.Helper()
					got, into := backUpAndRestore(t, o)
					if got != want {
						t.Fatalf("the backup has %q, want %q", got, want)
					}
					return into
				}
				has("abcdef")
				testutil.Must(t, v.store.Close(t.Context()))
				testutil.Must(t, damage(filepath.Join(p.Dir().Path, "t-0")))

				v.store = openStoreAt(t, v.dirs...)
				v.create("")
				has("abcdef")
				v.create("gh")
				has("abcdefgh")
				p = v.create("i")
				lost, err := checkpoint.ReadLost(vfs.OS, filepath.Join(has("abcdefghi"), "t-0"), 0)
				if err != nil || slices.ContainsFunc(lost.Ranges, func(r checkpoint.LostRange) bool { return r.From < 6 }) {
					t.Errorf("the restored log has all records, but notes the loss of %v (%v)", lost.Ranges, err)
				}
				_, err = p.DeleteRecords(v.latest["g"])
				testutil.Must(t, err)
				has("ghi")
				testutil.Must(t, v.store.Delete("t", 0))
				if s, err := Take(t.Context(), o); err != nil || s.Partitions != 0 {
					t.Errorf("after a deletion the backup has %+v: %v", s, err)
				}
			})
		}
	}
}

// A backup that began after the loss has nothing to keep, and follows the cleaner.
func TestLossBeforeTheFirstBackupHoldsNothingUp(t *testing.T) {
	f := newFixture(t)
	f.append("orders-0", 5, batches(5, 6))
	testutil.Must(t, checkpoint.NoteLost(vfs.OS, filepath.Join(f.data, "orders-0"), 3, 5))
	f.take(len(batches(0, 6)))
	testutil.Must(t, os.Remove(f.path("orders-0", 3)))
	f.write("orders-0/00000000000000000000.log", batches(4, 5))
	f.checkpoint(layout.CleanedToName, 5)
	f.take(len(batches(4, 5)))
	f.restores(contents(t, f.data))
}

func TestCompactionOverALossKeepsTheLastGoodState(t *testing.T) {
	f := newFixture(t)
	f.append("orders-0", 5, batches(5, 6))
	f.append("other-0", 0, batches(0, 1))
	f.take(len(batches(0, 6)) + len(batches(0, 1)))
	f.append("other-0", 0, batches(1, 2))
	want := contents(t, f.data)
	testutil.Must(t, checkpoint.NoteLost(vfs.OS, filepath.Join(f.data, "orders-0"), 3, 5))
	testutil.Must(t, errors.Join(os.Remove(f.path("orders-0", 3)), os.Remove(f.path("orders-0", 5))))
	f.write("orders-0/00000000000000000000.log", batches(5, 7))
	f.append("orders-0", 7, nil)
	f.checkpoint(layout.CleanedToName, 7)
	fails(t, "orders-0 was not backed up: it has lost the offsets 3 to 4")(Take(t.Context(), f.Options))
	f.restores(want)
}

func TestTopicThatIsGoneStaysInTheDirectory(t *testing.T) {
	f, warnings := newFixture(t), new(strings.Builder)
	f.Progress = warnings
	f.append("other-0", 0, batches(0, 1))
	f.take(len(batches(0, 5)) + len(batches(0, 1)))
	want := contents(t, f.data)
	testutil.Must(t, os.RemoveAll(filepath.Join(f.data, "orders-0")))
	for end := int64(2); end < 4; end++ {
		f.append("other-0", 0, batches(end-1, end))
		want["/other-0/00000000000000000000.log"] = string(batches(0, end))
		f.take(len(batches(end-1, end)))
		f.restores(want)
	}
	if !strings.Contains(warnings.String(), f.notes().PurgedPath(idOf("orders-0"))) {
		t.Errorf("nothing says how to give the topic up: %s", warnings)
	}
	testutil.Must(t, f.notes().NotePurged(idOf("orders-0")))
	f.take(0)
	f.restores(contents(t, f.data))
}

func TestEmptyVolumeKeepsTheDirectory(t *testing.T) {
	f, empty := newFixture(t), newFixture(t)
	f.take(len(batches(0, 5)))
	testutil.Must(t, os.RemoveAll(filepath.Join(empty.data, "orders-0")))
	empty.write("resources/user.yaml", []byte("kind: KafkaUser # other keys"))
	fails(t, "empty, or another volume")(Take(t.Context(), Options{Dir: f.Dir, LogDirs: empty.LogDirs}))
	want := contents(t, f.data)
	testutil.Must(t, os.Remove(filepath.Join(f.data, "resources/user.yaml")))
	fails(t, "is it mounted?")(Take(t.Context(), f.Options))
	f.restores(want)
}

func TestChunkThatBothSidesHaveLostIsReported(t *testing.T) {
	f := newFixture(t)
	f.take(len(batches(0, 5)))
	for _, path := range append(f.chunks(), f.path("orders-0", 0)) {
		testutil.Must(t, os.Remove(path))
	}
	fails(t, "lost chunks with the offsets 0 to 2 of orders-0")(Take(t.Context(), f.Options))
}
