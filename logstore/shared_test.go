//go:build !nofence

package logstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/commit"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
)

// watchedVolume is a fence, and a hook that sees the operations of a store.
type watchedVolume struct {
	sealed atomic.Bool
	failed chan error // of Options.FenceFailed

	mu      sync.Mutex
	ops     []vfs.Op
	before  func(vfs.Op) error
	onCheck func()
}

func (v *watchedVolume) Check() error {
	sealed := v.sealed.Load()
	v.mu.Lock()
	onCheck := v.onCheck
	v.mu.Unlock()
	if onCheck != nil {
		onCheck()
	}
	if sealed {
		return errors.New("sealed by a test")
	}
	return nil
}

func (v *watchedVolume) hook(op vfs.Op) error {
	v.mu.Lock()
	if op.Kind != vfs.OpOpen {
		v.ops = append(v.ops, op)
	}
	before := v.before
	v.mu.Unlock()
	if before == nil {
		return nil
	}
	return before(op)
}

func (v *watchedVolume) set(before func(vfs.Op) error, onCheck func()) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.before, v.onCheck = before, onCheck
}

// take returns the operations since the last call.
func (v *watchedVolume) take() []vfs.Op {
	v.mu.Lock()
	defer v.mu.Unlock()
	ops := v.ops
	v.ops = nil
	return ops
}

// behindFence is a shared store in memory, with a commit journal. Without timers only the test causes reads of the fence.
func behindFence(t *testing.T, timers bool, change ...func(*Options)) (*harness, *watchedVolume) {
	t.Helper()
	v := &watchedVolume{failed: make(chan error, 2)}
	h := journaled(t, v.hook, append(change, func(o *Options) { o.Fence, o.FenceFailed = v, func(err error) { v.failed <- err } })...)
	if !timers {
		h.s.stopShared()
		h.s.shared.stop = make(chan struct{})
	}
	return h, v
}

func TestCommitReadsTheFenceAfterItsWrite(t *testing.T) {
	t.Parallel()
	for name, value := range map[string]string{"journal": "v", "direct": strings.Repeat("v", commit.MaxEntryBytes)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h, v := behindFence(t, false, func(o *Options) { o.JournalBytes = smallJournal })
			p, other := h.partition("a"), h.partition("b")
			put(t, p, records("before"))
			v.set(func(op vfs.Op) error {
				if op.Kind == vfs.OpDatasync {
					if journal := strings.HasSuffix(op.Name, ".journal"); journal != (name == "journal") {
						t.Errorf("%s is synced", op.Name)
					}
					v.sealed.Store(true) // a read that began before the sync would pass
				}
				return nil
			}, nil)
			if _, err := p.AppendRecords(records(value), AppendOptions{}); err != nil {
				t.Fatal(err)
			}
			if err := awaitErr(p, 2); !errors.Is(err, ErrFenced) || p.HighWatermark() != 1 || p.LastStableOffset() != 1 {
				t.Errorf("the commit ended with %v, the high watermark is %d", err, p.HighWatermark())
			}
			if err := <-v.failed; !errors.Is(err, ErrFenced) {
				t.Errorf("FenceFailed got %v", err)
			}
			v.sealed.Store(false)
			mustBeFenced(t, h, v, other)
			if len(v.failed) > 0 {
				t.Error("FenceFailed was called twice")
			}
		})
	}
}

// mustBeFenced checks that the store refuses everything, and closes it.
func mustBeFenced(t *testing.T, h *harness, v *watchedVolume, p *Partition) {
	t.Helper()
	v.take()
	confirmed := make(chan error)
	h.s.ConfirmFence(func(err error) { confirmed <- err })
	_, appendErr := p.AppendRecords(records("after"), AppendOptions{})
	_, readErr := readAt(p, 0, 1<<20, true, ReadUncommitted)
	_, idErr := h.s.NextProducerID()
	_, ensureErr := h.s.Ensure("new", topicID, 0, DefaultConfig())
	for what, err := range map[string]error{"Append": appendErr, "Read": readErr, "NextProducerID": idErr, "Ensure": ensureErr,
		"WhenCommitted": awaitErr(p, 0), "ConfirmFence": <-confirmed, "Delete": h.s.Delete(p.Topic, 0)} {
		if !errors.Is(err, ErrFenced) {
			t.Errorf("%s: %v", what, err)
		}
	}
	h.stop()
	if ops := v.take(); len(ops) > 0 {
		t.Errorf("written after the end: %+v", ops)
	}
}

