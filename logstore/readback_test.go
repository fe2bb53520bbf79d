package logstore

import (
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/checkpoint"
	"kaas/logstore/commit"
	"kaas/logstore/layout"
)

// unwrittenDisk fails one sync as ext4 does in Linux 6.12.
type unwrittenDisk struct {
	*harness
	mem  *vfs.Mem
	next atomic.Pointer[string] // the suffix of the file whose next sync fails
	// also sees all other operations.
	also atomic.Pointer[func(vfs.Op) error]
}

// newUnwrittenDisk leaves recoveries to the test.
func newUnwrittenDisk(t *testing.T) *unwrittenDisk {
	d := &unwrittenDisk{mem: recordingVolume(t)}
	d.harness = recorded(t, d.mem, d.before, func(o *Options) { o.ReopenIntervalMs = 3_600_000 })
	return d
}

func (d *unwrittenDisk) before(op vfs.Op) error {
	suffix := d.next.Load()
	syncs := op.Kind == vfs.OpDatasync || op.Kind == vfs.OpWriteOut
	if syncs && suffix != nil && strings.HasSuffix(op.Name, *suffix) {
		d.next.Store(nil)
		d.mem.LeaveUnwritten(op.Name)
		return syscall.EIO
	}
	if also := d.also.Load(); also != nil {
		return (*also)(op)
	}
	return nil
}

func (d *unwrittenDisk) failSync(suffix string, during func()) {
	d.t.Helper()
	d.next.Store(&suffix)
	during()
	if d.next.Load() != nil {
		d.t.Fatalf("no %s was synced", suffix)
	}
}

// expectOnDisk compares a file after a power failure with what the cache shows.
func (d *unwrittenDisk) expectOnDisk(name string) {
	d.t.Helper()
	disk, err := d.mem.Clone(nil)
	testutil.Must(d.t, err)
	defer disk.Close()
	want, err := vfs.ReadFile(d.mem, name, 1<<20)
	testutil.Must(d.t, err)
	got, err := vfs.ReadFile(disk, name, 1<<20)
	if err != nil || len(want) == 0 || string(got) != string(want) {
		d.t.Errorf("%s holds %x, %v; want %x", name, got, err, want)
	}
}

// crashAndWriteBack also does what a start leaves to the write-back and the retrier.
func (d *unwrittenDisk) crashAndWriteBack() {
	d.t.Helper()
	d.crash()
	awaitWriteBack(d.t, d.s.dirs[0].Commits)
	for _, p := range d.s.All() {
		if p.Offline() {
			testutil.Must(d.t, p.recoverInPlace())
		}
	}
}

var severalBlocks = strings.Repeat("v", 10_000)

func TestRecordsInUnwrittenBlocksAreKept(t *testing.T) {
	t.Parallel()
	for how, restore := range map[string]func(*unwrittenDisk, *Partition){
		"in place":     func(d *unwrittenDisk, p *Partition) { testutil.Must(d.t, p.recoverInPlace()) },
		"crash":        func(d *unwrittenDisk, _ *Partition) { d.crashAndWriteBack() },
		"orderly stop": func(d *unwrittenDisk, _ *Partition) { d.restart() },
	} {
		for flush, messages := range map[string]int64{"journal": 1, "relaxed": 1 << 40} {
			t.Run(flush+", "+how, func(t *testing.T) {
				t.Parallel()
				d := newUnwrittenDisk(t)
				config := func(c *Config) { c.FlushMessages = messages }
				p := d.partition("a", config)
				put(t, p, records("before"))
				p.Files().Sync()
				put(t, p, records(severalBlocks))
				d.failSync(layout.LogSuffix, p.Files().Sync)
				restore(d, p)
				put(t, d.partition("a", config), records("after"))
				d.stop()
				expectOfSynced(t, d.mem, "a", "before", severalBlocks, "after")
			})
		}
	}
}

// The next process cannot know that the batch was refused. It serves it, and acknowledges a retry.
func TestBatchOfAFailedCommitIsDurableIfAStartKeepsIt(t *testing.T) {
	t.Parallel()
	d := newUnwrittenDisk(t)
	p := d.partition("a")
	put(t, p, records("in the journal"))
	p.Files().Sync()
	large := strings.Repeat("v", commit.MaxEntryBytes)
	d.failSync(layout.LogSuffix, func() {
		_, err := p.AppendRecords(produced(7, 0, 0, false, large), AppendOptions{})
		succeed(t, err)
		if awaitErr(p, 2) == nil {
			t.Fatal("the commit succeeded")
		}
	})
	d.crash()
	put(t, d.partition("a"), produced(7, 0, 0, false, large))
	d.stop()
	expectOfSynced(t, d.mem, "a", "in the journal", large)
}

func TestJournalIsKeptOverAFailureAtEachStepOfTheCopy(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	for step, reached := int64(1), true; reached; step++ {
		d := newUnwrittenDisk(t)
		p := d.partition("a")
		put(t, p, records(severalBlocks))
		d.failSync(layout.LogSuffix, p.Files().Sync)
		var count atomic.Int64
		fail := func(op vfs.Op) error {
			if count.Add(1) != step {
				return nil
			}
			if op.Kind == vfs.OpDatasync {
				d.mem.LeaveUnwritten(op.Name)
			}
			return syscall.EIO
		}
		d.also.Store(&fail)
		err := p.recoverInPlace()
		d.also.Store(nil)
		reached = count.Load() >= step
		expectOfSynced(t, d.mem, "a", severalBlocks)
		if err != nil {
			succeed(t, p.recoverInPlace())
		}
		d.expectOnDisk(layout.SegmentFile(p.Path(), 0, layout.LogSuffix))
		d.stop()
	}
}

func TestIndexesInUnwrittenBlocksAreReplaced(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{layout.IndexSuffix, layout.TimeIndexSuffix} {
		for _, crash := range []bool{false, true} {
			d := newUnwrittenDisk(t)
			p := d.partition("a")
			put(t, p, records(severalBlocks))
			put(t, p, records(severalBlocks))
			d.failSync(suffix, d.s.checkpoint)
			if crash {
				d.crash()
			}
			d.stop()
			d.expectOnDisk(layout.SegmentFile(p.Path(), 0, suffix))
		}
	}
}

func TestTransactionIndexInUnwrittenBlocksIsReplaced(t *testing.T) {
	t.Parallel()
	d := newUnwrittenDisk(t)
	p := d.partition("a")
	put(t, p, produced(7, 0, 0, true, "aborted"))
	d.failSync(layout.TxnIndexSuffix, func() {
		marker := batch.EndTxnMarker(nil, 7, 0, false, 1, 1000)
		_, err := p.AppendRecords(marker, AppendOptions{Origin: OriginCoordinator})
		succeed(t, err)
		p.Files().Sync()
	})
	d.crash()
	d.expectOnDisk(layout.SegmentFile(p.Path(), 0, layout.TxnIndexSuffix))
}

func TestInventoryInUnwrittenBlocksIsReplaced(t *testing.T) {
	t.Parallel()
	d := newUnwrittenDisk(t)
	d.partition("a")
	p := d.partition("b")
	name := filepath.Join(p.Dir().Path, layout.InventoryName)
	d.mem.LeaveUnwritten(name) // an earlier process got the error
	d.s.delist(checkpoint.Key{Topic: "a"})
	d.expectOnDisk(name)
}
