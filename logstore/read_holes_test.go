package logstore

import (
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
)

// In a file system in memory, a punched hole stands for evicted pages.
func TestOnlyADenseMissMakesASegmentCold(t *testing.T) {
	t.Parallel()
	for missingBytes, cold := range map[int64]bool{4096: false, 1 << 20: true} {
		h := start(t, neverEvicted(t))
		for range 8 {
			put(t, h.partition("a"), records(strings.Repeat("v", 500_000)))
		}
		h.restart() // nothing is young any more
		read := func(offset int64, maxBytes int) *Slice {
			s, err := readAt(h.partition("a"), offset, maxBytes, true, ReadUncommitted)
			testutil.Must(t, err)
			return &s
		}
		first, holed := read(0, 1), read(2, 2<<20)
		testutil.Must(t, unix.Fallocate(holed.FD, unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, (holed.Offset+8192)&^4095, missingBytes))
		if holed.Resident() {
			t.Errorf("an event loop would send a slice that lacks %d bytes", missingBytes)
		}
		if testutil.Must(t, holed.Load()); first.Resident() == cold || first.Warm() == cold {
			t.Errorf("after a miss of %d bytes, another slice is resident: %v, warm: %v", missingBytes, first.Resident(), first.Warm())
		}
		first.Release()
		holed.Release()
	}
}
