package logstore

import (
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/retention"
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
	want := []checkpoint.LostRange{{From: 3, To: p.Segments().All[1].BaseOffset}}
	a.release(b, 1)

	incoming := filepath.Join(b.dir(), layout.IncomingName)
	arrived, err := m.List(incoming)
	testutil.Must(t, err)
	loseSegment(t, m, filepath.Join(incoming, arrived[0].Name), 0)
	expectLostRanges(t, b.adopt(1), want...)
	p, _ = c.takeOver(b.dir(), 2)
	expectLostRanges(t, p, want...)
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
	want := []checkpoint.LostRange{{To: p.Segments().All[1].BaseOffset}}
	testutil.Must(t, h.s.Close(t.Context()))
	testutil.Must(t, m.Remove(layout.SegmentFile("/data/a-0", 0, layout.LogSuffix)))
	full.Store(true)
	h.open()
	for range 2 {
		if lost, err := h.partition("a", small).Lost(); err != nil || !slices.Equal(lost.Ranges, want) {
			t.Fatalf("got %v, %v, want %v", lost, err, want)
		}
		full.Store(false)
		h.s.ApplyRetention()
		h.restart()
	}
}

// lostStartFixture has a log whose start retention has moved, so that no file in its directory
// records it. The range is that of its first segment.
func lostStartFixture(t *testing.T, p *Partition) checkpoint.LostRange {
	t.Helper()
	var h history
	h.write(t, p, 42)
	all := p.Segments().All
	advanceStart(p, all[1].BaseOffset)
	testutil.Must(t, retention.ApplyLogStart(&p.Log))
	return checkpoint.LostRange{From: all[1].BaseOffset, To: all[2].BaseOffset}
}

// loseSegment leaves no index behind that would tell of the segment.
func loseSegment(t *testing.T, fsys vfs.FS, dir string, baseOffset int64) {
	t.Helper()
	entries, err := fsys.List(dir)
	testutil.Must(t, err)
	for _, e := range entries {
		if base, _, ofSegment := layout.ParseSegmentFile(e.Name); ofSegment && base == baseOffset {
			testutil.Must(t, fsys.Remove(filepath.Join(dir, e.Name)))
		}
	}
}

func expectLostRanges(t *testing.T, p *Partition, want ...checkpoint.LostRange) {
	t.Helper()
	if lost, err := p.Lost(); err != nil || !slices.Equal(lost.Ranges, want) {
		t.Fatalf("got the losses %v, %v, want %v", lost, err, want)
	}
}

func TestLostStartOutlivesAFullDisk(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	fsys := &vfs.Faulty{FS: m, Before: func(op vfs.Op) error {
		if op.Kind == vfs.OpCreate && strings.Contains(op.Name, checkpoint.LostName) {
			return unix.ENOSPC
		}
		return nil
	}}
	a, b, c := incarnation(t, fsys, "/v/a"), incarnation(t, fsys, "/v/b"), incarnation(t, fsys, "/v/c")
	p := a.create()
	want := lostStartFixture(t, p)
	a.stop()
	loseSegment(t, m, p.Path(), want.From)
	a.open()
	for range 3 {
		a.restart()
		expectLostRanges(t, a.adopt(1), want)
	}
	a.release(b, 2)
	expectLostRanges(t, b.adopt(2), want)
	p, _ = c.takeOver(b.dir(), 3)
	expectLostRanges(t, p, want)
}

func TestStartWithoutARecordCountsAsLost(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/data"}, m })
	p := h.create()
	lost := lostStartFixture(t, p)
	h.restart()
	expectLostRanges(t, h.create())

	h.stop()
	loseSegment(t, m, p.Path(), lost.From)
	for _, name := range []string{layout.InventoryName, layout.RecoveryPointName, layout.LogStartName} {
		testutil.Must(t, m.Remove(filepath.Join("/data", name)))
	}
	h.open()
	expectLostRanges(t, h.create(), checkpoint.LostRange{To: lost.To})
}

func TestStartThatIsLostWhileSetAside(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/data"}, m })
	p := h.create()
	want := lostStartFixture(t, p)
	testutil.Must(t, h.s.SetAside(p.Topic, p.TopicID, p.ID))
	expectLostRanges(t, h.create())

	testutil.Must(t, h.s.SetAside(p.Topic, p.TopicID, p.ID))
	loseSegment(t, m, filesOf(t, m, "/data", layout.StrayDirSuffix)[0], want.From)
	expectLostRanges(t, h.create(), want)
}

func TestDirectoryThatIsLostWhileSetAside(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/data"}, m })
	p := h.create()
	expectAbsent := func(want ...int32) {
		t.Helper()
		if got, err := h.s.Absent(p.Topic, p.TopicID, 1); err != nil || !slices.Equal(got, want) {
			t.Fatalf("got %v, %v, want %v", got, err, want)
		}
	}
	expectAbsent()
	testutil.Must(t, h.s.SetAside(p.Topic, p.TopicID, p.ID))
	expectAbsent()
	testutil.Must(t, m.RemoveAll(filesOf(t, m, "/data", layout.StrayDirSuffix)[0]))
	expectAbsent(0)
	h.restart()
	expectAbsent(0)
}
