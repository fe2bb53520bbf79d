package checkpoint

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// The file in testdata is version 1, and must stay readable.
func TestLostFileOfVersion1(t *testing.T) {
	t.Parallel()
	content, err := os.ReadFile("testdata/kaas-lost-1")
	testutil.Must(t, err)
	lost, err := DecodeLost(content)
	testutil.Must(t, err)
	for start, want := range map[int64]string{10: "[{5 10} {20 30}]", 11: "[{20 30}]", 30: "[{20 30}]", 31: "[]"} {
		if got := fmt.Sprint(lost.Wanted(start)); got != want {
			t.Errorf("with the log start %d: got %s, want %s", start, got, want)
		}
	}
}

func TestLostRangesAreJoinedAndSplit(t *testing.T) {
	t.Parallel()
	fsys, dir := vfs.OS, testutil.MemoryDir(t)
	expect := func(want string, err error) {
		t.Helper()
		testutil.Must(t, err)
		if lost, err := ReadLost(fsys, dir, 99); err != nil || fmt.Sprint(lost.Ranges) != want {
			t.Fatalf("got %v, %v, want %s", lost, err, want)
		}
	}
	expect("[{20 30}]", NoteLost(fsys, dir, 20, 30))
	expect("[{0 10} {20 30}]", NoteLost(fsys, dir, 0, 10))
	expect("[{0 30}]", NoteLost(fsys, dir, 10, 20))
	expect("[{0 5} {7 30}]", ForgetLost(fsys, dir, 5, 7))
	expect("[]", ForgetLost(fsys, dir, 0, 30))
	expect("[{0 99}]", os.WriteFile(filepath.Join(dir, LostName), []byte("damaged"), 0o644))

	var many []LostRange
	for i := range int64(100) {
		many = withRange(many, LostRange{2 * i, 2*i + 1})
	}
	if len(many) != maxLostRanges || many[maxLostRanges-1].To != 199 {
		t.Errorf("100 ranges have become %v", many)
	}
}
