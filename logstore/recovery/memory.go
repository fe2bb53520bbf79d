package recovery

import (
	"slices"

	"kaas/logstore/layout"
	"kaas/logstore/producer"
)

const (
	// With more than manyProducers, or a snapshot of manyProducersBytes, a recovery needs more
	// memory for them than for its read buffer.
	manyProducers      = 2048
	manyProducersBytes = 128 << 10
	// sealSnapshotsBytes bounds the complete snapshots that a recovery makes for older segments.
	sealSnapshotsBytes = 1 << 20
)

// useProducers makes states the ones that the replay continues.
func (t *Task) useProducers(states *producer.States) {
	if t.MaxProducers > 0 {
		states.LimitIdle(t.MaxProducers)
	}
	t.log.Producers = states
}

func (t *Task) awaitMemory() {
	if t.AwaitMemory != nil && !t.hasMemory {
		t.AwaitMemory()
		t.hasMemory = true
	}
}

// loadSnapshot is decodeSnapshot, after waiting for memory if the file is large.
func (t *Task) loadSnapshot(at int64) (*producer.States, error) {
	file, err := t.FS.Stat(layout.SegmentFile(t.Dir, at, layout.SnapshotSuffix))
	if err != nil {
		return nil, err
	}
	if file.SizeBytes > manyProducersBytes {
		t.awaitMemory()
	}
	return decodeSnapshot(t.FS, t.Dir, at)
}

// sealSnapshot encodes the snapshot at the end of a sealed segment. Any number of them can be
// missing, and all stay in memory until the recovery is over. The next one begins at the newest,
// so the others can do with the open transactions.
func (t *Task) sealSnapshot(offset int64) []byte {
	if t.SnapshotBytes > sealSnapshotsBytes && offset != t.log.Active().BaseOffset {
		return t.log.Producers.EncodeOpen()
	}
	snapshot := t.log.Producers.Encode()
	t.SnapshotBytes += len(snapshot)
	return snapshot
}

// unloadAborted drops the aborted transactions of a sealed segment if its files have them. Without
// snapshots or leader epochs the whole log is replayed, and those of all segments may not fit.
func (t *Task) unloadAborted(g *Segment) {
	if !g.Sealed || g.Linked || g.TxnMissing > 0 || len(*g.Aborted) == 0 {
		return
	}
	if files := t.readAborted(g); files.Doubt() == nil && slices.Equal(files.All, *g.Aborted) {
		g.Aborted, g.StoredAborted = nil, len(files.All)
	}
}
