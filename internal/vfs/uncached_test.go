package vfs

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestChangesOfAnotherMountAreSeen(t *testing.T) {
	a, b := testutil.TwoMounts(t)
	writer, reader := VolumeAt(OS, a), VolumeAt(OS, b)
	expect := func(want string) {
		t.Helper()
		if got, err := reader.ReadFile(filepath.Join(b, "file"), 1<<20); string(got) != want || (want == "") != IsAbsent(err) {
			t.Fatalf("read %d bytes (%v), want %d", len(got), err, len(want))
		}
	}
	expect("")
	testutil.Must(t, writer.PutIfAbsent(filepath.Join(a, "file"), []byte("first"), 0o600))
	expect("first")
	testutil.Must(t, reader.PutIfAbsent(filepath.Join(b, "file"), []byte("second"), 0o600))
	expect("first")
	for _, size := range []int{BlockBytes, 16 * BlockBytes, 100_001, 1} {
		content := strings.Repeat("x", size)
		testutil.Must(t, WriteFileAtomic(OS, filepath.Join(a, "file"), a, []byte(content)))
		expect(content)
	}
	testutil.Must(t, os.Remove(filepath.Join(a, "file")))
	expect("")
	if entries, err := reader.List(b); len(entries) > 0 || err != nil {
		t.Errorf("left behind: %v, %v", entries, err)
	}
}

func TestAbsentAncestorIsRevalidated(t *testing.T) {
	a, b := testutil.TwoMounts(t)
	reader, name := VolumeAt(OS, b), filepath.Join(b, "x/y/z")
	for _, want := range []bool{false, true} {
		if exists, err := reader.Exists(name); exists != want || err != nil {
			t.Fatalf("got %v (%v), want %v", exists, err, want)
		}
		testutil.Must(t, os.MkdirAll(filepath.Join(a, "x/y/z"), 0o755))
	}
}
