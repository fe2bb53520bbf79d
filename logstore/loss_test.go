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
	"testing"

	"kaas/codec/batch"
	"kaas/codec/offsetgap"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
	"kaas/logstore/partition"
)

// batchesOf reads the batches from an offset to the end of the log.
func batchesOf(t testing.TB, p *Partition, offset int64) (all []batch.View) {
	t.Helper()
	for offset < p.LogEndOffset() {
		// Segment by segment and without Read, which may pass over batches that have no records.
		list := p.Segments()
		i := max(list.Find(offset), 0)
		log := contentOf(t, p.store.fs, list.All[i].Path(layout.LogSuffix))[:list.All[i].SizeBytes.Load()]
		for len(log) > 0 {
			v, rest, err := batch.Next(log)
			if err != nil {
				t.Fatal(err)
			}
			if log = rest; v.LastOffset() >= offset {
				all = append(all, v)
			}
		}
		if i+1 == len(list.All) {
			break
		}
		offset = list.All[i+1].BaseOffset
	}
	return all
}

func contentOf(t testing.TB, fsys vfs.FS, name string) []byte {
	t.Helper()
	b, err := vfs.ReadFile(fsys, name, 1<<24)
	succeed(t, err)
	return b
}

func succeed(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// filesMatching returns the paths in dir whose names match a pattern.
func filesMatching(t testing.TB, fsys vfs.FS, dir, pattern string) (paths []string) {
	t.Helper()
	entries, err := fsys.List(dir)
	succeed(t, err)
	for _, e := range entries {
		if ok, _ := filepath.Match(pattern, e.Name); ok {
			paths = append(paths, filepath.Join(dir, e.Name))
		}
	}
	return paths
}

func removeMatching(t testing.TB, fsys vfs.FS, dir, pattern string) {
	t.Helper()
	for _, path := range filesMatching(t, fsys, dir, pattern) {
		succeed(t, fsys.RemoveAll(path))
	}
	succeed(t, fsys.SyncDir(dir))
}

// damageBatch flips a bit in the batch that holds an offset, at a position from its start, and returns
// the file's bytes from that batch on.
func damageBatch(t testing.TB, fsys vfs.FS, dir string, base, offset int64, position int) []byte {
	t.Helper()
	name := layout.SegmentFile(dir, base, layout.LogSuffix)
	log := contentOf(t, fsys, name)
	tail := log
	for batch.View(tail).LastOffset() < offset {
		tail = tail[batch.View(tail).SizeBytes():]
	}
	tail[position] ^= 0x10
	succeed(t, vfs.WriteFileAtomic(fsys, name, dir, log))
	return tail
}

// loss is something that happens to a log of the records "0" to "18", five to a segment.
type loss struct {
	do       func(t testing.TB, fsys vfs.FS, dir string) (setAside []byte)
	from, to int64 // the offsets that are not served afterwards
}

const lossRecords, inTheRecord = 19, batch.HeaderBytes + 3

func damageAt(base, offset int64, position int, to int64) loss {
	return loss{func(t testing.TB, fsys vfs.FS, dir string) []byte {
		return damageBatch(t, fsys, dir, base, offset, position)
	}, offset, to}
}

func filesGone(from, to int64, patterns ...string) loss {
	return loss{func(t testing.TB, fsys vfs.FS, dir string) []byte {
		for _, pattern := range patterns {
			removeMatching(t, fsys, dir, pattern)
		}
		return nil
	}, from, to}
}

var (
	damageInTheMiddle  = damageAt(5, 7, inTheRecord, 10)
	damageAtTheEnd     = damageAt(15, 16, inTheRecord, 19)
	damageWithoutProof = loss{func(t testing.TB, fsys vfs.FS, dir string) []byte {
		filesGone(0, 0, "*.snapshot", "*.kaas-sums").do(t, fsys, dir)
		damageBatch(t, fsys, dir, 5, 7, inTheRecord)
		return contentOf(t, fsys, layout.SegmentFile(dir, 10, layout.LogSuffix))
	}, 7, 19}
	middleSegmentGone = filesGone(5, 10, "*05.*")
	lastSegmentGone   = filesGone(15, 19, "*15.*")
	directoryGone     = loss{func(t testing.TB, fsys vfs.FS, dir string) []byte {
		removeMatching(t, fsys, filepath.Dir(dir), filepath.Base(dir))
		return nil
	}, 0, 19}
)

func fiveToASegment(c *Config) { c.SegmentBytes, c.IndexIntervalBytes, c.RetentionMs = 370, 100, -1 }

func (l loss) fill(t testing.TB, h *harness) (dir string) {
	t.Helper()
	p := h.partition("t", fiveToASegment)
	for i := range lossRecords {
		put(t, p, produced(7, 0, int32(i), false, fmt.Sprint(i)))
		awaitWriteBack(t, p.logDir().Commits) // a full journal would be passed by
	}
	succeed(t, partition.WriteSeals(&p.Log))
	return p.Path()
}

// check compares the log with what must be left of it.
func (l loss) check(t testing.TB, p *Partition, setAside []byte) error {
	t.Helper()
	var want []string
	for i := range int64(lossRecords) {
		if i < l.from || i >= l.to {
			want = append(want, fmt.Sprint(i))
		}
	}
	if got := values(t, p, p.LogStartOffset(), ReadCommitted); !slices.Equal(got, want) || p.HighWatermark() != lossRecords {
		return fmt.Errorf("the log holds %v and ends at %d, want %v", got, p.HighWatermark(), want)
	}
	for offset := max(l.from, p.LogStartOffset()); offset < l.to; offset++ {
		s, err := readAt(p, offset, 1<<20, true, ReadCommitted)
		if s.Release(); err != nil || s.Len == 0 {
			return fmt.Errorf("a consumer is stuck at offset %d: %v", offset, err)
		}
	}
	if setAside != nil && !slices.ContainsFunc(filesMatching(t, p.store.fs, p.Path(), "*.damaged"), func(name string) bool {
		return bytes.Equal(contentOf(t, p.store.fs, name), setAside)
	}) {
		return errors.New("the bytes that were cut are in no file")
	}
	return nil
}

// TestLostRecordsAreReported: each loss is one error and one count, what is intact is served or set
// aside, no offset is used twice, and later starts are quiet.
func TestLostRecordsAreReported(t *testing.T) {
	t.Parallel()
	const kill, checkpoint, stop, journal = "kill", "checkpoint and kill", "stop", "kill with a journal"
	for name, tc := range map[string]struct {
		loss
		after []string
	}{
		"damaged record":          {damageInTheMiddle, []string{kill}},
		"damaged length":          {damageAt(5, 7, 9, 10), []string{kill}},
		"damaged magic":           {damageAt(5, 5, 16, 10), []string{kill}},
		"damaged base offset":     {damageAt(5, 7, 5, 10), []string{kill}},
		"damaged end of segment":  {damageAt(5, 9, inTheRecord, 10), []string{kill}},
		"damaged first batch":     {damageAt(0, 0, inTheRecord, 5), []string{kill}},
		"damaged last segment":    {damageAtTheEnd, []string{kill}},
		"damaged last length":     {damageAt(15, 16, 10, 19), []string{kill}},
		"damage and no snapshots": {damageWithoutProof, []string{kill}},
		"first segment":           {filesGone(0, 5, "*00.*"), []string{kill, checkpoint, stop}},
		"middle segment":          {middleSegmentGone, []string{kill, checkpoint, stop, journal}},
		"two middle logs":         {filesGone(5, 15, "*05.log", "*10.log"), []string{kill, checkpoint, stop}},
		"last segment":            {lastSegmentGone, []string{checkpoint, stop, journal}},
		"all files":               {filesGone(0, 19, "*"), []string{checkpoint, stop, journal}},
		"directory":               {directoryGone, []string{checkpoint, stop, journal}},
	} {
		for _, after := range tc.after {
			t.Run(name+", "+after, func(t *testing.T) {
				t.Parallel()
				m := memoryVolume(t)
				h := start(t, func(o *Options) {
					if o.Dirs, o.FS = []string{"/data"}, m; after == journal {
						o.JournalBytes = 1 << 20
					}
				})
				if after == journal {
					h.makeJournals()
				}
				dir := tc.fill(t, h)
				if after == checkpoint {
					h.s.checkpoint()
				}
				if after == stop {
					h.stop()
				} else {
					h.kill()
				}
				setAside := tc.do(t, m, dir)
				h.open()
				succeed(t, tc.check(t, h.partition("t", fiveToASegment), setAside))
				said, losses := h.logs.String(), h.s.Losses()
				if !strings.Contains(said, "level=ERROR") || losses.Gaps+losses.MissingPartitions != 1 {
					t.Fatalf("%+v\n%s", losses, said)
				}
				for _, file := range filesMatching(t, m, dir, "*.damaged") {
					if !strings.Contains(said, "setAside="+file) || losses.SetAsideBytes == 0 {
						t.Errorf("%s is not reported: %+v\n%s", file, losses, said)
					}
				}
				for _, again := range []func(){h.crash, h.restart, h.crash} {
					again()
					succeed(t, tc.check(t, h.partition("t", fiveToASegment), setAside))
					if later := h.logs.String()[len(said):]; strings.Contains(later, "level=ERROR") || h.s.Losses() != (Losses{}) {
						t.Fatalf("reported again: %+v\n%s", h.s.Losses(), later)
					}
				}
				// Only a clean stop tells how many records a lost end had, and only within the directory.
				gap := name == "directory" || after != stop && (name == "last segment" || name == "all files")
				r := put(t, h.partition("t", fiveToASegment), records("next"))
				if gap != (r.BaseOffset >= lossRecords+offsetgap.MinOffsets) || !gap && r.BaseOffset != lossRecords {
					t.Errorf("the next record has offset %d", r.BaseOffset)
				}
			})
		}
	}
}

// exploreLoss: a second crash hits each step of the recovery from a loss.
func exploreLoss(l loss) func(t *testing.T, x *explorer) {
	return func(t *testing.T, x *explorer) {
		h := x.start("/data")
		dir := l.fill(t, h)
		if l.from == 15 { // nothing else tells how far the last segment got
			h.s.checkpoint()
		}
		succeed(t, h.s.dirs[0].SyncInventory())
		h.kill()
		for _, name := range filesMatching(t, x.m, dir, "*") { // as a while after the crash
			succeed(t, vfs.WriteFileAtomic(x.m, name, dir, contentOf(t, x.m, name)))
		}
		succeed(t, x.m.SyncDir("/data"))
		setAside := l.do(t, x.m, dir)
		x.check = func(clone *vfs.Mem) error {
			s, err := Open(context.Background(), Options{Dirs: []string{"/data"}, FS: clone, Cleaner: byHand})
			if err != nil {
				return err
			}
			p, err := s.Ensure("t", topicID, 0, DefaultConfig())
			if err == nil {
				err = l.check(t, p, setAside)
			}
			return errors.Join(err, s.Close(context.Background()))
		}
		x.armed.Store(true)
		h.open()
		succeed(t, partition.WriteSeals(&h.partition("t").Log))
		x.disarm()
	}
}

// TestTransactionsAcrossAGap: a transaction whose marker is lost keeps its outcome where anything tells
// it, is never committed by default, and does not take the outcome of its producer's next one.
func TestTransactionsAcrossAGap(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		loss
		want string
	}{
		"the abort marker is damaged":  {damageAt(5, 5, inTheRecord, 0), "committed open plain plain next"},
		"the commit marker is damaged": {damageAt(5, 6, inTheRecord, 0), "committed open plain plain next"},
		"the log file is missing":      {filesGone(0, 0, "*05.log"), "committed open plain plain next"},
		"the segment is missing":       {filesGone(0, 0, "*05.*"), "open plain plain next"},
	} {
		m := memoryVolume(t)
		h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/data"}, m })
		p := h.partition("t")
		seal := func() { succeed(t, roll(p, h.s.nowMs())) }
		for id, value := range []string{"aborted", "committed", "open"} {
			put(t, p, produced(int64(id), 0, 0, true, value))
		}
		put(t, p, records("plain", "plain"))
		seal()
		endTxn(t, p, 0, 0, false)
		endTxn(t, p, 1, 0, true)
		put(t, p, records("lost", "lost"))
		seal()
		put(t, p, produced(0, 0, 1, true, "next"))
		endTxn(t, p, 0, 0, true)
		endTxn(t, p, 2, 0, true)
		succeed(t, partition.WriteSeals(&p.Log))
		h.kill()
		tc.do(t, m, "/data/t-0")
		withoutSnapshots := func() { h.kill(); removeMatching(t, m, "/data/t-0", "*.snapshot"); h.open() }
		for _, again := range []func(){h.open, h.crash, h.restart, withoutSnapshots} {
			again()
			p = h.partition("t")
			if got := committedValues(t, p); got != tc.want || p.LastStableOffset() != p.LogEndOffset() {
				t.Fatalf("%s: read_committed gets %q up to %d, want %q\n%s", name, got, p.LastStableOffset(), tc.want, h.logs)
			}
		}
	}
}