func TestIdleStoreReadsTheFence(t *testing.T) {
	t.Parallel()
	h, v := behindFence(t, true)
	p := h.partition("a")
	v.sealed.Store(true)
	<-v.failed
	mustBeFenced(t, h, v, p)
}

func TestAbandonAnswersWaitersWhileTheVolumeHangs(t *testing.T) {
	t.Parallel()
	h, v := behindFence(t, false)
	p := h.partition("a")
	hangs, proceed := make(chan struct{}), make(chan struct{})
	v.set(nil, func() { close(hangs); <-proceed })
	if _, err := p.AppendRecords(records("x"), AppendOptions{}); err != nil {
		t.Fatal(err)
	}
	committed := make(chan error, 1)
	p.WhenCommitted(&Waiter{Offset: 1, Done: func(_ *Waiter, err error) { committed <- err }})
	<-hangs
	h.s.Abandon()
	if err := <-committed; !errors.Is(err, ErrFenced) {
		t.Errorf("the waiter got %v", err)
	}
	close(proceed)
	mustBeFenced(t, h, v, p)
	if p.HighWatermark() != 0 || len(v.failed) > 0 {
		t.Errorf("the high watermark is %d, FenceFailed was called %d times", p.HighWatermark(), len(v.failed))
	}
}

func TestDestructiveStepsReadTheFenceFirst(t *testing.T) {
	t.Parallel()
	for name, step := range map[string]func(*Store, *Partition) error{
		"retention":     func(s *Store, _ *Partition) error { s.ApplyRetention(); return ErrFenced },
		"DeleteRecords": func(_ *Store, p *Partition) error { _, err := p.DeleteRecords(-1); return err },
		"Delete":        func(s *Store, p *Partition) error { return s.Delete(p.Topic, 0) },
		"set aside": func(s *Store, _ *Partition) error {
			return s.Stray(func(string, int32, [16]byte) bool { return false })
		},
		"journal": func(s *Store, _ *Partition) error { return s.Close(context.Background()) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h, v := behindFence(t, false)
			p := h.partition("a", func(c *Config) { c.SegmentBytes, c.RetentionMs, c.FileDeleteDelayMs = 100, 1, 0 })
			for range 3 {
				put(t, p, records("old"))
			}
			h.s.checkpoint()
			h.s.committer.Wait()
			v.sealed.Store(true)
			v.take()
			if err := step(h.s, p); !errors.Is(err, ErrFenced) {
				t.Errorf("the step returned %v", err)
			}
			<-v.failed
			for _, op := range v.take() {
				if op.Kind == vfs.OpRename || op.Kind == vfs.OpRemove {
					t.Errorf("behind a sealed fence: %+v", op)
				}
			}
			if p.LogStartOffset() != 0 {
				t.Errorf("the log starts at %d", p.LogStartOffset())
			}
		})
	}
}

func TestCompactionReadsTheFenceBeforeItsSwap(t *testing.T) {
	t.Parallel()
	h, v := behindFence(t, false)
	p := h.partition("a", compacted, func(c *Config) { c.SegmentBytes = 100 })
	for range 3 {
		put(t, p, keyed(batch.None, 1000, "key", "value"))
	}
	h.s.checkpoint()
	h.s.committer.Wait()
	v.set(func(op vfs.Op) error {
		if op.Kind == vfs.OpDatasync && strings.HasSuffix(op.Name, layout.CleanedSuffix) {
			v.sealed.Store(true)
		} else if op.Kind == vfs.OpRename && v.sealed.Load() {
			t.Errorf("behind a sealed fence: %+v", op)
		}
		return nil
	}, nil)
	if err := tryClean(t, p); !errors.Is(err, ErrFenced) {
		t.Errorf("the round ended with %v", err)
	}
}

