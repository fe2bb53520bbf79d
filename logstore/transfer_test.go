package logstore

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

// openFence never stops its store, which makes that store a worse zombie than any real one.
type openFence struct{}

func (openFence) Check() error { return nil }

func leadAt(epoch int32) Lead { return Lead{Topic: "t", TopicID: topicID, LeaderEpoch: epoch} }

func scriptConfig() Config {
	c := DefaultConfig()
	compacted(&c)
	c.SegmentBytes = 1000
	return c
}

func incarnationOptions(fsys vfs.FS, dir string) func(*Options) {
	return func(o *Options) {
		o.Dirs, o.FS, o.Fence, o.Cleaner, o.JournalBytes = []string{dir}, fsys, openFence{}, byHand, smallJournal
		o.Cleaner.DedupeBufferBytes = 1 << 16
		o.ProducerIDs = func() (first, count int64, err error) { return 0, 0, errors.ErrUnsupported }
	}
}

// incarnation starts a shared store in a new log directory.
func incarnation(t testing.TB, fsys vfs.FS, dir string, change ...func(*Options)) *harness {
	t.Helper()
	incoming := filepath.Join(dir, layout.IncomingName)
	if err := errors.Join(vfs.MakeDir(fsys, filepath.Dir(dir)), vfs.MakeDir(fsys, dir), vfs.MakeDir(fsys, incoming)); err != nil {
		t.Fatal(err)
	}
	h := start(t, append([]func(*Options){incarnationOptions(fsys, dir)}, change...)...)
	h.makeJournals()
	return h
}

// roomyJournal takes the first 60 commits without a write-back.
func roomyJournal(o *Options) { o.JournalBytes = 256 << 10 }

func (h *harness) dir() string { return h.o.Dirs[0] }

func (h *harness) create() *Partition {
	h.t.Helper()
	p, err := h.s.EnsureIn(h.dir(), leadAt(0), scriptConfig())
	if err != nil {
		h.t.Fatal(err)
	}
	return p
}

func (h *harness) adopt(epoch int32) *Partition {
	h.t.Helper()
	p, err := h.s.Adopt(h.dir(), leadAt(epoch), scriptConfig())
	if err != nil {
		h.t.Fatal(err)
	}
	return p
}

func (h *harness) release(to *harness, epoch int32) {
	h.t.Helper()
	if err := h.s.Release(leadAt(epoch), to.dir()); err != nil {
		h.t.Fatal(err)
	}
}

func stageFrom(s *Store, from, moveTo string, epoch int32) (Staged, error) {
	sealed, err := s.OpenSealed(from)
	if err != nil {
		return Staged{}, err
	}
	return s.Stage(context.Background(), s.Dirs()[0], leadAt(epoch), sealed, moveTo)
}

func (h *harness) takeOver(from string, epoch int32) (*Partition, Staged) {
	h.t.Helper()
	staged, err := stageFrom(h.s, from, "", epoch)
	if err != nil {
		h.t.Fatal(err)
	}
	return h.adopt(epoch), staged
}

// The script makes a batch a function of its offset, so that any holder can continue it. Of five offsets
// one is an idempotent producer's, one a transaction's, one its marker, and two are removed by compaction.
const (
	scriptPeriod               = 5
	idempotentID, transactorID = 7, 8
)

func scriptAborts(offset int64) bool { return offset/scriptPeriod%2 == 0 }

func appendScripted(p *Partition, offset int64) (AppendResult, error) {
	o := AppendOptions{LeaderEpoch: p.LeaderEpoch(), AwaitsCommit: offset%7 != 0} // some are written at once
	b, key := batch.Builder{HasProducer: true, ProducerID: idempotentID, BaseSequence: int32(offset / scriptPeriod)}, fmt.Sprint(offset)
	switch offset % scriptPeriod {
	case 1:
		b.ProducerID, b.Transactional = transactorID, true
	case 2, 4:
		b, key = batch.Builder{}, "filler"
	case 3:
		o.Origin = OriginCoordinator
		return p.AppendRecords(batch.EndTxnMarker(nil, transactorID, 0, !scriptAborts(offset), 1, 1000+offset), o)
	}
	b.Append(1000+offset, []byte(key), fmt.Append(nil, offset))
	return p.AppendRecords(build(&b), o)
}

