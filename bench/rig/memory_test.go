package rig

import (
	"os"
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
