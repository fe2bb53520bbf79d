package recovery

import (
	"math"
	"slices"

	"kaas/codec/batch"
	"kaas/internal/base/readback"
	"kaas/internal/base/vfs"
	"kaas/logstore/index"
	"kaas/logstore/layout"
)

// The scan reads through the page cache, which can show batches that a failed write has kept from
// the disk. A new process cannot know whether its predecessor met such a failure. So the scanned
// batches are read back before they are served, unless they are known to be on the disk.

// onDisk says which of the scanned batches need not be read back.
type onDisk struct {
	uncached    map[int64]bool // by base offset: the scan itself reads them from the disk
	belowOffset int64
}

// findOnDisk must run before the recovery brings the logs into the page cache.
func (t *Task) findOnDisk() {
	if t.Arriving { // a handover or a takeover has just synced the files without an error
		t.onDisk.belowOffset = math.MaxInt64
		return
	}
	// The replay reads its own bytes back, and each commit began where a successful one had ended.
	if t.Journal != nil && !t.Journal.Gap {
		key := t.plan.Key
		t.onDisk.belowOffset = t.Journal.Of(key.Topic, key.Partition, t.plan.TopicID).EndOffset()
	}
	crashed := t.Stop == nil && t.Durable < 0
	if !crashed || vfs.OnNetwork(t.FS, t.Dir) { // a network client may have further caches
		return
	}
	t.onDisk.uncached = map[int64]bool{}
	for _, g := range slices.Backward(t.plan.Segments) {
		name := layout.SegmentFile(t.Dir, g.Base, layout.LogSuffix)
		t.onDisk.uncached[g.Base] = !readback.MayBeCached(t.FS, name)
		if g.Base <= t.Point {
			break
		}
	}
}

// noteScanned is told of each whole batch that the scan keeps.
func (t *Task) noteScanned(g *Segment, v batch.View, position int64) {
	if t.Unwritten != nil && v.BaseOffset() >= t.Unwritten.FirstOffset() {
		return
	}
	if v.LastOffset() >= t.onDisk.belowOffset && !t.onDisk.uncached[g.BaseOffset] {
		g.expected.Add(position, v)
	}
}

// readBack makes sure that the disk has the batches of a segment that was just synced.
func (t *Task) readBack(g *Segment) error {
	if g.expected == nil {
		return nil
	}
	if err := g.close(); err != nil { // the name may get another file
		return err
	}
	return readback.Ensure(t.FS, t.Logger, g.path(layout.LogSuffix), *g.expected)
}

// diskLacksAborted reports whether a transaction index that reads right may still be wrong on the
// disk.
func (t *Task) diskLacksAborted(g *Segment) bool {
	if !g.walked {
		return false
	}
	want := readback.Bytes(0, index.EncodeAbortedAll(*g.Aborted))
	return readback.Check(t.FS, g.path(layout.TxnIndexSuffix), want) != nil
}