func TestJournalHalfIsNotReusedBehindASealedFence(t *testing.T) {
	t.Parallel()
	h, v := behindFence(t, false, func(o *Options) { o.JournalBytes = smallJournal })
	p, j := h.partition("a"), h.s.dirs[0].Commits
	for smallJournal-j.Status().UsedBytes-commit.ForgetBytes >= smallJournal/2 {
		put(t, p, records("x"))
	}
	h.s.committer.Wait()
	v.sealed.Store(true)
	v.take()
	if r, err := p.AppendRecords(records("y"), AppendOptions{}); err != nil || !errors.Is(awaitErr(p, r.LastOffset+1), ErrFenced) {
		t.Fatalf("Append: %v, or the commit has passed", err)
	}
	h.stop()
	for _, op := range v.take() {
		if strings.HasSuffix(op.Name, ".journal") {
			t.Errorf("behind a sealed fence: %+v", op)
		}
	}
}

func TestRecoveryReadsTheFence(t *testing.T) {
	t.Parallel()
	t.Run("healer", func(t *testing.T) {
		t.Parallel()
		h, v := behindFence(t, false, func(o *Options) { o.ReopenIntervalMs = 1 })
		p := h.partition("a")
		put(t, p, records("x"))
		h.s.committer.Wait()
		v.sealed.Store(true)
		p.Fail(syscall.EIO)
		<-v.failed
		if h.stop(); p.store.counters.Reopened.Load() != 0 {
			t.Error("the partition served again")
		}
	})
	for _, torn := range []bool{false, true} {
		t.Run(fmt.Sprint("Open, torn ", torn), func(t *testing.T) {
			t.Parallel()
			h, v := behindFence(t, false)
			p := h.partition("a")
			put(t, p, records("x"))
			if f, err := p.Segments().Active().Open(); err != nil {
				t.Fatal(err)
			} else if torn {
				if _, err := f.WriteAt([]byte("torn"), p.SizeBytes()); err != nil {
					t.Fatal(err)
				}
			}
			h.kill()
			v.sealed.Store(true)
			v.take()
			if _, err := Open(t.Context(), h.o); !errors.Is(err, ErrFenced) {
				t.Errorf("Open: %v", err)
			}
			for _, op := range v.take() {
				if op.Kind == vfs.OpTruncate || op.Kind == vfs.OpRemove {
					t.Errorf("behind a sealed fence: %+v", op)
				}
			}
		})
	}
}

// The appends themselves go to the page cache. What waits for the volume is one write of the journal, its sync, and one read of
// the fence.
func TestRoundCostsTheSameForOneAndForManyPartitions(t *testing.T) {
	t.Parallel()
	for _, count := range []int{1, 100} {
		h, v := behindFence(t, false)
		var all []*Partition
		for i := range count {
			all = append(all, h.partition(fmt.Sprint("t", i)))
		}
		// The round of another partition waits in its fence read while the appends gather.
		first, waits, proceed := h.partition("first"), make(chan struct{}), make(chan struct{})
		v.set(nil, sync.OnceFunc(func() { close(waits); <-proceed }))
		if _, err := first.AppendRecords(records("x"), AppendOptions{}); err != nil {
			t.Fatal(err)
		}
		<-waits
		for _, p := range all {
			if _, err := p.AppendRecords(records("x"), AppendOptions{}); err != nil {
				t.Fatal(err)
			}
		}
		v.take()
		reads := h.s.counters.FenceReads.Load()
		close(proceed)
		for _, p := range all {
			await(t, p, 1)
		}
		ops := slices.DeleteFunc(v.take(), func(op vfs.Op) bool { // this one waits for nothing
			return op.Kind == vfs.OpWrite && strings.HasSuffix(op.Name, vfs.MarkName)
		})
		reads = h.s.counters.FenceReads.Load() - reads
		if reads != 1 || len(ops) != 2 || ops[0].Kind != vfs.OpWrite || ops[1].Kind != vfs.OpDatasync || !strings.HasSuffix(ops[0].Name, ".journal") {
			t.Errorf("%d partitions: %d reads of the fence and %+v", count, reads, ops)
		}
	}
}

