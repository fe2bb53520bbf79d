package journal

import (
	"bytes"
	"errors"
	"runtime"
	"testing"

	"kaas/internal/budget"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

func TestSealedJournalStaysWithinItsMemory(t *testing.T) {
	const blocks, partitions, recordBytes = 1000, 100, 70
	path := testutil.MemoryDir(t)
	j, err := Create(vfs.OS, path, 24<<20, 77)
	testutil.Must(t, err)
	var b Block
	var want []byte
	for n := range int64(blocks) {
		b.Reset()
		record := batchOf(n, recordBytes, byte(n))
		for partition := range int32(partitions) {
			e := Entry{Topic: "t", Partition: partition, Position: int64(len(want)), EndOffset: n + 1}
			copy(b.Add(&e, len(record)), record)
		}
		want = append(want, record...)
		testutil.Must(t, j.Write(&b))
	}
	listed, err := vfs.OS.List(path)
	testutil.Must(t, err)

	share := budget.NewShare("", 1<<20)
	before := testutil.LiveHeapBytes()
	c, err := ReadSealed(vfs.OS, disk(t), path, listed, share) // the cache knows no journal
	testutil.Must(t, err)
	entryBytes := (testutil.LiveHeapBytes() - before - share.UsedBytes()) / (blocks * partitions)
	t.Logf("%d bytes for each entry", entryBytes)
	if entryBytes > 20 || share.FreeBytes() != 0 {
		t.Errorf("%d bytes for each entry, beside %+v", entryBytes, share.Usage())
	}
	p := c.Of("t", 7, [16]byte{})
	if runs, err := p.Runs(0); err != nil || len(runs) != 1 || !bytes.Equal(runs[0].Bytes, want) {
		t.Fatalf("%d runs: %v", len(runs), err)
	}

	j.Turn()
	j.Turn()
	for range blocks / 4 {
		testutil.Must(t, j.Write(&b))
	}
	if _, err := p.Runs(0); !errors.Is(err, ErrChanged) {
		t.Errorf("after the half was used again: %v", err)
	}
	testutil.Must(t, j.Remove())
	if _, err := p.Records(0, blocks); !errors.Is(err, ErrChanged) {
		t.Errorf("after the journal was removed: %v", err)
	}
	testutil.Await(t, "the memory", func() bool {
		runtime.GC()
		return share.UsedBytes() == 0
	})
}
