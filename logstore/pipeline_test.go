package logstore

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/commit"
	"kaas/logstore/journal"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
)

// unmeasured stops the clock, so that the pipeline keeps its assumptions about the volume.
func unmeasured(o *Options) { o.Uptime = func() time.Duration { return time.Hour } }

func inWaves(o *Options) { o.waves = commit.WavesAlways }

func isLogOp(op vfs.Op, kind vfs.OpKind) bool {
	return op.Kind == kind && strings.HasSuffix(op.Name, layout.LogSuffix)
}

// logOps records the write-outs and syncs of logs.
type logOps struct {
	mu  sync.Mutex
	ops []vfs.Op
}

func (l *logOps) note(op vfs.Op) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if isLogOp(op, vfs.OpWriteOut) || isLogOp(op, vfs.OpDatasync) {
		l.ops = append(l.ops, op)
	}
	return nil
}

// take returns them, and their order: w for a write-out, s for a sync.
func (l *logOps) take() (ops []vfs.Op, order string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	ops, l.ops = l.ops, nil
	for _, op := range ops {
		order += map[vfs.OpKind]string{vfs.OpWriteOut: "w", vfs.OpDatasync: "s"}[op.Kind]
	}
	return ops, order
}

// recorded is journaled on a volume that can lose its power.
func recorded(t *testing.T, m *vfs.Mem, before func(vfs.Op) error, change ...func(*Options)) *harness {
	t.Helper()
	makeDataDir(t, m)
	return journaled(t, nil, append(change, func(o *Options) { o.FS = &vfs.Faulty{FS: m, Before: before} })...)
}

func TestBusyLogIsWrittenOutInSlicesWithoutASync(t *testing.T) {
	t.Parallel()
	var seen logOps
	h := journaled(t, seen.note, unmeasured)
	p := h.partition("a")
	seen.take()
	for range 10 {
		put(t, p, records(strings.Repeat("v", 40_000)))
	}
	h.s.committer.Wait()
	awaitWriteBack(t, p.logDir().Commits)
	ops, order := seen.take()
	if order != "w" || ops[0].Offset != 0 || int64(ops[0].Len) != (commit.Estimate{}).SliceBytes() {
		t.Errorf("after 400 KB: %+v", ops)
	}
	if p.Synced() != 0 {
		t.Errorf("%d records count as synced", p.Synced())
	}
}

// opaqueFS hides the kind of its file system, so syncs are not split.
type opaqueFS struct{ vfs.FS }

func TestWriteBackSyncsOnlyAfterAllLogsAreWritten(t *testing.T) {
	t.Parallel()
	for want, change := range map[string]func(*Options){
		"wwwwwsssss": func(*Options) {},
		"sssss":      func(o *Options) { o.FS = opaqueFS{o.FS} },
	} {
		var seen logOps
		h := journaled(t, seen.note, change)
		load := newCommitted(t, h, 5, 100)
		load.round(t)
		seen.take()
		h.s.dirs[0].Commits.WriteBack()
		if _, order := seen.take(); order != want {
			t.Errorf("the order is %s, want %s", order, want)
		}
		if slices.ContainsFunc(load.parts, func(p *Partition) bool { return p.Synced() != 1 }) {
			t.Error("a log is not synced")
		}
	}
}

func TestWaveTakesAllWaitingLogs(t *testing.T) {
	t.Parallel()
	var seen logOps
	began, proceed := make(chan struct{}), make(chan struct{})
	h := journaled(t, func(op vfs.Op) error {
		if isLogOp(op, vfs.OpDatasync) && strings.Contains(op.Name, "/first-") {
			close(began)
			<-proceed
			return nil
		}
		return seen.note(op)
	}, inWaves, unmeasured)
	load := newCommitted(t, h, 5, commit.MaxEntryBytes)
	_, err := h.partition("first").AppendRecords(records(strings.Repeat("v", commit.MaxEntryBytes)), AppendOptions{})
	succeed(t, err)
	<-began
	load.appendAll(t)
	put(t, h.partition("small"), records("a round does not wait for a wave"))
	seen.take()
	close(proceed)
	<-load.done
	if _, order := seen.take(); order != "wwwwwsssss" {
		t.Errorf("the order is %s", order)
	}
}

