package group

import (
	"errors"
	"log/slog"
	"maps"
	"slices"

	"kaas/coord"
	"kaas/internal/clock"

	"github.com/twmb/franz-go/pkg/kerr"
)

// Machine is the state machine of one shard: all groups that hash to it.
// Owner: whoever takes the shard's turn.
type Machine struct {
	config *Config
	logger *slog.Logger
	counts *Counters
	groups map[string]*group
	// mostGroups since the map was made; a map never gives memory back by itself.
	mostGroups int
	users      topicUsers

	usage usage
	// replaying is set until Loaded. No timer is armed before then.
	replaying bool
	// stateChanges are the changes of share state that are under way, by group.
	stateChanges map[string]*stateChange

	transactions transactions
	// offsetRecords that were replayed, see offset.order.
	offsetRecords int64
	// unknownRecords of newer Kafka versions were met while loading.
	unknownRecords int64

	retention coord.Timer // next look for expired offsets
	sweeps    sweeps
	clock     retentionClock

	// validRegex is the last expression that checkRegex accepted; one heartbeat asks several times.
	validRegex string
}

// topicUsers has, by topic name, the groups with a committed or pending offset of the topic, and the
// share groups with state for it. The deletion of a topic visits only those.
type topicUsers = coord.Index[string, *group]

// NewMachine returns an empty machine.
func NewMachine(config *Config) *Machine {
	m := &Machine{config: config, logger: config.Logger, counts: config.Counters, groups: map[string]*group{}, stateChanges: map[string]*stateChange{},
		transactions: transactions{open: map[int64]*openTransaction{}, verifying: map[int64][]*Verification{}}}
	if m.logger == nil {
		m.logger = slog.New(slog.DiscardHandler)
	}
	if m.counts == nil {
		m.counts = &Counters{}
	}
	m.usage.broker = m.counts
	m.usage.memory = config.Memory.Open()
	m.replaying = true
	m.retention.Fire = m.checkRetention
	m.sweeps.timer.Fire = m.sweep
	return m
}

// Loaded gives the groups that were replayed their volatile half: members from
// the newest metadata record, each with a whole session timeout ahead.
func (m *Machine) Loaded(t *coord.Turn) {
	m.replaying = false
	if m.unknownRecords > 0 {
		m.logger.Warn("records of a newer Kafka were skipped in the offsets topic", "records", m.unknownRecords)
	}
	for _, id := range m.sortedIDs() {
		g := m.groups[id]
		g.membership.loaded(m, t)
		g.loadedValue = nil
		g.recount()
		m.dropIfVoid(t, g)
	}
	m.usage.memory.Loaded()
	m.clock.skewMs = t.WallMs - t.NowMs
	t.Schedule(&m.retention, clock.AddMillis(t.NowMs, m.config.RetentionCheckIntervalMs))
}

// Unloaded answers every request that waits for a rebalance or for the share coordinator.
func (m *Machine) Unloaded(err error) {
	// These come first, because the rest may fail after a panic.
	m.usage.memory.Close()
	m.usage.add(-m.usage.groups, -m.usage.members)
	code := ErrorCode(err)
	for _, id := range m.sortedIDs() {
		if g, ok := lookup[*classicGroup](m, id); ok {
			for _, mem := range g.ordered() {
				mem.answerJoin(JoinError(code, mem.id))
				mem.answerSync(SyncError(code))
			}
		}
	}
	m.failStateChanges(code)
	m.groups, m.users = nil, topicUsers{}
}

// ErrorCode is what a client is told when coord could not handle its request.
func ErrorCode(err error) int16 {
	switch {
	case err == nil:
		return 0
	case errors.Is(err, coord.ErrNotCoordinator):
		return kerr.NotCoordinator.Code
	case errors.Is(err, coord.ErrLoading), errors.Is(err, coord.ErrOverloaded):
		// Both mean: come again, to the same broker.
		return kerr.CoordinatorLoadInProgress.Code
	case errors.Is(err, coord.ErrStalled):
		// Kafka answers COORDINATOR_NOT_AVAILABLE. Clients then close the connection, and librdkafka
		// sends no heartbeat between its retries.
		return kerr.CoordinatorLoadInProgress.Code
	case errors.Is(err, coord.ErrProducerFenced):
		return kerr.InvalidProducerEpoch.Code
	case errors.Is(err, coord.ErrLogFailed):
		return kerr.CoordinatorNotAvailable.Code
	default:
		return kerr.UnknownServerError.Code
	}
}

// groupOrNew returns the group, made now when there is none. A group that stays
// void (no members, no offsets, no record) is dropped by whoever made it.
func (m *Machine) groupOrNew(id string) *group {
	g := m.groups[id]
	if g == nil {
		g = &group{id: id, usage: &m.usage}
		g.offsets = offsets{keyBytes: longIDBytes(id), users: &m.users, group: g}
		m.usage.add(1, 0)
		g.membership = m.newClassicGroup(g)
		m.groups[id] = g
		g.recount()
	}
	return g
}

// isVoid reports whether nothing is left of the group. A group of a newer protocol always has records.
func (m *Machine) isVoid(g *group) bool {
	return g.membership.size() == 0 && g.awaitsFirstMember() && m.groups[g.id] == g
}

// dropIfVoid forgets a group of which nothing is left.
func (m *Machine) dropIfVoid(t *coord.Turn, g *group) {
	if m.isVoid(g) {
		g.membership.(*classicGroup).stop(t)
		m.drop(g)
	}
}

// replayedRemoval follows a tombstone or a marker. A load drops a void group at once, because a log
// that is not compacted yet can have far more groups than ever existed together.
func (m *Machine) replayedRemoval(g *group) {
	if g.deleting {
		return // removeGroup counts once, at the end
	}
	g.recount()
	if m.replaying && m.isVoid(g) {
		m.drop(g)
	}
}

func (m *Machine) drop(g *group) {
	delete(m.groups, g.id)
	coord.ShrinkSparse(&m.groups, &m.mostGroups)
	m.usage.add(-1, 0)
	m.usage.memory.Add(-g.countedBytes, -g.transientBytes)
	g.usage = nil
}

// sortedIDs gives an order to walks over all groups, so that equal histories
// make equal logs.
func (m *Machine) sortedIDs() []string { return slices.Sorted(maps.Keys(m.groups)) }