// history is what the holders that count have acknowledged.
type history struct {
	epochs []int32 // by offset
	start  int64
}

// write appends and commits batches one by one. A zombie's have a nil history.
func (h *history) write(t testing.TB, p *Partition, count int) {
	t.Helper()
	for range count {
		r, err := appendScripted(p, p.LogEndOffset())
		if err != nil {
			t.Fatal(err)
		}
		await(t, p, r.LastOffset+1)
		if h == nil {
			continue
		}
		for int64(len(h.epochs)) < r.BaseOffset { // a predecessor's batches that were never acknowledged
			h.epochs = append(h.epochs, -1)
		}
		h.epochs = append(h.epochs, p.LeaderEpoch())
	}
}

func (h *history) deleteRecords(t testing.TB, p *Partition, before int64) {
	t.Helper()
	if _, err := p.DeleteRecords(before); err != nil {
		t.Fatal(err)
	}
	h.start = before
}

func (h *history) expect(t testing.TB, p *Partition) {
	t.Helper()
	if err := h.verify(p); err != nil {
		t.Fatal(err)
	}
}

// verify checks records, leader epochs, transactions and idempotence.
func (h *history) verify(p *Partition) error {
	start, end := p.LogStartOffset(), p.LogEndOffset()
	if start != h.start || end < int64(len(h.epochs)) || p.store.Losses() != (Losses{}) {
		return fmt.Errorf("the log has [%d, %d), acknowledged is [%d, %d), losses %+v", start, end, h.start, len(h.epochs), p.store.Losses())
	}
	aborted, err := p.Reader().Aborted(nil, start, end, nil)
	if err != nil {
		return err
	}
	seen, err := h.readAll(p)
	if err != nil {
		return err
	}
	stable := end
	for offset := start; offset < end; offset++ {
		kind := offset % scriptPeriod
		open := kind == 1 && offset+2 >= end
		if open {
			stable = offset
		}
		if !seen[offset] && (kind == 0 || kind == 1 && (open || !scriptAborts(offset))) {
			return fmt.Errorf("offset %d is missing", offset)
		}
		listed := slices.ContainsFunc(aborted, func(a AbortedTxn) bool { return a.FirstOffset == offset })
		if kind == 1 && seen[offset] && listed != (!open && scriptAborts(offset)) {
			return fmt.Errorf("the transaction at offset %d is listed as aborted: %v", offset, listed)
		}
	}
	if p.LastStableOffset() != stable {
		return fmt.Errorf("last stable offset %d, want %d", p.LastStableOffset(), stable)
	}
	if last := (end - 1) / scriptPeriod * scriptPeriod; end > 0 {
		if r, err := appendScripted(p, last); err != nil || !r.Duplicate || r.BaseOffset != last {
			return fmt.Errorf("the retry of offset %d: %+v, %v", last, r, err)
		}
	}
	return nil
}

func (h *history) readAll(p *Partition) (map[int64]bool, error) {
	seen := map[int64]bool{}
	for next := p.LogStartOffset(); next < p.LogEndOffset(); {
		s, err := readAt(p, next, 1<<20, true, ReadUncommitted)
		if err != nil || s.Len == 0 {
			return nil, fmt.Errorf("nothing at offset %d: %v", next, err)
		}
		rest := make([]byte, s.Len)
		err = s.CopyTo(rest)
		s.Release()
		for err == nil && len(rest) > 0 {
			var v batch.View
			if v, rest, err = batch.Next(rest); err != nil {
				break
			}
			offset, epoch := v.BaseOffset(), v.PartitionLeaderEpoch()
			if offset < next || offset < int64(len(h.epochs)) && h.epochs[offset] >= 0 && h.epochs[offset] != epoch {
				return nil, fmt.Errorf("offset %d of leader epoch %d was read at offset %d", offset, epoch, next)
			}
			_, before := p.Epochs().EndOffset(epoch - 1)
			if found, end := p.Epochs().EndOffset(epoch); found != epoch || end <= offset || before > offset {
				return nil, fmt.Errorf("offset %d has leader epoch %d, but epoch %d has [%d, %d)", offset, epoch, found, before, end)
			}
			seen[offset], next, err = v.RecordCount() > 0, v.LastOffset()+1, v.Validate()
		}
		if err != nil {
			return nil, err
		}
	}
	return seen, nil
}

