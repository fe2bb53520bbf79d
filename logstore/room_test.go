package logstore

import (
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/base/limits"
	"kaas/internal/base/vfs"
)

// untilRoomIsWanted appends, and returns the values with those that it has appended.
func untilRoomIsWanted(t *testing.T, p *Partition, values []string) []string {
	t.Helper()
	for range 200 {
		values = append(values, fmt.Sprintf("%01000d", len(values)))
		if put(t, p, records(values[len(values)-1])).WantsRoom {
			return values
		}
	}
	t.Fatal("no append wants room")
	return nil
}

// TestMakeRoom: where it is called when it is wanted, no append makes the file longer.
func TestMakeRoom(t *testing.T) {
	t.Parallel()
	h := mapped(t)
	p := h.partition("a", relaxed, func(c *Config) { c.SegmentBytes = 1 << 30 })
	values, file := untilRoomIsWanted(t, p, nil), activeLog(p)
	for range limits.WindowMapBytes/limits.WindowBytes + 2 { // into another map
		want := fileSize(t, file) + limits.WindowBytes
		p.MakeRoom()
		p.MakeRoom()
		made := fileSize(t, file)
		values = untilRoomIsWanted(t, p, values)
		if now := fileSize(t, file); made != want || now != want {
			t.Fatalf("the file has %d bytes with room and %d after the appends, want %d", made, now, want)
		}
	}
	expect(t, p, values...)
	size := p.SizeBytes()
	h.stop()
	if p.MakeRoom(); fileSize(t, file) != size {
		t.Errorf("a closed log of %d bytes has a file of %d", size, fileSize(t, file))
	}
}

func TestMakeRoomOnAFullDisk(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	p := mapped(t, func(o *Options) {
		o.FS = &vfs.Faulty{FS: o.FS, Before: func(op vfs.Op) error {
			if op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, ".log") && full.Swap(false) {
				return unix.ENOSPC
			}
			return nil
		}}
	}).partition("a", relaxed)
	values := untilRoomIsWanted(t, p, nil)
	full.Store(true)
	if p.MakeRoom(); fileSize(t, activeLog(p)) != p.SizeBytes() {
		t.Errorf("a log of %d bytes has a file of %d", p.SizeBytes(), fileSize(t, activeLog(p)))
	}
	expect(t, p, untilRoomIsWanted(t, p, values)...)
}

// TestMakeRoomHidesNoCut: zeros in place of what somebody has cut off would keep the next append from noticing.
func TestMakeRoomHidesNoCut(t *testing.T) {
	t.Parallel()
	p := mapped(t).partition("a", relaxed)
	untilRoomIsWanted(t, p, nil)
	cut := p.SizeBytes() - 1
	if err := os.Truncate(activeLog(p), cut); err != nil {
		t.Fatal(err)
	}
	if p.MakeRoom(); fileSize(t, activeLog(p)) != cut {
		t.Errorf("the file was cut to %d bytes and has %d", cut, fileSize(t, activeLog(p)))
	}
}