// committedValues filters the whole log as a read_committed consumer does: a producer's records are
// dropped from the start of an aborted transaction up to its next abort marker.
func committedValues(t *testing.T, p *Partition) string {
	t.Helper()
	aborted, dropping := abortedOf(t, p, 0, p.LogEndOffset()), map[int64]bool{}
	var got []string
	for _, v := range batchesOf(t, p, 0) {
		for _, a := range aborted {
			dropping[a.ProducerID] = dropping[a.ProducerID] || a.FirstOffset == v.BaseOffset()
		}
		it, err := v.Records(1 << 20)
		succeed(t, err)
		for it.Next() {
			if !v.IsControl() && !dropping[v.ProducerID()] {
				got = append(got, string(it.Record().Value))
			} else if kind, _, _ := batch.ParseEndTxnMarker(it.Record()); v.IsControl() && kind == batch.ControlAbort {
				dropping[v.ProducerID()] = false
			}
		}
		it.Close()
	}
	return strings.Join(got, " ")
}

// TestGapsOfCompaction: the gaps that Kafka's cleaner leaves between segments are no fault, and a
// segment that is missing from a log that we compacted is one.
func TestGapsOfCompaction(t *testing.T) {
	t.Parallel()
	for _, byKafka := range []bool{false, true} {
		m := memoryVolume(t)
		h := start(t, func(o *Options) { o.Dirs, o.FS, o.Cleaner = []string{"/data"}, m, byHand })
		p := h.partition("t", compacted, fiveToASegment)
		for i := range 40 {
			put(t, p, keyed(batch.None, 1000, fmt.Sprint("k", i%25, "=", i)))
		}
		succeed(t, partition.WriteSeals(&p.Log))
		if !cleanNow(t, p) {
			t.Fatal("nothing was cleaned")
		}
		second := filepath.Base(p.Segments().All[1].Path(".*"))
		h.crash()
		h.restart()
		if h.stop(); strings.Contains(h.logs.String(), "level=ERROR") {
			t.Fatal(h.logs)
		}
		removeMatching(t, m, "/data/t-0", second)
		if byKafka {
			removeMatching(t, m, "/data/t-0", "*"+layout.SumsSuffix)
		}
		h.open()
		if gaps := h.s.Losses().Gaps; (gaps == 0) != byKafka {
			t.Errorf("cleaned by Kafka %v: %d gaps\n%s", byKafka, gaps, h.logs)
		}
	}
}