// The kernel reports a lost page once, so the sync after a failed write-out would succeed.
func TestFailedWriteOutIsAFailedSync(t *testing.T) {
	t.Parallel()
	for name, fail := range map[string]func(*testing.T, *Partition){
		"write-back": func(_ *testing.T, p *Partition) { p.logDir().Commits.WriteBack() },
		"wave": func(t *testing.T, p *Partition) {
			r, err := p.AppendRecords(records(strings.Repeat("v", commit.MaxEntryBytes)), AppendOptions{})
			succeed(t, err)
			done := make(chan error, 1)
			p.WhenCommitted(r.Waiter(func(err error) { done <- err }))
			if err := <-done; !errors.Is(err, ErrStorage) {
				t.Errorf("the commit ended with %v", err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := recordingVolume(t)
			var failing atomic.Bool
			h := recorded(t, m, func(op vfs.Op) error {
				if isLogOp(op, vfs.OpWriteOut) && failing.Swap(false) {
					m.LosePages(op.Name)
					return syscall.EIO
				}
				return nil
			}, inWaves, func(o *Options) { o.ReopenIntervalMs = 1 })
			p := h.partition("a")
			put(t, p, records("in the journal"))
			failing.Store(true)
			fail(t, p)
			testutil.Eventually(t, p.Err)
			if p.OpenCount() != 2 {
				t.Error("the partition was not recovered")
			}
			put(t, p, records("after"))
			h.stop()
			expectOfSynced(t, m, "a", "in the journal", "after")
		})
	}
}

// freeSpaceFS has a fixed amount of free space.
type freeSpaceFS struct {
	vfs.FS
	bytes int64
}

func (f freeSpaceFS) Usage(string) (total, usable int64, err error) { return f.bytes, f.bytes, nil }

func TestActiveHalfGrowsWhileTheWriteBackIsLate(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ freeBytes, halfBytes, want int64 }{
		"up to its bound":           {1 << 30, 3 << 20, 3 << 20},
		"up to its share of a disk": {32 << 20, 64 << 20, 2 << 20},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, proceed := recordingVolume(t), make(chan struct{})
			defer close(proceed)
			makeDataDir(t, m)
			hook := func(op vfs.Op) error {
				if isLogOp(op, vfs.OpDatasync) && strings.Contains(op.Name, "/slow-") {
					<-proceed
				}
				return nil
			}
			h := journaled(t, nil, unmeasured, func(o *Options) {
				o.FS, o.JournalBytes = &vfs.Faulty{FS: freeSpaceFS{m, c.freeBytes}, Before: hook}, c.halfBytes
			})
			put(t, h.partition("slow"), records("x"))
			p := h.partition("a")
			var want []string
			for range 85 { // more than both halves take
				if len(want) == 40 { // the last records are only in the extension
					expectOfSynced(t, m, "a", want...)
				}
				want = append(want, fmt.Sprint(len(want), strings.Repeat("v", 45_000)))
				put(t, p, records(want[len(want)-1]))
			}
			if used := p.logDir().Commits.Status().UsedBytes; used > c.want || used < c.want-64<<10 {
				t.Errorf("%s took %d bytes, want about %d", journal.Names[1], used, c.want)
			}
			expectOfSynced(t, m, "a", want...)
			expectOfSynced(t, m, "slow", "x")
		})
	}
}

// appendDuringWriteOut has the next write-out of the log meet an append, so that the sync after it
// covers only a part of the file. The returned function waits for that append's commit.
func (n *numbers) appendDuringWriteOut() (wait func()) {
	var end int64
	appended := make(chan error, 1)
	appendOnce := sync.OnceFunc(func() {
		var err error
		end, err = n.appendNext(false)
		appended <- err
	})
	fault := func(op vfs.Op) error {
		if isLogOp(op, vfs.OpWriteOut) {
			appendOnce()
		}
		return nil
	}
	n.x.fault.Store(&fault)
	return func() {
		if len(n.p.Segments().All) > 1 { // after a roll the janitor may sync first, without a write-out
			appendOnce()
		}
		if err := <-appended; err != nil {
			n.t.Fatal(err)
		}
		await(n.t, n.p, end)
		n.model.acked.Store(max(end, n.model.acked.Load()))
	}
}

// exploreSplitSyncs: a checkpoint's write-back, and then waves, sync a part of a growing file.
func exploreSplitSyncs(t *testing.T, x *explorer) {
	n := newNumbers(t, x)
	inWaves(&n.h.o)
	unmeasured(&n.h.o)
	n.h.restart()
	n.h.makeJournals()
	n.segmentBytes = 1 << 20
	n.open()
	n.produce(2)
	x.armed.Store(true)
	wait := n.appendDuringWriteOut()
	n.h.s.checkpoint()
	wait()
	if point := n.p.Progress.RecoveryPoint.Load(); point != 2 {
		t.Errorf("the recovery point is %d, want 2", point)
	}
	for range 3 {
		n.asAfterLargeBatches()
		wait = n.appendDuringWriteOut()
		n.produce(1)
		wait()
	}
	n.produce(3)
	x.disarm()
}

