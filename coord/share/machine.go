package share

import (
	"errors"
	"log/slog"
	"math"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/coord"
	"kaas/obs"
)

// MachineConfig configures the Machine of one shard.
type MachineConfig struct {
	UpdatesPerSnapshot int32
	PruneIntervalMs    int64
	Log                ShardLog
	// Deleted reports whether a topic is known to be deleted. One in the trash is not.
	Deleted func(topicID [16]byte) bool
	// Damage counts what a load could not read.
	Damage *atomic.Int64
	Logger *slog.Logger
	// Memory bounds all machines that share it. Nil: no bound.
	Memory *coord.Ledger
}

// Machine is the share coordinator of one partition of __share_group_state.
type Machine struct {
	config      MachineConfig
	entries     map[Key]*entry
	mostEntries int
	// byTopic has the keys of entries.
	byTopic coord.Index[[16]byte, groupPartition]
	memory  *coord.Account
	pruning

	unreadable      int64
	firstUnreadable error
	tooLarge        obs.Limited

	// These are reused from record to record.
	key, value []byte
	records    [1]coord.Record
	replayed   State
}

// groupPartition is a Key without its topic.
type groupPartition struct {
	group     string
	partition int32
}

// NewMachine returns a machine without state. One that only replays needs no MachineConfig.
func NewMachine(config MachineConfig) *Machine {
	m := &Machine{config: config, entries: map[Key]*entry{}, memory: config.Memory.Open()}
	m.timer.Fire = m.prune
	return m
}

// Loaded implements coord.Machine.
func (m *Machine) Loaded(t *coord.Turn) {
	m.DropTopics(t, m.config.Deleted)
	m.memory.Loaded()
	m.reportDamage()
	m.planPruning(t)
}

// Unloaded implements coord.Machine. All replies wait in the runtime.
func (m *Machine) Unloaded(error) { m.memory.Close() }

// ErrorCode is the code for an error of package coord.
func ErrorCode(error) int16 { return kerr.CoordinatorNotAvailable.Code }

// Handle serves a request. A read that is fenced gets the stored leader epoch with its error.
func (m *Machine) Handle(t *coord.Turn, r *StateRequest, done func(State, *kerr.Error)) {
	state, refusal := m.handle(t, r)
	m.planPruning(t)
	t.Reply(func(err error) {
		if err != nil {
			done(State{}, kerr.CoordinatorNotAvailable)
		} else {
			done(state, refusal)
		}
	})
}

func (m *Machine) handle(t *coord.Turn, r *StateRequest) (State, *kerr.Error) {
	if len(r.Key.Group) > math.MaxInt16 || r.Key.Partition < 0 {
		return State{}, kerr.InvalidRequest
	}
	var stored *State
	e := m.entries[r.Key]
	if e != nil {
		stored = &e.State
	}
	switch r.Op {
	case OpWrite:
		if err := stored.checkWrite(&r.State); err != nil {
			return State{}, err
		}
		return State{}, m.write(t, r.Key, e, r.State)
	case OpRead:
		return m.read(t, r, e)
	case OpSummary:
		return stored.progress(), nil
	case OpInitialize:
		if err := m.admit(r.Key); err != nil {
			return State{}, err
		}
		next, err := stored.initial(r.State.StateEpoch, r.State.StartOffset, t.WallMs)
		if next != nil {
			err = m.snapshot(t, r.Key, next)
		}
		return State{}, err
	case OpRestore:
		if stored != nil && stored.CreatedMs == r.State.CreatedMs {
			return State{}, nil
		}
		next := r.State // the epochs are those of another topic id
		next.StateEpoch, next.LeaderEpoch = 0, 0
		return State{}, m.snapshot(t, r.Key, &next)
	case OpDelete:
		if stored == nil {
			return State{}, nil
		}
		return State{}, m.emit(t, snapshotRecord, r.Key, nil)
	}
	return State{}, kerr.UnsupportedVersion
}