// A successor may link a file at any time, so it must keep what it holds whatever the store does later.
func TestLinkedFilesKeepTheirBytes(t *testing.T) {
	var cuts atomic.Int64
	h := start(t, func(o *Options) {
		o.Fence = new(watchedVolume)
		o.FS = &vfs.Faulty{FS: vfs.OS, Before: func(op vfs.Op) error {
			if op.Kind == vfs.OpTruncate && strings.Contains(op.Name, "delete") {
				cuts.Add(1)
			}
			return nil
		}}
	})
	p := h.partition("a", func(c *Config) { c.FileDeleteDelayMs, c.SegmentBytes = 0, int32(2*vfs.LargestFolioBytes) })
	large := strings.Repeat("x", 900_000)
	put(t, p, records(large))
	put(t, p, records(large))
	h.s.checkpoint()
	links, held := t.TempDir(), map[string][]byte{}
	for _, suffix := range []string{layout.IndexSuffix, layout.TimeIndexSuffix} {
		name := filepath.Join(links, suffix)
		err := os.Link(p.Segments().Active().Path(suffix), name)
		if err == nil {
			held[name], err = os.ReadFile(name)
		}
		if err != nil || len(held[name]) == 0 {
			t.Fatalf("%s has %d bytes: %v", suffix, len(held[name]), err)
		}
	}
	for len(p.Segments().All) < 2 {
		put(t, p, records(large))
	}
	if _, err := p.DeleteRecords(-1); err != nil {
		t.Fatal(err)
	}
	testutil.Eventually(t, func() error {
		if left, err := filepath.Glob(filepath.Join(p.Path(), "*.deleted")); err != nil || len(left) > 0 {
			return fmt.Errorf("left: %q, %v", left, err)
		}
		return nil
	})
	if cuts.Load() > 0 {
		t.Errorf("a deleted segment was truncated %d times", cuts.Load())
	}
	for name, want := range held {
		if got, err := os.ReadFile(name); err != nil || !bytes.Equal(got, want) {
			t.Errorf("%s was rewritten in place: %v", name, err)
		}
	}
}

func snapshotOffsets(t *testing.T, p *Partition) (offsets []int64) {
	t.Helper()
	entries, err := p.store.fs.List(p.Path())
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		var offset int64
		if _, err := fmt.Sscanf(e.Name, "%d", &offset); err == nil && strings.HasSuffix(e.Name, layout.SnapshotSuffix) {
			offsets = append(offsets, offset)
		}
	}
	return offsets
}

func TestLongTailGetsASnapshot(t *testing.T) {
	t.Parallel()
	h, _ := behindFence(t, true)
	p, short := h.partition("a"), h.partition("b")
	put(t, short, records("x"))
	for large := strings.Repeat("x", 900_000); p.SizeBytes() <= snapshotEveryBytes; {
		put(t, p, records(large))
	}
	testutil.Eventually(t, func() error {
		if got := snapshotOffsets(t, p); !slices.Equal(got, []int64{p.LogEndOffset()}) {
			return fmt.Errorf("snapshots at %v", got)
		}
		return nil
	})
	if got := snapshotOffsets(t, short); len(got) > 0 {
		t.Errorf("a short tail has snapshots at %v", got)
	}
}