// asAfterLargeBatches sends the next commits to the log's own files. Real ones would make each
// crash state slow to check.
func (n *numbers) asAfterLargeBatches() {
	appends := partition.ForTests(&n.p.Log).Append
	appends.Lock()
	defer appends.Unlock()
	for range 20 {
		n.p.Commits().Appended(0, 1<<20, false)
	}
}

// exploreRollsInWaves: logs roll before a wave of rolls, and in the middle of a wave.
func exploreRollsInWaves(t *testing.T, x *explorer) {
	n := newNumbers(t, x)
	inWaves(&n.h.o)
	unmeasured(&n.h.o)
	n.h.restart()
	n.h.makeJournals()
	n.open()
	n.produce(4)
	x.armed.Store(true)
	for range 4 {
		n.asAfterLargeBatches()
		wait := n.appendDuringWriteOut()
		n.produce(1)
		wait()
	}
	x.disarm()
	if count := len(n.p.Segments().All); count != 3 {
		t.Errorf("%d segments, want 3", count)
	}
}

func TestSealedSegmentIsWrittenOutBeforeItsSuccessor(t *testing.T) {
	t.Parallel()
	var seen logOps
	h := journaled(t, seen.note, inWaves, unmeasured)
	p := h.partition("a", func(c *Config) { c.SegmentBytes, c.FlushMessages = 100, 100 })
	put(t, p, records("first"))
	put(t, p, records("second"))
	log := p.Commits().Log()
	log.WriteOut(log.End(), 1<<20)
	ops, _ := seen.take()
	ops = slices.DeleteFunc(ops, func(op vfs.Op) bool { return op.Kind != vfs.OpWriteOut })
	if len(ops) != 2 || ops[0].Name >= ops[1].Name {
		t.Errorf("written: %+v", ops)
	}
}

// One commit of the file system serves a roll only if the directory's sync follows the bytes and
// precedes the syncs of the files.
func TestRollInAWaveSyncsItsDirectoryBetweenWritesAndSyncs(t *testing.T) {
	t.Parallel()
	for name, size := range map[string]int{"journaled log": 100, "large batches": 100_000} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var seen logOps
			var armed atomic.Bool
			beforeDirectory := make(chan string, 1)
			m := recordingVolume(t)
			h := recorded(t, m, func(op vfs.Op) error {
				if op.Kind == vfs.OpSyncDir && strings.Contains(op.Name, "/a-") && armed.Swap(false) {
					_, order := seen.take()
					beforeDirectory <- order
				}
				return seen.note(op)
			}, inWaves, unmeasured)
			p := h.partition("a", func(c *Config) { c.SegmentBytes = 1 << 20 })
			want := slices.Repeat([]string{strings.Repeat("v", size)}, 6)
			for _, value := range want[1:] {
				put(t, p, records(value))
			}
			h.s.committer.Wait()
			awaitWriteBack(t, p.logDir().Commits)

			// The janitor would sync the sealed segment too.
			defer p.BeginCheckpoint().End()
			err := roll(p, 0)
			succeed(t, err)
			seen.take()
			armed.Store(true)
			put(t, p, records(want[0]))
			if order := <-beforeDirectory; order == "" || strings.Contains(order, "s") {
				t.Errorf("before the directory's sync: %q, want only write-outs", order)
			}
			expectOfSynced(t, m, "a", want...)
		})
	}
}

func TestFailedDirectorySyncInAWaveAcknowledgesNothing(t *testing.T) {
	t.Parallel()
	var failing atomic.Bool
	h := journaled(t, func(op vfs.Op) error {
		if op.Kind == vfs.OpSyncDir && strings.Contains(op.Name, "/a-") && failing.Load() {
			return syscall.EIO
		}
		return nil
	}, inWaves, unmeasured)
	defer failing.Store(false)
	p := h.partition("a", func(c *Config) { c.SegmentBytes = 100 })
	put(t, p, records("first"))
	failing.Store(true)
	r, err := p.AppendRecords(records("in a new segment"), AppendOptions{})
	succeed(t, err)
	done := make(chan error, 1)
	p.WhenCommitted(r.Waiter(func(err error) { done <- err }))
	if err := <-done; !errors.Is(err, ErrStorage) {
		t.Errorf("the commit ended with %v", err)
	}
}
