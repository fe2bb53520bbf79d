package logstore

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/commit"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
)

// zombie has no history: nothing that it commits is acknowledged.
var zombie *history

// linkGuard fails the test when a store changes a file that it has linked.
type linkGuard struct {
	vfs.FS
	t     testing.TB
	links sync.Map // by file name, which stays when a directory is renamed
}

func guardLinks(t testing.TB, fsys vfs.FS) *vfs.Faulty {
	return &vfs.Faulty{FS: &linkGuard{FS: fsys, t: t}}
}

func (g *linkGuard) Link(from, to string) error {
	g.links.Store(filepath.Base(to), true)
	return g.FS.Link(from, to)
}

func (g *linkGuard) Remove(name string) error {
	g.links.Delete(filepath.Base(name))
	return g.FS.Remove(name)
}

func (g *linkGuard) RemoveAll(name string) error {
	if strings.HasSuffix(name, layout.TemporarySuffix) {
		g.links.Clear()
	}
	return g.FS.RemoveAll(name)
}

func (g *linkGuard) Rename(from, to string) error {
	g.links.Delete(filepath.Base(to))
	if _, linked := g.links.LoadAndDelete(filepath.Base(from)); linked {
		g.links.Store(filepath.Base(to), true)
	}
	return g.FS.Rename(from, to)
}

func (g *linkGuard) OpenFile(name string, flag vfs.Flag) (vfs.File, error) {
	if _, linked := g.links.Load(filepath.Base(name)); !linked || !strings.Contains(name, "/t-0/") && !strings.Contains(name, layout.IncomingName) {
		return g.FS.OpenFile(name, flag)
	}
	return (&vfs.Faulty{FS: g.FS, Before: func(op vfs.Op) error {
		if op.Kind != vfs.OpOpen && op.Kind != vfs.OpDatasync {
			g.t.Errorf("a linked file is changed: %+v", op)
		}
		return nil
	}}).OpenFile(name, flag)
}

// writeWithTail leaves sealed segments, a snapshot inside the active one, and batches behind it in the journal.
func writeWithTail(t testing.TB, h *history, p *Partition) {
	t.Helper()
	h.write(t, p, 30)
	if err := partition.WriteInnerSnapshot(&p.Log); err != nil {
		t.Fatal(err)
	}
	h.write(t, p, 2) // a transaction is open
}

func compactNow(t *testing.T, p *Partition) {
	t.Helper()
	if err := partition.WriteSeals(&p.Log); err != nil {
		t.Fatal(err)
	}
	err := commit.ErrBusy
	for errors.Is(err, commit.ErrBusy) {
		awaitWriteBack(t, p.logDir().Commits)
		err = tryClean(t, p)
	}
	if err != nil {
		t.Fatal(err)
	}
	p.store.segments.Deletions.ReleaseDue(p.store.upMs())
	p.store.segments.Cache.RemoveObsolete()
}