func (h *harness) expectQuiet() {
	h.t.Helper()
	for line := range strings.Lines(h.logs.String()) {
		// FUSE closes files in the background, and until then keeps a removed one under this name.
		if !strings.Contains(line, "level=INFO") && !strings.Contains(line, ".fuse_hidden") {
			h.t.Errorf("%s has logged: %s", h.dir(), line)
		}
	}
}

// TestReleaseThereAndBack: a move scans nothing and keeps all state, and the first holder's journal does not
// write over the compacted log that comes back.
func TestReleaseThereAndBack(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	a, b := incarnation(t, m, "/v/a"), incarnation(t, m, "/v/b")
	var h history
	p := a.create()
	h.write(t, p, 42) // a transaction is open
	h.deleteRecords(t, p, 3)
	a.release(b, 1)
	a.release(b, 1)
	if _, err := appendScripted(p, 42); !errors.Is(err, ErrClosed) || a.s.Get("t", 0) != nil {
		t.Fatalf("an append after the release: %v", err)
	}
	if _, err := a.s.Adopt(a.dir(), leadAt(0), scriptConfig()); !errors.Is(err, ErrNoCopy) {
		t.Fatalf("adopted again by the first holder: %v", err)
	}
	p = b.adopt(1)
	if b.adopt(1) != p || b.adopt(0).LeaderEpoch() != 1 || b.s.counters.RecoveredBytes.Load() != 0 {
		t.Fatalf("epoch %d, %d bytes scanned", p.LeaderEpoch(), b.s.counters.RecoveredBytes.Load())
	}
	if _, err := p.AppendRecords(keyed(0, 1, "k=v"), AppendOptions{}); !errors.Is(err, ErrFencedLeaderEpoch) {
		t.Fatalf("an append in the old epoch: %v", err)
	}
	h.expect(t, p)
	h.write(t, p, 20)
	compactNow(t, p)
	cleanedTo := p.Progress.CleanedTo.Load()
	b.release(a, 2)
	a.s.checkpoint() // of the other partition
	h.expect(t, a.adopt(2))
	a.crash()
	p = a.adopt(2)
	if p.Progress.CleanedTo.Load() != cleanedTo || a.s.counters.RecoveredBytes.Load() != 0 {
		t.Errorf("cleaned to %d, want %d; %d bytes scanned", p.Progress.CleanedTo.Load(), cleanedTo, a.s.counters.RecoveredBytes.Load())
	}
	h.write(t, p, 3)
	h.expect(t, p)
	b.restart()
	a.expectQuiet()
	b.expectQuiet()
}

func TestFailedReleaseGoesOnServing(t *testing.T) {
	t.Parallel()
	var full atomic.Bool
	fsys := &vfs.Faulty{FS: memoryVolume(t), Before: func(op vfs.Op) error {
		if full.Load() && strings.Contains(op.Name, layout.HandoverName) {
			return unix.ENOSPC
		}
		return nil
	}}
	a, b := incarnation(t, fsys, "/v/a"), incarnation(t, fsys, "/v/b")
	var h history
	p := a.create()
	full.Store(true)
	for _, to := range []string{"/v/gone", b.dir()} {
		h.write(t, p, 6)
		if err := a.s.Release(leadAt(1), to); !errors.Is(err, ErrNotReleased) {
			t.Fatalf("release to %s: %v", to, err)
		}
	}
	full.Store(false)
	h.write(t, p, 6)
	a.release(b, 1)
	h.expect(t, b.adopt(1))
}

