package rig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// The reserve is given back as a run takes free memory, and no faster.
func TestMemoryFollowsTheRun(t *testing.T) {
	t.Parallel()
	const pieces = 8
	m, taken := new(Memory), int64(0)
	m.free = func() (int64, error) { return int64(pieces-len(m.reserve))*memoryPieceBytes - taken, nil }
	if err := resize(&m.reserve, pieces*memoryPieceBytes, unix.MADV_HUGEPAGE); err != nil {
		t.Fatal(err)
	}
	level := int64(0)
	for _, step := range []struct {
		what  string
		takes int64
		left  int
	}{
		{"nothing", 0, 8},
		{"two pieces", 2 * memoryPieceBytes, 6},
		{"a little is freed", -3 * memoryPieceBytes, 6},
		{"and taken again", 3 * memoryPieceBytes, 6},
		{"the page cache is dropped", -2 * memoryJumpBytes, 6},
		{"a piece after that", memoryPieceBytes, 5},
		{"more than there is", 100 * memoryPieceBytes, 0},
	} {
		taken += step.takes
		var err error
		if level, err = m.feed(level); err != nil || len(m.reserve) != step.left {
			t.Fatalf("%s: %d pieces are left, want %d: %v", step.what, len(m.reserve), step.left, err)
		}
	}
}

func TestMemoryClosesWhileItFeeds(t *testing.T) {
	t.Parallel()
	m := new(Memory)
	m.free = func() (int64, error) { return -int64(len(m.reserve)) * memoryPieceBytes, nil }
	if err := resize(&m.reserve, memoryAheadBytes+memoryPieceBytes, unix.MADV_HUGEPAGE); err != nil {
		t.Fatal(err)
	}
	if err := m.beginFeed(); err != nil {
		t.Fatal(err)
	}
	if err := m.Close(); err != nil || len(m.reserve) != 0 {
		t.Fatalf("%d pieces are left: %v", len(m.reserve), err)
	}
}

func TestScrapBytes(t *testing.T) {
	t.Parallel()
	const buddyinfo = "Node 0, zone   DMA32  3 0 1 0 0 0 0 0 0 2 752\nNode 1, zone  Normal  0 1 0 0 0 0 0 0 1 9 3757\n"
	if got, want := scrapBytes(buddyinfo), int64((3+4+2+256)*os.Getpagesize()); got != want {
		t.Errorf("%d bytes, want %d", got, want)
	}
}

func TestKeptLogsStayInMemory(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	for name, bytes := range map[string]int{"0.log": 4096, "empty.log": 0, "0.index": 4096} {
		if err := os.WriteFile(filepath.Join(dir, name), make([]byte, bytes), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	mapped := func() (count int, first string) {
		text, err := os.ReadFile("/proc/self/smaps")
		if err != nil {
			t.Fatal(err)
		}
		_, first, _ = strings.Cut(string(text), dir)
		first, _, _ = strings.Cut(first, "VmFlags")
		return strings.Count(string(text), dir), strings.Join(strings.Fields(first), " ")
	}
	kept, err := KeepLogs(dir)
	if err != nil {
		t.Fatal(err)
	}
	if _, first := mapped(); !strings.HasPrefix(first, "/0.log") || strings.Contains(first, "Locked: 0 kB") != (kept.Caveat != "") {
		t.Errorf("mapped: %q", first)
	}
	err = kept.Release()
	if count, _ := mapped(); err != nil || count != 0 {
		t.Errorf("%d maps are left: %v", count, err)
	}
}
