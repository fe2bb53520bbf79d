package logfile

import (
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// mapped is a file of so many pages and its map.
func mapped(t *testing.T, count int) (*os.File, []byte) {
	t.Helper()
	file, err := os.Create(filepath.Join(t.TempDir(), "log"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { file.Close() })
	if _, err := file.Write(make([]byte, count*pageBytes)); err != nil {
		t.Fatal(err)
	}
	mem, err := unix.Mmap(int(file.Fd()), 0, count*pageBytes, unix.PROT_READ, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Munmap(mem); err != nil {
			t.Error(err)
		}
	})
	return file, mem
}

func TestTouchReadsEachPage(t *testing.T) {
	t.Parallel()
	_, mem := mapped(t, 16)
	start := uintptr(unsafe.Pointer(&mem[0]))
	for _, c := range []struct{ bytes, pages int }{{1, 1}, {pageBytes, 1}, {pageBytes + 1, 2}, {populateStepBytes, 16}} {
		if got := touch(start, c.bytes); got != c.pages {
			t.Errorf("%d bytes: %d pages were read, want %d", c.bytes, got, c.pages)
		}
	}
}

// A file that is cut meanwhile raises SIGBUS at whoever loads from its map; here it is an answer of the kernel.
func TestPopulateOfACutFile(t *testing.T) {
	t.Parallel()
	file, mem := mapped(t, 64)
	if err := file.Truncate(2 * pageBytes); err != nil {
		t.Fatal(err)
	}
	if got := touch(uintptr(unsafe.Pointer(&mem[0])), 16*pageBytes); got != 2 {
		t.Errorf("%d pages were read, want the 2 that are left", got)
	}
	for _, from := range []int{0, 100} {
		if err := Load(int(file.Fd()), int64(from), len(mem)-from, mem[from:]); err == nil {
			t.Errorf("from byte %d on, the missing pages are not reported", from)
		}
	}
	if !Resident(int(file.Fd()), 0, 2*pageBytes, mem[:2*pageBytes]) {
		t.Error("what is left of the file is not in memory")
	}
}
