package logstore

import (
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"kaas/internal/crc32c"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/layout"
	"kaas/logstore/remotelog"
)

// evictScripted evicts the sealed segments of a scripted log.
func (b *fakeBucket) evictScripted(t testing.TB, p *Partition) {
	t.Helper()
	c, before := scriptConfig(), p.Tier.Tiers().LocalStartOffset
	c.CleanupCompact, c.CleanupDelete = false, true
	evictSealed(&c)
	p.SetConfig(c)
	if b.evict(t, p); p.Tier.Tiers().LocalStartOffset == before {
		t.Fatalf("nothing was evicted: %+v", p.Tier.Tiers())
	}
	p.SetConfig(scriptConfig())
}

// writeTiered leaves remote segments, then local ones as writeWithTail does.
func (b *fakeBucket) writeTiered(t testing.TB, h *history, p *Partition) {
	t.Helper()
	h.write(t, p, 30)
	b.evictScripted(t, p)
	writeWithTail(t, h, p)
}

func TestRemoteSegmentsTravelWithoutTheBucket(t *testing.T) {
	t.Parallel()
	m, bucket := memoryVolume(t), new(fakeBucket)
	a, b := incarnation(t, m, "/v/a", bucket.option), incarnation(t, guardLinks(t, m), "/v/b", bucket.option)
	c := incarnation(t, m, "/v/c", bucket.option, func(o *Options) { o.Dirs = append(o.Dirs, "/w") })
	var h history
	p := a.create()
	bucket.writeTiered(t, &h, p)
	for i, step := range []func() *Partition{
		func() *Partition { p, _ := b.takeOver(a.dir(), 1); return p },
		func() *Partition { b.release(c, 2); return c.adopt(2) },
		func() *Partition {
			succeed(t, c.s.MoveTo("t", 0, "/w"))
			if c.s.mover.Wait(); p.Dir().Path != "/w" {
				t.Fatalf("it is in %s:\n%s", p.Dir().Path, c.logs)
			}
			return p
		},
		func() *Partition { c.crash(); return c.adopt(2) },
		func() *Partition {
			h.deleteRecords(t, p, p.Tier.Tiers().LocalStartOffset) // only the directory itself can tell after this
			h.write(t, p, 30)
			bucket.evictScripted(t, p)
			h.deleteRecords(t, p, h.start+5)
			succeed(t, c.s.SetAside("t", topicID, 0))
			c.restart()
			return c.adopt(2)
		},
	} {
		reads := bucket.reads.Load()
		if p = step(); bucket.reads.Load() != reads || p.Tier.Tiers().RemoteSegments == 0 {
			t.Fatalf("step %d has read the bucket, or left %+v", i, p.Tier.Tiers())
		}
		h.expect(t, p)
		h.write(t, p, 15)
		bucket.evictScripted(t, p)
		if _, copies, err := remotelog.ReadAll(m, p.Path()); err != nil || len(copies.Snapshot) == 0 || len(copies.Epochs) == 0 {
			t.Fatalf("after step %d the copies are %+v: %v", i, copies, err)
		}
		h.write(t, p, 15)
		h.expect(t, p)
	}
	b.expectQuiet()
	c.expectQuiet()
}

// A move keeps the snapshots, so that an eviction can end at any segment.
func TestMoveKeepsTheSnapshotsOfSegments(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	a := incarnation(t, m, "/v/a", func(o *Options) { o.Dirs = append(o.Dirs, "/w") })
	p := a.create()
	new(history).write(t, p, 40)
	succeed(t, a.s.MoveTo("t", 0, "/w"))
	a.s.mover.Wait()
	for _, g := range p.Segments().All[1:] {
		if _, err := m.Stat(layout.SegmentFile("/w/t-0", g.BaseOffset, layout.SnapshotSuffix)); err != nil {
			t.Error(err)
		}
	}
}

// TestEvictionDuringATakeover lets the deposed leader, whose fence never stops it, act before each operation in turn.
func TestEvictionDuringATakeover(t *testing.T) {
	t.Parallel()
	for _, evictedBefore := range []bool{false, true} {
		t.Run(fmt.Sprint("evictedBefore=", evictedBefore), func(t *testing.T) {
			t.Parallel()
			sampled := testutil.Sample(t, 7)
			for step := int64(1); !sampled() || evictWhileTakenOver(t, step, evictedBefore); step++ {
			}
		})
	}
}

