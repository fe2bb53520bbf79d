package mirror_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/archive/backup"
	"kaas/cmd/kaas/doctor"
	"kaas/internal/testkit/testutil"
	"kaas/logstore/checkpoint"
	"kaas/mirror/report"
)

const firstSegmentFiles = "t-0/00000000000000000000.*"

// newSegmentedPair has copied t-0, which has three segments with one record each.
func newSegmentedPair(t *testing.T) *pair {
	p := newPair(t)
	p.source.create("t", 2, "segment.bytes=1048576")
	large := strings.Repeat("x", 300_000)
	p.source.produce("t", 0, large, large, large)
	p.startCopy()
	p.awaitEqual("t", 0)
	return p
}

// loseAtSource stops the source and removes files.
func (p *pair) loseAtSource(pattern string) {
	p.t.Helper()
	p.cut()
	must(p.t, p.source.Close())
	names, err := filepath.Glob(filepath.Join(p.source.dir, pattern))
	if len(names) == 0 {
		p.t.Fatalf("the source has no %s: %v", pattern, err)
	}
	for _, name := range names {
		must(p.t, os.RemoveAll(name))
	}
}

func (p *pair) resumeSource() {
	p.source = startBrokerIn(p.t, p.source.dir, "log.retention.check.interval.ms=50", "log.initial.task.delay.ms=0")
	p.mend()
}

// restoreSource replaces the stopped source by its restored backup.
func (p *pair) restoreSource() {
	o := backup.Options{LogDirs: []string{p.source.dir}, Dir: testutil.MemoryDir(p.t)}
	_, err := backup.Take(p.t.Context(), o)
	must(p.t, err)
	p.source.dir = testutil.MemoryDir(p.t)
	o.LogDirs = []string{p.source.dir}
	_, err = backup.Restore(p.t.Context(), o)
	must(p.t, err)
}

// expectKept ends with a promotion, which first follows the log start as far as it may.
func (p *pair) expectKept(offsets string) {
	p.t.Helper()
	p.source.produce("t", 0, "the copy goes on")
	end := p.source.listOffset("t", 0, -1).Offset
	testutil.Await(p.t, "the new record", func() bool { return p.copy.listOffset("t", 0, -1).Offset == end })
	p.copy.awaitState("t", 0, report.Following, "the source has lost the offsets "+offsets)
	p.copy.promote("t")
	if got, err := p.copy.contents("t", 0); err != nil || got.start != 0 || len(got.batches) < 1_800_000 {
		p.t.Errorf("the copy has %d bytes from offset %d: %v", len(got.batches), got.start, err)
	}
}

func TestRecordsThatTheSourceLostAreKept(t *testing.T) {
	for name, c := range map[string]struct {
		files, offsets string
		start          int64
	}{
		"directory":      {"t-0", "0 to 2", 3},
		"first segment":  {firstSegmentFiles, "0 to 0", 1},
		"all segments":   {"t-0/*.log", "0 to 2", 0},
		"second segment": {"t-0/*01.log", "1 to 1", 0},
	} {
		t.Run(name, func(t *testing.T) {
			p := newSegmentedPair(t)
			p.loseAtSource(c.files)
			p.resumeSource()
			testutil.Await(t, "the source's start", func() bool { return p.source.listOffset("t", 0, -2).Offset == c.start })
			p.copy.awaitState("t", 0, report.Following, c.offsets)
			must(t, p.source.Restart(t.Context()))
			must(t, p.copy.Restart(t.Context()))
			p.expectKept(c.offsets)
		})
	}
}

func TestLossAtTheSourceIsNotForgotten(t *testing.T) {
	for name, then := range map[string]func(*pair){
		"repair": func(p *pair) {
			_, err := doctor.Repair(p.t.Context(), doctor.Options{Dirs: []string{p.source.dir}})
			must(p.t, err)
		},
		"restore": func(p *pair) {
			must(p.t, startBrokerIn(p.t, p.source.dir).Close())
			p.restoreSource()
		},
		"restore before any start": (*pair).restoreSource,
		"second loss": func(p *pair) {
			p.source = startBrokerIn(p.t, p.source.dir)
			p.loseAtSource("t-0")
		},
		"loss of the note": func(p *pair) {
			p.resumeSource()
			p.copy.awaitState("t", 0, report.Following, "has lost")
			p.loseAtSource("t-0/" + checkpoint.LostName)
			must(p.t, p.copy.Restart(p.t.Context()))
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newSegmentedPair(t)
			p.loseAtSource(firstSegmentFiles)
			then(p)
			p.resumeSource()
			p.expectKept("0 to")
		})
	}
}