// TestSetAsideFilesStay: neither retention nor a move to another log directory takes them.
func TestSetAsideFilesStay(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/a", "/b"}, m })
	dir := damageInTheMiddle.fill(t, h)
	h.kill()
	setAside := damageInTheMiddle.do(t, m, dir)
	h.open()
	p := h.partition("t", fiveToASegment)
	moveTo(t, p, "/b")
	succeed(t, damageInTheMiddle.check(t, p, setAside))
	_, err := p.DeleteRecords(-1)
	succeed(t, err)
	h.crash()
	succeed(t, loss{from: 0, to: lossRecords}.check(t, h.partition("t"), setAside))
}

// TestOfflinePartitionKeepsItsRecoveryPoint: checkpoints of the other partitions do not turn damage below
// the recovery point into something that the next start cuts.
func TestOfflinePartitionKeepsItsRecoveryPoint(t *testing.T) {
	t.Parallel()
	m := memoryVolume(t)
	h := start(t, func(o *Options) { o.Dirs, o.FS = []string{"/data"}, m })
	dir := loss{}.fill(t, h)
	h.s.checkpoint()
	h.kill()
	damageBatch(t, m, dir, 15, 18, 16)
	for _, again := range []func(){h.open, h.restart, h.crash} {
		again()
		if _, err := h.s.Ensure("t", topicID, 0, DefaultConfig()); !errors.Is(err, ErrStorage) {
			t.Fatalf("%v\n%s", err, h.logs)
		}
	}
}