func evictWhileTakenOver(t *testing.T, step int64, evictedBefore bool) (acted bool) {
	m, bucket := memoryVolume(t), new(fakeBucket)
	var left atomic.Int64
	var old *Partition
	fsys := guardLinks(t, m)
	fsys.Before = func(op vfs.Op) error {
		if (strings.HasPrefix(op.Name, "/v/a") || strings.Contains(op.Name, layout.IncomingName)) && left.Add(-1) == 0 {
			acted = true
			bucket.evictScripted(t, old)
		}
		return nil
	}
	a, b := incarnation(t, m, "/v/a", bucket.option), incarnation(t, fsys, "/v/b", bucket.option)
	var h history
	if old = a.create(); evictedBefore {
		bucket.writeTiered(t, &h, old)
	} else {
		writeWithTail(t, &h, old)
	}
	left.Store(step)
	_, err := stageFrom(b.s, a.dir(), "", 1)
	if left.Store(0); err == nil {
		err = h.verify(b.adopt(1))
		b.crash()
		err = errors.Join(err, h.verify(b.adopt(1)))
	}
	if err != nil {
		t.Fatalf("step %d: %v\n%s", step, err, b.logs)
	}
	b.expectQuiet()
	a.kill()
	b.kill()
	succeed(t, m.Close())
	return acted
}

// TestTakeoverInsideAnEviction takes over before each rename and removal of two evictions, and of the deletion of their segments.
func TestTakeoverInsideAnEviction(t *testing.T) {
	t.Parallel()
	m, bucket := memoryVolume(t), new(fakeBucket)
	taker := incarnation(t, m, "/v/b", bucket.option)
	var acknowledged atomic.Pointer[history]
	var count atomic.Int64
	turn := make(chan struct{}, 1)
	a := incarnation(t, &vfs.Faulty{FS: m, Before: func(op vfs.Op) error {
		turn <- struct{}{}
		defer func() { <-turn }()
		h := acknowledged.Load()
		if h == nil || op.Kind != vfs.OpRename && op.Kind != vfs.OpRemove {
			return nil
		}
		count.Add(1)
		_, err := stageFrom(taker.s, "/v/a", "", 1)
		var p *Partition
		if err == nil {
			p, err = taker.s.Adopt(taker.dir(), leadAt(1), scriptConfig())
		}
		if err == nil {
			err = errors.Join((&history{h.epochs, min(p.LogStartOffset(), h.start)}).verify(p), taker.s.Delete("t", 0))
		}
		if err != nil {
			t.Errorf("before %+v: %v", op, err)
		}
		return nil
	}}, "/v/a", bucket.option)
	watch := func(h history, run func()) {
		acknowledged.Store(&h)
		run()
		turn <- struct{}{}
		acknowledged.Store(nil)
		<-turn
	}
	var h history
	p := a.create()
	for range 2 {
		h.write(t, p, 15)
		watch(h, func() { bucket.evictScripted(t, p) })
	}
	h.write(t, p, 5)
	h.start = p.Tier.Tiers().LocalStartOffset
	watch(h, func() { new(history).deleteRecords(t, p, h.start) })
	if count.Load() < 20 {
		t.Errorf("only %d renames and removals", count.Load())
	}
}

// TestCrashInTieredTransfers is TestCrashInTransfers for a log with remote segments, and for a move to another log directory.
func TestCrashInTieredTransfers(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	seed := testutil.Seed(t)
	for _, kind := range []string{"release", "takeover", "move"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			x, bucket := newExplorer(t, seed), new(fakeBucket)
			twoDirs := func(o *Options) {
				if kind == "move" {
					o.Dirs = append(o.Dirs, "/w")
				}
			}
			a, b := incarnation(t, x.fs, "/v/a", roomyJournal, bucket.option, twoDirs), incarnation(t, x.fs, "/v/b", bucket.option)
			var h history
			p := a.create()
			h.write(t, p, 25)
			bucket.evictScripted(t, p)
			h.deleteRecords(t, p, 5)
			h.write(t, p, 12)
			var assigned atomic.Bool
			var resume bool
			x.check = func(clone *vfs.Mem) error {
				if resume = !resume; kind != "move" {
					return goOnAfterCrash(clone, &h, kind == "release", assigned.Load(), resume, bucket.option)
				}
				o := Options{ProbeIntervalMs: -1, Remote: bucket}
				incarnationOptions(clone, "/v/a")(&o)
				twoDirs(&o)
				s, err := Open(t.Context(), o)
				if err != nil {
					return err
				}
				s.mover.Wait()
				p, err := s.Adopt("/v/a", leadAt(0), scriptConfig())
				if err == nil {
					err = h.verify(p)
				}
				return errors.Join(err, s.Close(t.Context()))
			}
			x.armed.Store(true)
			switch kind {
			case "release":
				a.release(b, 1)
			case "takeover":
				_, err := stageFrom(b.s, a.dir(), "", 1)
				succeed(t, err)
			case "move":
				succeed(t, a.s.MoveTo("t", 0, "/w"))
				a.s.mover.Wait()
			}
			if assigned.Store(true); kind != "move" {
				p = b.adopt(1)
			}
			x.disarm()
			h.expect(t, p)
		})
	}
}

