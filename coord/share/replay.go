package share

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kbin"

	"kaas/coord"
	"kaas/internal/contain"
)

// entry is one share partition.
type entry struct {
	State
	snapshotEpoch int32
	updates       int32 // since the snapshot
	// damage is why the state may be older than what was acknowledged. A later snapshot clears it.
	damage error
}

// Estimates of the heap. An entry includes its place in the map, the index and the list of a pruning.
const (
	entryHeapBytes = 280
	batchHeapBytes = 24
	// spareBatches is the unused capacity that an entry may always keep.
	spareBatches = 16
)

func (e *entry) bytes(key Key) int64 {
	if e == nil {
		return 0
	}
	return entryHeapBytes + coord.TextBytes(len(key.Group)) + int64(cap(e.Batches))*batchHeapBytes
}

var errSnapshotMissing = errors.New("an update follows a snapshot that is not in the log")

// Replay implements coord.Machine. What it cannot read leaves older state, so that records are delivered
// again and not skipped. Loaded reports it.
func (m *Machine) Replay(r *coord.Record) error {
	m.logBytes += int64(r.Bytes())
	m.logRecords++
	reader := kbin.Reader{Src: r.Key}
	recordType, key := readKey(&reader)
	if !reader.Ok() || recordType != snapshotRecord && recordType != updateRecord {
		err := fmt.Errorf("the key %.64x is malformed or of an unknown type", r.Key)
		m.noteUnreadable(r.Offset, err)
		return err
	}
	contain.Point("share state replay", key.Group)
	e, known := m.entries[key]
	beforeBytes := e.bytes(key)
	if r.Value == nil {
		if recordType == snapshotRecord && known {
			delete(m.entries, key)
			m.byTopic.Remove(key.TopicID, groupPartition{key.Group, key.Partition})
			coord.ShrinkSparse(&m.entries, &m.mostEntries)
			m.memory.Add(-beforeBytes, 0)
		}
		return nil
	}
	if !known {
		key.Group = strings.Clone(key.Group)
		e = &entry{State: State{StartOffset: NoOffset, CompleteCount: -1}}
		m.entries[key] = e
		m.byTopic.Add(key.TopicID, groupPartition{key.Group, key.Partition})
	}
	value := &m.replayed
	snapshotEpoch, err := readValue(&kbin.Reader{Src: r.Value}, recordType, value)
	switch {
	case err != nil:
		e.damage = fmt.Errorf("offset %d: %w", r.Offset, err)
		if recordType == snapshotRecord { // it may have moved the start offset back
			e.StartOffset, e.CompleteCount, e.Batches = 0, -1, nil
		}
		e.StartOffset = max(e.StartOffset, 0) // NoOffset would mean the log's end by default
		m.memory.Add(e.bytes(key)-beforeBytes, 0)
		return err
	case recordType == snapshotRecord:
		*e = entry{snapshotEpoch: snapshotEpoch, State: State{
			StateEpoch: value.StateEpoch, CreatedMs: value.CreatedMs, StartOffset: NoOffset, CompleteCount: -1, Batches: e.Batches[:0],
		}}
	case !known || snapshotEpoch != e.snapshotEpoch:
		// This is ordinary at the beginning of a pruned log, where a snapshot follows.
		e.snapshotEpoch, e.StartOffset, e.Batches, e.damage = snapshotEpoch, NoOffset, nil, errSnapshotMissing
		fallthrough
	default:
		e.updates++
	}
	e.apply(value)
	if cap(e.Batches) > 4*len(e.Batches)+spareBatches {
		e.State = e.clone()
	}
	m.memory.Add(e.bytes(key)-beforeBytes, 0)
	return nil
}

// DamageHandler implements coord.Machine.
func (m *Machine) DamageHandler() func(offset int64, err error) { return m.noteUnreadable }

// noteUnreadable is told of a part of the log whose share partitions are unknown.
func (m *Machine) noteUnreadable(offset int64, err error) {
	if m.unreadable++; m.unreadable == 1 {
		m.firstUnreadable = fmt.Errorf("offset %d: %w", offset, err)
	}
}

// ReplayMarker implements coord.Machine. The log has no transactions.
func (*Machine) ReplayMarker(int64, int16, bool) error { return nil }

// All yields the state of each share partition, in no order. It is for a Machine that only replays.
func (m *Machine) All(yield func(Key, State) bool) {
	for key, e := range m.entries {
		if !yield(key, e.clone()) {
			return
		}
	}
}

// reportDamage logs an error for what the load could not read.
func (m *Machine) reportDamage() {
	if m.unreadable > 0 {
		m.config.Damage.Add(m.unreadable)
		m.config.Logger.Error("records of __share_group_state cannot be read, so share groups may get accepted records again, or start at "+
			"share.auto.offset.reset; check their offsets with kafka-share-groups --describe", "records", m.unreadable, "first", m.firstUnreadable)
	}
	for key, e := range m.entries {
		if e.damage != nil {
			m.config.Damage.Add(1)
			m.config.Logger.Error("the state of a share partition is damaged, so its group may get accepted records again; "+
				"kafka-share-groups --reset-offsets sets another start", "partition", key.String(), "startOffset", e.StartOffset, "error", e.damage)
		}
	}
}