func TestEnsureInChoosesTheLogDirectory(t *testing.T) {
	t.Parallel()
	h := start(t, inMemory(t), func(o *Options) { o.Dirs = []string{"/a", "/b"} })
	for partition := range int32(3) {
		p, err := h.s.EnsureIn("/b", Lead{"t", topicID, partition, 4}, DefaultConfig())
		if err != nil || p.Dir().Path != "/b" || p.LeaderEpoch() != 4 {
			t.Fatalf("partition %d: %v", partition, err)
		}
	}
	if _, err := h.s.EnsureIn("/c", leadAt(0), DefaultConfig()); !errors.Is(err, ErrLogDirNotFound) {
		t.Errorf("an unknown directory: %v", err)
	}
	if _, err := h.s.Adopt("/a", Lead{"../t", topicID, 0, 1}, DefaultConfig()); err == nil || errors.Is(err, ErrNoCopy) {
		t.Errorf("an invalid topic name: %v", err)
	}
}

func TestPruneIncoming(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	a := incarnation(t, m, "/v/a")
	kept := []string{"/v/a/incoming/notes", IncomingPath("/v/a", leadAt(3))}
	for _, dir := range append([]string{IncomingPath("/v/a", leadAt(1)), IncomingPath("/v/a", leadAt(2)) + ".tmp"}, kept...) {
		if err := errors.Join(m.Mkdir(dir), vfs.WriteFileAtomic(m, dir+"/x", dir, nil)); err != nil {
			t.Fatal(err)
		}
	}
	err := a.s.PruneIncoming(func(id [16]byte, partition, epoch int32) bool { return id == topicID && partition == 0 && epoch < 3 })
	left, _ := m.List("/v/a/incoming")
	if err != nil || len(left) != 2 || !slices.Contains(kept, "/v/a/incoming/"+left[0].Name) || !slices.Contains(kept, "/v/a/incoming/"+left[1].Name) {
		t.Errorf("left: %v, %v", left, err)
	}
}

// eachPartition runs up to 64 calls at a time, as a broker does.
func eachPartition(t testing.TB, count int, epoch int32, do func(l Lead) error) {
	var wg sync.WaitGroup
	slots := make(chan struct{}, 64)
	for i := range count {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			if err := do(Lead{"t", topicID, int32(i), epoch}); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
}

// An empty segment has no index files, which is no reason for a warning.
func TestReleaseOfAnEmptyPartition(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	a, b := incarnation(t, m, "/v/a"), incarnation(t, m, "/v/b")
	a.create()
	a.release(b, 1)
	var h history
	h.write(t, b.adopt(1), 5)
	b.restart()
	h.expect(t, b.adopt(1))
	if strings.Contains(b.logs.String(), "index rebuilt") {
		t.Errorf("an index was rebuilt:\n%s", b.logs)
	}
}

// TestReleasesShareJournalBlocks holds the journal until most releases wait for one block.
func TestReleasesShareJournalBlocks(t *testing.T) {
	t.Parallel()
	const count = 5
	m := memoryVolume(t)
	a, b := incarnation(t, m, "/v/a"), incarnation(t, m, "/v/b")
	for i := range int32(count) {
		p, err := a.s.EnsureIn(a.dir(), Lead{"t", topicID, i, 0}, scriptConfig())
		if err != nil {
			t.Fatal(err)
		}
		for p.Synced() == p.DurableOffset() {
			new(history).write(t, p, 1)
		}
	}
	j, forgets := a.s.dirs[0].Commits, &a.s.transfers.forgets
	resume := holdRounds(j)
	before := j.Status().LastBlock
	var wg sync.WaitGroup
	wg.Go(func() { eachPartition(t, count, 1, func(l Lead) error { return a.s.Release(l, b.dir()) }) })
	testutil.Eventually(t, func() error {
		if forgets.NewestItems(a.s.dirs[0]) < count/2+1 {
			return errors.New("the releases do not wait together")
		}
		return nil
	})
	resume()
	wg.Wait()
	if blocks := j.Status().LastBlock - before; blocks == 0 || blocks > count/2+1 {
		t.Errorf("%d blocks for %d partitions", blocks, count)
	}
}