func TestSnapshotFollowsWhatItVouchesFor(t *testing.T) {
	t.Parallel()
	for _, flushMessages := range []int64{1, 1000} {
		h, v := behindFence(t, false)
		configure := func(c *Config) { c.FlushMessages, c.IndexIntervalBytes = flushMessages, 1 }
		p := h.partition("a", configure)
		v.set(func(op vfs.Op) error {
			if op.Kind != vfs.OpRename || !strings.HasPrefix(op.Name, p.Path()+"/") || !strings.Contains(op.Name, layout.SnapshotSuffix) {
				return nil
			}
			var offset int64
			if _, err := fmt.Sscanf(filepath.Base(op.Name), "%d", &offset); err != nil || p.Synced() < offset {
				t.Errorf("%s is named while the log is synced up to %d: %v", op.Name, p.Synced(), err)
			}
			epochs, err := vfs.ReadFile(h.o.FS, filepath.Join(p.Path(), checkpoint.EpochsName), 1<<20)
			if want := fmt.Sprintf("\n%d ", p.LeaderEpoch()); err != nil || !strings.Contains(string(epochs), want) {
				t.Errorf("%s is named while the epochs are %q: %v", op.Name, epochs, err)
			}
			index, err := h.o.FS.Stat(layout.SegmentFile(p.Path(), 0, layout.IndexSuffix))
			if err != nil || index.SizeBytes < 8*(min(offset, 9)-1) {
				t.Errorf("%s is named while the index has %d bytes: %v", op.Name, index.SizeBytes, err)
			}
			return nil
		}, nil)
		for epoch, want := range [][]int64{{3}, {6}, {9}, {9, 12}} {
			for i := range 3 {
				if _, err := p.AppendRecords(produced(7, 0, int32(3*epoch+i), false, "x"), AppendOptions{LeaderEpoch: int32(epoch)}); err != nil {
					t.Fatal(err)
				}
			}
			if epoch == 2 {
				if err := roll(p, 0); err != nil {
					t.Fatal(err)
				}
			}
			if err := partition.WriteInnerSnapshot(&p.Log); err != nil {
				t.Fatal(err)
			}
			if got := snapshotOffsets(t, p); !slices.Equal(got, want) {
				t.Errorf("flush.messages %d: snapshots at %v, want %v", flushMessages, got, want)
			}
		}
		h.crash()
		r, err := h.partition("a", configure).AppendRecords(produced(7, 0, 11, false, "x"), AppendOptions{LeaderEpoch: 3})
		if err != nil || !r.Duplicate || r.BaseOffset != 11 {
			t.Errorf("a retry after the crash: %+v, %v", r, err)
		}
	}
}

func TestProducerIDsComeInBlocks(t *testing.T) {
	t.Parallel()
	unreachable := errors.New("unreachable")
	blocks := []struct {
		first, count int64
		err          error
	}{{1000, 2, nil}, {0, 0, unreachable}, {0, 0, nil}, {5000, 2, nil}}
	h, _ := behindFence(t, false, func(o *Options) {
		o.ProducerIDs = func() (int64, int64, error) {
			b := blocks[0]
			blocks = blocks[1:]
			return b.first, b.count, b.err
		}
	})
	for _, want := range []int64{1000, 1001, -1, -1, 5000} {
		if id, err := h.s.NextProducerID(); (err != nil) != (want < 0) || err == nil && id != want {
			t.Errorf("got %d, %v, want %d", id, err, want)
		}
	}
	if _, err := h.o.FS.Stat(filepath.Join("/data", checkpoint.ProducerIDsName)); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the store has a file of producer ids: %v", err)
	}
}

// networkFS is a file system that claims to be on the network.
type networkFS struct{ vfs.FS }

func (networkFS) OnNetwork(string) bool { return true }

func TestSharedNetworkVolumeHasAJournalAndNoLocksOrMaps(t *testing.T) {
	t.Parallel()
	o := Options{Dirs: []string{t.TempDir()}, FS: networkFS{vfs.OS}, Fence: new(watchedVolume)}
	s, err := newStore(o)
	if err != nil {
		t.Fatal(err)
	}
	s.options.JournalBytes = 0 // as with vfs.OS
	if err := s.openDirs(); err != nil || s.dirs[0].Commits.Status().State == commit.JournalOff {
		t.Errorf("no journal: %v", err)
	}
	h := start(t, func(options *Options) { *options = o }) // beside s, which would hold the lock
	p := h.partition("a", func(c *Config) { c.SegmentBytes, c.IndexIntervalBytes = 300, 1 })
	want := strings.Split("abcdefghij", "")
	for _, value := range want {
		put(t, p, records(value))
	}
	if _, err := readNoWait(p, 9, 1<<20, true, ReadUncommitted); !errors.Is(err, ErrWouldBlock) {
		t.Errorf("ReadNoWait of the newest record: %v", err)
	}
	h.restart()
	expect(t, h.partition("a"), want...)
	if n := h.s.segments.Cache.MapsInUse(); n != 0 || !h.s.SeveralVolumes() {
		t.Errorf("%d maps, appends leave the event loops: %v", n, h.s.SeveralVolumes())
	}
}