// TestTakeoverHonoursTheLength: what the zombie appends to the linked file never becomes part of the log.
func TestTakeoverHonoursTheLength(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	a, b, c := incarnation(t, m, "/v/a"), incarnation(t, guardLinks(t, m), "/v/b"), incarnation(t, guardLinks(t, m), "/v/c")
	var h history
	old := a.create()
	writeWithTail(t, &h, old)
	size := old.SizeBytes()
	p, staged := b.takeOver(a.dir(), 1)
	if staged.LinkedBytes+staged.CopiedBytes != size || staged.CopiedBytes == 0 || staged.CopiedBytes > 200 || p.SizeBytes() != size {
		t.Fatalf("%+v of %d bytes; the log has %d", staged, size, p.SizeBytes())
	}
	zombie.write(t, old, 15)
	h.write(t, p, 4)
	h.expect(t, p)
	for _, again := range []func(){b.crash, b.restart, func() { // without the checkpoints
		b.kill()
		if err := errors.Join(m.Remove("/v/b/"+layout.RecoveryPointName), m.Remove("/v/b/t-0/"+layout.HandoverName)); err != nil {
			t.Fatal(err)
		}
		b.open()
	}} {
		again()
		h.expect(t, b.adopt(1))
	}
	p, _ = c.takeOver(b.dir(), 2) // of a source that was inherited itself
	zombie.write(t, b.adopt(1), 3)
	h.write(t, p, 4)
	h.expect(t, p)
	d := incarnation(t, m, "/v/d")
	c.release(d, 3)
	p = d.adopt(3)
	h.write(t, p, 20)
	h.expect(t, p)
	compactNow(t, p)
	h.expect(t, p)
	d.crash()
	h.expect(t, d.adopt(3))
	if names := filesOf(t, m, "/v/d/t-0", layout.LengthSuffix); len(names) > 0 {
		t.Errorf("lengths of compacted segments are left: %v", names)
	}
	for _, x := range []*harness{b, c, d} {
		x.expectQuiet()
	}
}

// TestMoveOfALinkedSegment: a move to another log directory copies a segment up to its length.
func TestMoveOfALinkedSegment(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	a := incarnation(t, m, "/v/a")
	b := incarnation(t, m, "/v/b", func(o *Options) { o.Dirs = append(o.Dirs, "/w") })
	var h history
	old := a.create()
	writeWithTail(t, &h, old)
	p, _ := b.takeOver(a.dir(), 1)
	zombie.write(t, old, 3)
	if err := b.s.MoveTo("t", 0, "/w"); err != nil {
		t.Fatal(err)
	}
	b.s.mover.Wait()
	h.write(t, p, 3)
	b.crash()
	if p = b.adopt(1); p.Dir().Path != "/w" {
		t.Fatalf("it is in %s:\n%s", p.Dir().Path, b.logs)
	}
	h.expect(t, p)
	b.expectQuiet()
}

func filesOf(t testing.TB, fsys vfs.FS, dir, suffix string) (names []string) {
	t.Helper()
	entries, err := fsys.List(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name, suffix) {
			names = append(names, filepath.Join(dir, e.Name))
		}
	}
	return names
}

func TestRepeatedTakeoversAddNoSegments(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	from := incarnation(t, m, "/v/0")
	var h history
	writeWithTail(t, &h, from.create())
	segments := 0
	for epoch := range int32(6) {
		to := incarnation(t, m, fmt.Sprint("/v/", epoch+1))
		p, staged := to.takeOver(from.dir(), epoch+1)
		h.expect(t, p)
		if epoch == 1 {
			segments = len(p.Segments().All)
		}
		if n := len(p.Segments().All); epoch > 1 && (n != segments || staged.CopiedBytes != 0) {
			t.Fatalf("takeover %d: %d segments after %d, %+v", epoch+1, n, segments, staged)
		}
		to.s.checkpoint()
		from = to
	}
}

