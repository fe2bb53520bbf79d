package share

import (
	"maps"
	"slices"

	"kaas/coord"
)

const (
	// shareStateLogBytes is how much a shard writes before it prunes its log ahead of time. It keeps a load
	// near 100 ms.
	shareStateLogBytes = 16 << 20
	// shareStateLogBytesPerKey raises that for a shard with many share partitions, so that the snapshots of
	// a pruning stay a small part of its writes.
	shareStateLogBytesPerKey = 1 << 10
	// shareStateSnapshotsPerTurn keeps a turn of a pruning near a millisecond.
	shareStateSnapshotsPerTurn = 1024
	// shareStatePruneRetryMs is the pause before each attempt to delete the old records.
	shareStatePruneRetryMs = 250
)

// Compaction would drop updates that no snapshot has, and retention the state of idle groups. So the
// machine deletes the beginning of its log itself:
//
//  1. It notes the log's end.
//  2. It writes a snapshot of each share partition, over several turns.
//  3. When those are durable, it moves the log start to the noted offset.
//
// After a crash before step 3 the old records are still there, and the next load begins again.

// ShardLog is what pruning needs of the shard's log.
type ShardLog interface {
	EndOffset() int64
	// DeleteBefore moves the log start to offset, if all records below needed are durable. It is called
	// outside of the shard's goroutine, and may block.
	DeleteBefore(offset, needed int64) (deleted bool, err error)
}

type pruning struct {
	timer coord.Timer
	// logBytes and logRecords count from the last snapshot of step 2, or else from the log start.
	logBytes, logRecords int64
	// snapshotBytes is what step 2 has last written. kept is the number of records that are no waste.
	snapshotBytes, kept int64

	running bool
	before  int64 // of step 1
	keys    []Key // those that step 2 has left
	needed  int64 // the log's end after step 2, or -1
}

// planPruning arms the timer if the log has obsolete records.
func (m *Machine) planPruning(t *coord.Turn) {
	switch keys := int64(len(m.entries)); {
	case m.running || m.kept+m.logRecords <= keys:
	case m.logBytes > max(shareStateLogBytes, keys*shareStateLogBytesPerKey, 4*m.snapshotBytes):
		t.Schedule(&m.timer, t.NowMs)
	case !m.timer.Active():
		t.Schedule(&m.timer, t.NowMs+m.config.PruneIntervalMs)
	}
}

// prune takes the next step.
func (m *Machine) prune(t *coord.Turn) {
	if !m.running {
		m.running, m.before, m.needed, m.keys = true, m.config.Log.EndOffset(), -1, slices.Collect(maps.Keys(m.entries))
		m.snapshotBytes, m.kept = 0, 0
	} else if len(m.keys) == 0 {
		m.deleteOldRecords(t)
		return
	}
	n, bytes := min(len(m.keys), shareStateSnapshotsPerTurn), m.logBytes
	for _, key := range m.keys[:n] {
		e := m.entries[key]
		if e != nil && m.snapshot(t, key, &e.State) != nil { // its old records are still needed
			m.running, m.keys, m.logBytes = false, nil, 0
			t.Schedule(&m.timer, t.NowMs+m.config.PruneIntervalMs)
			return
		}
	}
	m.snapshotBytes, m.kept = m.snapshotBytes+m.logBytes-bytes, m.kept+int64(n)
	if m.keys, m.logBytes, m.logRecords = m.keys[n:], bytes, m.logRecords-int64(n); len(m.keys) > 0 {
		t.Schedule(&m.timer, t.NowMs+1)
		return
	}
	m.keys, m.logBytes, m.logRecords = nil, 0, 0
	t.Schedule(&m.timer, t.NowMs+shareStatePruneRetryMs)
}

// deleteOldRecords runs in a later turn than the last snapshot, which the log therefore has.
func (m *Machine) deleteOldRecords(t *coord.Turn) {
	if m.needed < 0 {
		m.needed = m.config.Log.EndOffset()
	}
	log, before, needed := m.config.Log, m.before, m.needed
	var deleted bool
	var err error
	t.Offload(func() { deleted, err = log.DeleteBefore(before, needed) }, func(t *coord.Turn) {
		switch {
		case err != nil:
			m.config.Logger.Warn("old records of __share_group_state cannot be deleted; trying again", "error", err)
			t.Schedule(&m.timer, t.NowMs+m.config.PruneIntervalMs)
		case !deleted:
			t.Schedule(&m.timer, t.NowMs+shareStatePruneRetryMs)
		default:
			m.running = false
			m.planPruning(t)
		}
	})
}
