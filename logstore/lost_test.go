package logstore

import (
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/base/vfs"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
)

// The segment goes with all its files, so only the handover shows that the log began earlier.
func TestLostStartIsNotedAcrossBrokers(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	a, b, c := incarnation(t, m, "/v/a"), incarnation(t, m, "/v/b"), incarnation(t, m, "/v/c")
	p := a.create()
	var h history
	h.write(t, p, 42)
	h.deleteRecords(t, p, 3)
	want := []checkpoint.LostRange{{From: 3, To: p.segments.Load().All[1].BaseOffset}}
	a.release(b, 1)

	incoming := filepath.Join(b.dir(), layout.IncomingName)
	arrived, err := m.List(incoming)
	testutil.Must(t, err)
	dir := filepath.Join(incoming, arrived[0].Name)
	entries, err := m.List(dir)
	testutil.Must(t, err)
	for _, e := range entries {
		if base, _, ofSegment := layout.ParseSegmentFile(e.Name); ofSegment && base == 0 {
			testutil.Must(t, m.Remove(filepath.Join(dir, e.Name)))
		}
	}
	expect := func(p *Partition) {
		t.Helper()
		if lost, err := p.Lost(); err != nil || !slices.Equal(lost.Ranges, want) {
			t.Fatalf("got %v, %v, want %v", lost, err, want)
		}
	}
	expect(b.adopt(1))
	p, _ = c.takeOver(b.dir(), 2)
	expect(p)
}

func TestLostStartIsNotedOnceThereIsRoom(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	var full atomic.Bool
	fsys := &vfs.Faulty{FS: m, Before: func(op vfs.Op) error {
		if full.Load() && op.Kind == vfs.OpCreate && strings.Contains(op.Name, checkpoint.LostName) {
			return unix.ENOSPC
		}
		return nil
	}}
	h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/data"}, fsys })
	small := func(c *Config) { c.SegmentBytes, c.RetentionMs = 300, -1 }
	p := h.partition("a", small)
	for range 12 {
		put(t, p, records("x"))
	}
	want := []checkpoint.LostRange{{To: p.segments.Load().All[1].BaseOffset}}
	testutil.Must(t, h.s.Close(t.Context()))
	testutil.Must(t, m.Remove(layout.SegmentFile("/data/a-0", 0, layout.LogSuffix)))
	full.Store(true)
	h.open()
	for range 2 {
		if lost, err := h.partition("a", small).Lost(); err != nil || !slices.Equal(lost.Ranges, want) {
			t.Fatalf("got %v, %v, want %v", lost, err, want)
		}
		full.Store(false)
		h.s.applyRetention()
		h.restart()
	}
}