func TestLossAtTheSourceEnds(t *testing.T) {
	for name, end := range map[string]func(*pair){
		"DeleteRecords to the start": func(p *pair) { p.source.trim("t", 0, 1) },
		"DeleteRecords beyond it":    func(p *pair) { p.source.trim("t", 0, 2) },
		"retention":                  func(p *pair) { p.source.set("t", "retention.bytes=1") },
	} {
		t.Run(name, func(t *testing.T) {
			p := newSegmentedPair(t)
			p.loseAtSource(firstSegmentFiles)
			p.resumeSource()
			p.copy.awaitState("t", 0, report.Following, "before offset 1")
			end(p)
			p.awaitNoLoss()
		})
	}
	t.Run("repair from a backup", func(t *testing.T) {
		p := newSegmentedPair(t)
		o := backup.Options{LogDirs: []string{p.source.dir}, Dir: testutil.MemoryDir(t)}
		_, err := backup.Take(t.Context(), o)
		must(t, err)
		p.loseAtSource("t-0/*01.log")
		p.resumeSource()
		p.copy.awaitState("t", 0, report.Following, "has lost")
		must(t, p.source.Close())
		_, err = doctor.Repair(t.Context(), doctor.Options{Dirs: o.LogDirs, From: o.Dir})
		must(t, err)
		p.resumeSource()
		p.awaitNoLoss()
	})
}

func TestDeletionBeforeARestoreIsFollowed(t *testing.T) {
	p := newSegmentedPair(t)
	p.cut()
	p.source.trim("t", 0, 1)
	must(t, p.source.Close())
	p.restoreSource()
	p.resumeSource()
	testutil.Await(t, "the copy's start", func() bool { return p.copy.listOffset("t", 0, -2).Offset == 1 })
	p.awaitNoLoss()
}

func (p *pair) awaitNoLoss() {
	p.t.Helper()
	p.copy.awaitReport("no problem", func(r *report.Report) bool {
		return r.Partitions[0].State == report.Following && r.Partitions[0].Reason == ""
	})
	p.awaitEqual("t", 0)
}

func TestCopyThatIsBehindALossKeepsItsRecords(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newSegmentedPair(t)
	p.cut()
	p.source.produce("t", 0, "in neither cluster")
	p.loseAtSource("t-0")
	p.resumeSource()
	p.copy.awaitState("t", 0, report.Stopped, "the source has lost the offsets 0 to 2")
	p.link.awaitMore(t, kmsg.Fetch, 2)
	if start := p.copy.listOffset("t", 0, -2).Offset; start != 0 {
		t.Fatalf("the copy starts at %d", start)
	}
	p.source.trim("t", 0, -1)
	p.awaitNoLoss()
}

func TestNewCopyIgnoresAnEarlierLoss(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newSegmentedPair(t)
	p.loseAtSource(firstSegmentFiles)
	p.resumeSource()
	p.startCopy()
	p.awaitEqual("t", 0)
	p.awaitNoLoss()
}

func TestLossAtTheEndOfACopyIsNoCompaction(t *testing.T) {
	for name, c := range map[string]struct {
		files, reason string
		skipped       int64
	}{
		"next segment":         {"t-0/*03.log", "", 1},
		"later segment":        {"t-0/*04.log", "", 1},
		"last segment":         {"t-0/*05.log", "", 1},
		"on both sides":        {"t-0/*0[234].log", "has lost the offsets 2 to 2", 2},
		"first and next, both": {"t-0/*0[03].log", "has lost the offsets 0 to 0", 1},
	} {
		t.Run(name, func(t *testing.T) {
			p := newSegmentedPair(t)
			p.cut()
			large := strings.Repeat("y", 300_000)
			p.source.produce("t", 0, large, large, large)
			p.loseAtSource(c.files)
			p.resumeSource()
			p.source.produce("t", 0, "the copy goes on")
			p.copy.awaitReport("the end", func(r *report.Report) bool {
				return r.Partitions[0].End == 7 && r.Partitions[0].State == report.Following
			})
			p.expectSettledLoss(c.reason, c.skipped)
		})
	}
}

func TestSecondLossNamesNoSkippedOffsetAsKept(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newSegmentedPair(t)
	p.cut()
	large := strings.Repeat("y", 300_000)
	p.source.produce("t", 0, large, large, large)
	p.loseAtSource("t-0/*03.log")
	p.resumeSource()
	p.awaitEqual("t", 0)
	p.loseAtSource("t-0/*04.log")
	p.resumeSource()
	p.copy.awaitState("t", 0, report.Following, "has lost")
	p.expectSettledLoss("has lost the offsets 4 to 4", 1)
}

// expectSettledLoss checks the report once the copy has looked at the source's losses from its
// present end. The third response follows a whole fetch that began after the call.
func (p *pair) expectSettledLoss(reason string, skipped int64) {
	p.t.Helper()
	p.link.awaitMore(p.t, kmsg.Fetch, 3)
	got := p.copy.report().Partitions[0]
	if got.State != report.Following || got.SkippedOffsets != skipped ||
		!strings.Contains(got.Reason, reason) || (got.Reason == "") != (reason == "") {
		p.t.Errorf("the copy is %s with %d skipped offsets and the reason %q, want %d and %q",
			got.State, got.SkippedOffsets, got.Reason, skipped, reason)
	}
}