// TestJournalOutlivesPartitionMetadata: records that only the commit journal holds are restored although the
// partition's own file of its topic id is gone.
func TestJournalOutlivesPartitionMetadata(t *testing.T) {
	t.Parallel()
	h := start(t, func(o *Options) { o.Dirs, o.FS, o.JournalBytes = []string{"/data"}, memoryVolume(t), 1<<20 })
	h.makeJournals()
	put(t, h.partition("t"), records("a"))
	h.kill()
	removeMatching(t, h.o.FS, "/data/t-0", "partition.metadata")
	succeed(t, vfs.WriteFileAtomic(h.o.FS, layout.SegmentFile("/data/t-0", 0, layout.LogSuffix), "/data/t-0", nil))
	h.open()
	expect(t, h.partition("t"), "a")
}

// TestStartRemovesNoDirectoryOnAGuess: not one whose name only ends like ours, not the only copy of a partition,
// and not the source of a move that has more records than the copy.
func TestStartRemovesNoDirectoryOnAGuess(t *testing.T) {
	t.Parallel()
	a, b := t.TempDir(), t.TempDir()
	h := start(t, func(o *Options) { o.Dirs = []string{a, b} })
	put(t, h.partition("t"), records("copied"))
	h.stop()
	copied := filepath.Join(b, "t-0")
	succeed(t, os.CopyFS(copied, os.DirFS(filepath.Join(a, "t-0"))))
	succeed(t, os.WriteFile(filepath.Join(copied, layout.MovedName), nil, 0o644))
	h.o.Dirs = []string{a}
	h.open()
	put(t, h.partition("t"), records("later"))
	h.stop()
	foreign := []string{"backup.do-not-delete", "plans.for-the-future"}
	for _, name := range append(foreign, layout.AsideDir("gone", 0, topicID, layout.FutureDirSuffix)) {
		succeed(t, os.Mkdir(filepath.Join(b, name), 0o755))
	}
	h.o.Dirs = []string{a, b}
	h.open()
	expect(t, h.partition("t"), "copied", "later")
	h.restart()
	h.stop()
	for _, pattern := range append(foreign, "gone-0.*-kept", "t-0.*-kept") {
		if len(filesMatching(t, vfs.OS, b, pattern)) != 1 {
			t.Errorf("no %s\n%s", pattern, h.logs)
		}
	}
}