// TestZombieAtEveryStep lets the previous owner act before each operation of a takeover in turn.
func TestZombieAtEveryStep(t *testing.T) {
	t.Parallel()
	for name, act := range map[string]func(t *testing.T, a *harness, p *Partition){
		"rolls and reuses its journal": func(t *testing.T, _ *harness, p *Partition) { zombie.write(t, p, 25) },
		"compacts": func(t *testing.T, _ *harness, p *Partition) {
			zombie.write(t, p, 13)
			compactNow(t, p)
		},
		"compacts without a change of names": func(t *testing.T, _ *harness, p *Partition) { compactNow(t, p) },
		"deletes segments":                   func(t *testing.T, _ *harness, p *Partition) { new(history).deleteRecords(t, p, 25) },
		"stops":                              func(_ *testing.T, a *harness, _ *Partition) { a.stop() },
		"releases": func(t *testing.T, a *harness, _ *Partition) {
			if err := a.s.Release(leadAt(1), "/v/c"); err != nil {
				t.Fatal(err)
			}
		},
		"sets it aside": func(t *testing.T, a *harness, _ *Partition) {
			if err := a.s.SetAside("t", topicID, 0); err != nil {
				t.Fatal(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			sampled := testutil.Sample(t, 11)
			for _, journalBytes := range []int64{1 << 30, 0} {
				for step := 1; !sampled() || takeOverWhile(t, step, journalBytes, act); step++ {
				}
			}
		})
	}
}

// takeOverWhile reports whether the takeover had as many steps. It may keep journalBytes in memory.
func takeOverWhile(t *testing.T, step int, journalBytes int64, act func(*testing.T, *harness, *Partition)) (acted bool) {
	m := memoryVolume(t)
	var left atomic.Int64
	var a *harness
	var old *Partition
	fsys := guardLinks(t, m)
	fsys.Before = func(op vfs.Op) error {
		if (strings.HasPrefix(op.Name, "/v/a") || strings.Contains(op.Name, layout.IncomingName)) && left.Add(-1) == 0 {
			acted = true
			act(t, a, old)
		}
		return nil
	}
	a, b := incarnation(t, m, "/v/a"), incarnation(t, fsys, "/v/b")
	b.s.sealedJournals.Cap(journalBytes)
	if err := m.MkdirAll("/v/c/incoming"); err != nil {
		t.Fatal(err)
	}
	var h history
	old = a.create()
	writeWithTail(t, &h, old)
	left.Store(int64(step))
	_, err := stageFrom(b.s, a.dir(), "/v/c", 1)
	if left.Store(0); err != nil {
		t.Fatalf("step %d: %v", step, err)
	}
	p := b.adopt(1)
	if old.Err() == nil {
		zombie.write(t, old, 2)
	}
	if start := p.LogStartOffset(); start <= old.LogStartOffset() {
		h.start = start
	}
	h.write(t, p, 2)
	err = h.verify(p)
	b.crash()
	if err = errors.Join(err, h.verify(b.adopt(1))); err != nil {
		t.Fatalf("step %d: %v\n%s", step, err, b.logs)
	}
	b.expectQuiet()
	for _, x := range []*harness{a, b} {
		if x.s != nil {
			x.kill()
		}
	}
	if err := m.Close(); err != nil {
		t.Error(err)
	}
	return acted
}

// TestTakeoverInsideAnOperation takes over before each operation of a compaction and of a deletion in turn.
// The source has a linked segment itself.
func TestTakeoverInsideAnOperation(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	m := memoryVolume(t)
	var armed atomic.Bool
	var mu sync.Mutex
	var h history
	var taker *harness
	count, sampled := 0, testutil.Sample(t, 5)
	fsys := &vfs.Faulty{FS: m, Before: func(op vfs.Op) error {
		mu.Lock()
		defer mu.Unlock()
		if !armed.Load() || op.Kind != vfs.OpRename && op.Kind != vfs.OpRemove {
			return nil
		}
		if count++; !sampled() {
			return nil
		}
		_, err := stageFrom(taker.s, "/v/b", "", 2)
		var p *Partition
		if err == nil {
			p, err = taker.s.Adopt(taker.dir(), leadAt(2), scriptConfig())
		}
		if err == nil {
			err = errors.Join((&history{h.epochs, min(p.LogStartOffset(), 35)}).verify(p), taker.s.Delete("t", 0))
		}
		if err != nil {
			t.Errorf("before %+v: %v", op, err)
		}
		return nil
	}}
	a, b := incarnation(t, m, "/v/a"), incarnation(t, fsys, "/v/b")
	taker = incarnation(t, m, "/v/c")
	old := a.create()
	writeWithTail(t, &h, old)
	p, _ := b.takeOver(a.dir(), 1)
	zombie.write(t, old, 3)
	writeWithTail(t, &h, p)
	armed.Store(true)
	compactNow(t, p)
	new(history).deleteRecords(t, p, 35)
	mu.Lock()
	defer mu.Unlock()
	if armed.Store(false); count < 20 {
		t.Errorf("only %d renames and removals", count)
	}
}

// TestTakeoverFindsTheCopy: each place where a partition may be, and a late rename that must lose.
func TestTakeoverFindsTheCopy(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	all := map[string]*harness{}
	for _, name := range strings.Fields("a b c d e f") {
		all[name] = incarnation(t, m, "/v/"+name)
	}
	a, b, c, d, e, f := all["a"], all["b"], all["c"], all["d"], all["e"], all["f"]
	for _, from := range []string{a.dir(), "/v/never-made"} {
		if _, err := stageFrom(b.s, from, "", 1); !errors.Is(err, ErrNoCopy) {
			t.Fatalf("from %s: %v", from, err)
		}
	}
	if _, err := stageFrom(b.s, "/unmounted/a", "", 1); !errors.Is(err, ErrStorage) {
		t.Fatalf("from a volume that is missing: %v", err)
	}
	var h history
	writeWithTail(t, &h, a.create())
	p, _ := b.takeOver(a.dir(), 1)
	h.write(t, p, 5)
	a.release(b, 1) // after b has taken over
	if b.adopt(1) != p {
		t.Fatal("the late copy was adopted")
	}
	b.release(c, 2)
	if staged, err := stageFrom(c.s, b.dir(), c.dir(), 2); err != nil || staged != (Staged{}) {
		t.Fatalf("a copy that is in place: %+v, %v", staged, err)
	}
	for range 2 { // from the successor's incoming, not from b's
		if staged, err := stageFrom(d.s, b.dir(), c.dir(), 2); err != nil || staged.CopiedBytes != 0 {
			t.Fatalf("%+v, %v", staged, err)
		}
	}
	p, _ = e.takeOver(d.dir(), 3) // from the holder's incoming
	h.expect(t, p)
	h.write(t, p, 5)
	if _, err := e.s.Ensure("t", [16]byte{9}, 0, DefaultConfig()); err != nil { // sets it aside
		t.Fatal(err)
	}
	p, _ = f.takeOver(e.dir(), 4)
	h.expect(t, p)
}

// TestTakeoverOfAPaddedLog: the broker that died was of a release that kept zeros after a log's end.
func TestTakeoverOfAPaddedLog(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	a, b := incarnation(t, m, "/v/a", roomyJournal), incarnation(t, m, "/v/b")
	var h history
	old := a.create()
	writeWithTail(t, &h, old)
	g := old.Segments().Active()
	a.kill()
	f, err := m.OpenFile(g.Path(layout.LogSuffix), 0)
	testutil.Must(t, err)
	testutil.Must(t, f.WriteSync(make([]byte, oldPaddingBytes), g.SizeBytes.Load()))
	testutil.Must(t, f.Close())
	p, _ := b.takeOver(a.dir(), 1)
	h.expect(t, p)
	b.kill()
	b.open()
	h.expect(t, b.adopt(1))
}

// TestTakeoverOfDamage: synced bytes are never given up, and damage in the tail is recovery's to report.
func TestTakeoverOfDamage(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	a, b := incarnation(t, m, "/v/a", roomyJournal), incarnation(t, m, "/v/b")
	var h history
	old := a.create()
	writeWithTail(t, &h, old)
	g := old.Segments().Active()
	a.kill()
	overwrite := func(name string, at int64, with []byte) (was []byte) {
		f, err := m.OpenFile(name, 0)
		if err != nil {
			t.Fatal(err)
		}
		was = make([]byte, len(with))
		_, _ = f.ReadAt(was, at) // zeros behind the end
		if _, err = f.WriteAt(with, at); errors.Join(err, f.Close()) != nil {
			t.Fatal(err)
		}
		return was
	}
	log := g.Path(layout.LogSuffix)
	was := overwrite(log, 0, make([]byte, g.SizeBytes.Load()))
	if _, err := stageFrom(b.s, a.dir(), "", 1); !errors.Is(err, ErrStorage) || !strings.Contains(err.Error(), "below the synced offset") {
		t.Fatalf("a takeover of damaged synced bytes: %v", err)
	}
	overwrite(log, 0, slices.Concat(was[:len(was)-100], make([]byte, 100), []byte("torn"))) // the journal has these
	if err := m.Remove("/v/a/t-0/leader-epoch-checkpoint"); err != nil {
		t.Fatal(err)
	}
	p, _ := b.takeOver(a.dir(), 1)
	h.expect(t, p)
	b.kill()
	overwrite(log, int64(len(was)), []byte("more of the zombie"))
	overwrite(filesOf(t, m, "/v/b/t-0", layout.LengthSuffix)[0], 2, []byte("9"))
	b.open()
	h.expect(t, b.adopt(1))
}

// TestCrashInTransfers cuts the power before each operation of a release, an adoption and a takeover. Afterwards
// the protocol goes on in each way that it can: the holder resumes, or another incarnation takes over.
func TestCrashInTransfers(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	seed := testutil.Seed(t)
	for _, planned := range []bool{true, false} {
		t.Run(fmt.Sprint("planned=", planned), func(t *testing.T) {
			t.Parallel()
			x := newExplorer(t, seed)
			a, b := incarnation(t, x.fs, "/v/a", roomyJournal), incarnation(t, x.fs, "/v/b")
			var h history
			p := a.create()
			writeWithTail(t, &h, p)
			var assigned atomic.Bool // b is the holder
			var resume bool
			x.check = func(clone *vfs.Mem) error {
				resume = !resume
				return goOnAfterCrash(clone, &h, planned, assigned.Load(), resume)
			}
			x.armed.Store(true)
			if planned {
				a.release(b, 1)
			} else if _, err := stageFrom(b.s, a.dir(), "", 1); err != nil {
				t.Fatal(err)
			}
			assigned.Store(true)
			p = b.adopt(1)
			b.s.checkpoint()
			x.disarm()
			h.expect(t, p)
			t.Logf("%d states at %d crash points", x.states, x.points)
		})
	}
}

func goOnAfterCrash(m *vfs.Mem, h *history, planned, assigned, resume bool, change ...func(*Options)) (err error) {
	var stores []*Store
	defer func() {
		for _, s := range stores {
			s.Abandon()
			err = errors.Join(err, s.Close(context.Background()))
		}
	}()
	open := func(dir string) (*Store, error) {
		var o Options
		incarnationOptions(m, dir)(&o)
		o.ProbeIntervalMs = -1
		for _, c := range change {
			c(&o)
		}
		if err := m.MkdirAll(filepath.Join(dir, layout.IncomingName)); err != nil {
			return nil, err
		}
		s, err := Open(context.Background(), o)
		if err == nil {
			stores = append(stores, s)
		}
		return s, err
	}
	dir, epoch := "/v/c", int32(1)
	if resume {
		dir = "/v/b"
	}
	s, err := open(dir)
	switch {
	case err != nil, assigned && resume:
	case assigned:
		epoch++
		_, err = stageFrom(s, "/v/b", "", epoch)
	case planned && resume:
		var a *Store
		if a, err = open("/v/a"); err == nil {
			err = a.Release(leadAt(1), "/v/b")
		}
	case planned:
		_, err = stageFrom(s, "/v/a", "/v/b", epoch)
	default:
		_, err = stageFrom(s, "/v/a", "", epoch)
	}
	if err != nil {
		return err
	}
	p, err := s.Adopt(dir, leadAt(epoch), scriptConfig())
	if err != nil {
		return err
	}
	return h.verify(p)
}

// TestTransfersOnTwoMounts needs two caching mounts of one empty directory, named in KAAS_TEST_MOUNTS as a:b.
// Each store sees files again whose sizes, pages and absence its mount has cached.
func TestTransfersOnTwoMounts(t *testing.T) {
	one, two, ok := strings.Cut(os.Getenv("KAAS_TEST_MOUNTS"), ":")
	if !ok {
		t.Skip("KAAS_TEST_MOUNTS is not set")
	}
	a, b := incarnation(t, vfs.OS, one+"/v/a"), incarnation(t, vfs.OS, two+"/v/b")
	c := incarnation(t, vfs.OS, one+"/v/c")
	var h history
	writeWithTail(t, &h, a.create())
	if err := a.s.Release(leadAt(1), one+"/v/b"); err != nil {
		t.Fatal(err)
	}
	p := b.adopt(1)
	h.write(t, p, 3)
	if err := b.s.Release(leadAt(2), two+"/v/a"); err != nil {
		t.Fatal(err)
	}
	old := a.adopt(2)
	h.expect(t, old)
	for epoch, x := range []struct {
		to   *harness
		from string
	}{{b, two + "/v/a"}, {c, one + "/v/b"}} {
		for _, name := range slices.Concat(filesOf(t, vfs.OS, x.from+"/t-0", ""), filesOf(t, vfs.OS, x.from, "")) {
			_, _ = os.ReadFile(name) // fills the caches; some are directories
		}
		for offset := range old.LogEndOffset() + 40 {
			for _, suffix := range append([]string{layout.SnapshotSuffix}, layout.SegmentSuffixes...) {
				_, _ = os.Stat(layout.SegmentFile(x.from+"/t-0", offset, suffix)) // caches their absence
			}
		}
		writeWithTail(t, &h, old)
		p, _ = x.to.takeOver(x.from, int32(3+epoch))
		h.expect(t, p)
		zombie.write(t, old, 15)
		h.write(t, p, 3)
		x.to.restart()
		old = x.to.adopt(int32(3 + epoch))
		h.expect(t, old)
		x.to.expectQuiet()
	}
}

// BenchmarkTransfers moves 333 partitions on the disk, 64 at a time.
func BenchmarkTransfers(b *testing.B) {
	const count = 333
	full := func(o *Options) { o.JournalBytes = 0 } // as a broker has it
	var takeover, move time.Duration
	var copied atomic.Int64
	for b.Loop() {
		root := b.TempDir()
		dead, first, second := incarnation(b, vfs.OS, root+"/a", full), incarnation(b, vfs.OS, root+"/b", full), incarnation(b, vfs.OS, root+"/c")
		c := DefaultConfig()
		eachPartition(b, count, 0, func(l Lead) error {
			p, err := dead.s.EnsureIn(dead.dir(), l, c)
			if err == nil {
				writeWithTail(b, new(history), p)
			}
			return err
		})
		dead.kill()
		adopt := func(h *harness, epoch int32) {
			eachPartition(b, count, epoch, func(l Lead) error { _, err := h.s.Adopt(h.dir(), l, c); return err })
		}
		began := time.Now()
		sealed, err := first.s.OpenSealed(dead.dir())
		if err != nil {
			b.Fatal(err)
		}
		eachPartition(b, count, 1, func(l Lead) error {
			staged, err := first.s.Stage(b.Context(), first.dir(), l, sealed, "")
			copied.Add(staged.CopiedBytes)
			return err
		})
		adopt(first, 1)
		takeover += time.Since(began)
		began = time.Now()
		eachPartition(b, count, 2, func(l Lead) error { return first.s.Release(l, second.dir()) })
		adopt(second, 2)
		move += time.Since(began)
		first.kill()
		second.kill()
	}
	b.ReportMetric(takeover.Seconds()/float64(b.N), "s/takeover")
	b.ReportMetric(move.Seconds()/float64(b.N), "s/move")
	b.ReportMetric(float64(copied.Load())/float64(b.N), "copied-B/op")
}