// TestStateOfRemoteSegmentsSurvivesLostFiles: an aborted transaction and two leader epochs begin in remote segments.
func TestStateOfRemoteSegmentsSurvivesLostFiles(t *testing.T) {
	t.Parallel()
	for _, lost := range [][]string{
		{layout.SnapshotSuffix},
		{layout.SnapshotSuffix, layout.TxnIndexSuffix},
		{layout.SnapshotSuffix, layout.RemoteName},
		{checkpoint.EpochsName},
	} {
		for _, takeOver := range []bool{false, true} {
			t.Run(fmt.Sprint(lost, takeOver), func(t *testing.T) {
				t.Parallel()
				m, bucket := memoryVolume(t), new(fakeBucket)
				a := incarnation(t, m, "/v/a", bucket.option)
				var h history
				p := a.create()
				for epoch, count := range []int{4, 4, 4} {
					p.Epochs().Raise(int32(epoch))
					h.write(t, p, count)
				}
				err := roll(p, a.s.nowMs()) // between the record at offset 11 and its abort marker
				succeed(t, err)
				p.Epochs().Raise(3)
				h.write(t, p, 4)
				bucket.evictScripted(t, p)
				list, err := remotelog.Read(m, p.Path())
				if err != nil || list.Summary().EndOffset != 12 {
					t.Fatalf("%+v: %v", list, err)
				}
				a.stop()
				for _, suffix := range lost {
					for _, name := range filesOf(t, m, "/v/a/t-0", suffix) {
						succeed(t, m.Remove(name))
					}
				}
				if takeOver {
					p, _ = incarnation(t, m, "/v/b", bucket.option).takeOver("/v/a", 4)
				} else {
					a.open()
					p = a.adopt(4)
				}
				if isLost := p.Remote().Lost() != nil; isLost != slices.Contains(lost, layout.RemoteName) {
					t.Fatal(p.Remote().Lost())
				}
				succeed(t, p.Tier.RebuildRemote(list))
				h.expect(t, p)
			})
		}
	}
}

func TestMissingDirectoryOfATieredLogKeepsItsStart(t *testing.T) {
	t.Parallel()
	m, bucket := memoryVolume(t), new(fakeBucket)
	a := incarnation(t, m, "/v/a", bucket.option)
	var h history
	p := a.create()
	bucket.writeTiered(t, &h, p)
	h.deleteRecords(t, p, 5)
	a.stop()
	succeed(t, m.RemoveAll(filepath.Join(a.dir(), "t-0")))
	c := DefaultConfig()
	evictSealed(&c)
	a.open()
	for range 2 {
		p, err := a.s.Ensure("t", topicID, 0, c)
		succeed(t, err)
		a.s.ApplyRetention()
		if _, err := readAt(p, 5, 1<<20, true, ReadUncommitted); !errors.Is(err, ErrStorage) || p.LogStartOffset() != 5 || p.LogEndOffset() != int64(len(h.epochs)) {
			t.Fatalf("the log has [%d, %d), and a read ends with %v", p.LogStartOffset(), p.LogEndOffset(), err)
		}
		a.restart()
	}
}

func TestListOfALaterReleaseKeepsThePartitionOffline(t *testing.T) {
	t.Parallel()
	m, bucket := memoryVolume(t), new(fakeBucket)
	a := incarnation(t, m, "/v/a", bucket.option)
	bucket.writeTiered(t, new(history), a.create())
	a.stop()
	name := remotelog.Path("/v/a/t-0")
	b := contentOf(t, m, name)
	b[15]++
	binary.BigEndian.PutUint32(b[8:], crc32c.Sum(b[12:64]))
	succeed(t, vfs.WriteFileAtomic(m, name, "/v/a/t-0", b))
	a.open()
	if _, err := a.s.Adopt(a.dir(), leadAt(0), scriptConfig()); err == nil || !strings.Contains(err.Error(), "later release") || !slices.Equal(contentOf(t, m, name), b) {
		t.Fatal(err)
	}
}