// admit refuses a new share partition if the memory is full. Writes and restores are never refused.
func (m *Machine) admit(key Key) *kerr.Error {
	if m.entries[key] != nil {
		return nil
	}
	switch err := m.memory.Admit(key.Group, coord.MoreState, new(entry).bytes(key), 0); {
	case err == nil:
		return nil
	case errors.Is(err, coord.ErrMemoryFull):
		return kerr.GroupMaxSizeReached
	}
	return kerr.CoordinatorNotAvailable
}

func (m *Machine) read(t *coord.Turn, r *StateRequest, e *entry) (State, *kerr.Error) {
	if e == nil {
		return State{}, kerr.InvalidRequest
	}
	err := e.checkRead(r.State.LeaderEpoch)
	if err != nil && (err != kerr.FencedLeaderEpoch || r.StaleEpoch != e.LeaderEpoch) {
		return State{LeaderEpoch: e.LeaderEpoch}, err
	}
	state := e.clone()
	if state.LeaderEpoch = r.State.LeaderEpoch; err != nil { // an update cannot lower the epoch
		return state, m.snapshot(t, r.Key, &state)
	}
	if state.LeaderEpoch > e.LeaderEpoch {
		err = m.write(t, r.Key, e, state.summary())
	}
	return state, err
}

func (m *Machine) write(t *coord.Turn, key Key, e *entry, change State) *kerr.Error {
	if e.updates >= m.config.UpdatesPerSnapshot {
		next := e.clone()
		if next.apply(&change); m.snapshot(t, key, &next) == nil {
			return nil
		} // it exceeds max.message.bytes, and an update may not
	}
	// Kafka takes an update's start offset and count as they are.
	if change.StartOffset < e.StartOffset || change.StartOffset == e.StartOffset && change.CompleteCount < e.CompleteCount {
		change.StartOffset, change.CompleteCount = e.StartOffset, e.CompleteCount
	}
	m.value = appendValue(m.value[:0], updateRecord, e.snapshotEpoch, &change, 0)
	return m.emit(t, updateRecord, key, m.value)
}

func (m *Machine) snapshot(t *coord.Turn, key Key, s *State) *kerr.Error {
	var epoch int32
	if e := m.entries[key]; e != nil {
		epoch = e.snapshotEpoch + 1
	}
	m.value = appendValue(m.value[:0], snapshotRecord, epoch, s, t.WallMs)
	return m.emit(t, snapshotRecord, key, m.value)
}

func (m *Machine) emit(t *coord.Turn, recordType int16, key Key, value []byte) *kerr.Error {
	m.key = appendKey(m.key[:0], recordType, key)
	m.records[0] = coord.Record{Key: m.key, Value: value}
	if err := t.Emit(m.records[:]...); err != nil {
		m.tooLarge.Warn(m.config.Logger, "the state of a share partition cannot be written; raise max.message.bytes of __share_group_state and restart",
			"partition", key.String(), "error", err)
		return kerr.UnknownServerError
	}
	return nil
}

// DropTopics deletes the state of each topic for which deleted is true.
func (m *Machine) DropTopics(t *coord.Turn, deleted func(topicID [16]byte) bool) {
	var ids [][16]byte
	for id := range m.byTopic.Keys() {
		if deleted(id) {
			ids = append(ids, id)
		}
	}
	m.TopicsDestroyed(t, ids)
}

// TopicsDestroyed deletes the state of these topics, and visits no other.
func (m *Machine) TopicsDestroyed(t *coord.Turn, ids [][16]byte) {
	for _, id := range ids {
		for _, p := range slices.Collect(m.byTopic.Values(id)) {
			key := Key{Group: p.group, TopicID: id, Partition: p.partition}
			_ = m.emit(t, snapshotRecord, key, nil) // logged
		}
	}
	m.planPruning(t)
}
