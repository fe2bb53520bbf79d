package group

import (
	"maps"
	"slices"
	"strings"

	"kaas/coord"
	"kaas/coord/group/grouplog"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// streamsNotReady is the state of a group whose topics are missing or do not fit its topology. The
// other states have the names of a consumer group's.
const streamsNotReady = "NotReady"

// newStreamsEpoch is the group epoch and the assignment epoch before their first records.
const newStreamsEpoch = 1

// streamsGroup is a group of the streams protocol (KIP-1071).
type streamsGroup struct {
	*group
	footprint
	noClassicMembers

	// Only Replay changes these fields.
	epochs
	validatedTopology int32
	assignmentConfigs []grouplog.Pair
	topology          *streamsTopology // nil until its record is replayed
	members           map[string]*streamsMember
	static            map[string]string // member id by group.instance.id
	targets           map[string]grouplog.Tasks
	// holders has every task that a member has assigned or has not yet released.
	holders map[grouplog.TaskID][]taskHolder

	// initialDelay runs from the first join of an empty group and holds the assignment back.
	initialDelay coord.Timer
	// shutdownBy is the first member that asked the application to stop, until the group is empty.
	shutdownBy string
	endpoints  streamsEndpoints
}

type taskHolder struct {
	member   *streamsMember
	role     grouplog.Role
	revoking bool
}

type streamsMember struct {
	id       string
	metadata grouplog.StreamsMember
	grouplog.StreamsCurrent

	// The offsets that the member reported last. The slices are immutable.
	offsets, endOffsets []kmsg.TaskOffset
	session             session
	// revocation runs while the member must give up tasks.
	revocation coord.Timer
}

func newStreamsGroup(of *group) *streamsGroup {
	return &streamsGroup{
		group: of, epochs: epochs{epoch: newStreamsEpoch, assignmentEpoch: newStreamsEpoch}, validatedTopology: grouplog.NoTopology,
		members: map[string]*streamsMember{}, static: map[string]string{}, targets: map[string]grouplog.Tasks{},
		holders: map[grouplog.TaskID][]taskHolder{},
	}
}

func newStreamsMember(id string) *streamsMember {
	return &streamsMember{
		id: id, metadata: grouplog.StreamsMember{RebalanceTimeoutMs: -1, TopologyEpoch: grouplog.NoTopology},
		StreamsCurrent: grouplog.StreamsCurrent{State: grouplog.StreamsStable},
	}
}

func (s *streamsGroup) summary() summary {
	return summary{groupType: typeStreams, protocolType: typeStreams, state: s.state(), members: len(s.members)}
}

func (s *streamsGroup) size() int { return len(s.members) }

func (s *streamsGroup) occupied() bool { return len(s.members) > 0 }

// installed is false after the group was deleted or has become a classic group.
func (s *streamsGroup) installed() bool { return s.membership == s }

// state visits every member, so a heartbeat must not ask for it.
func (s *streamsGroup) state() string {
	switch {
	case len(s.members) == 0:
		return consumerEmpty
	case s.topology == nil || s.topology.Epoch != s.validatedTopology:
		return streamsNotReady
	case s.epoch > s.assignmentEpoch:
		return consumerAssigning
	}
	for _, mem := range s.members {
		if !s.reconciled(mem) {
			return consumerReconciling
		}
	}
	return consumerStable
}

func (s *streamsGroup) reconciled(mem *streamsMember) bool {
	return mem.State == grouplog.StreamsStable && mem.Epoch == s.assignmentEpoch
}

// ordered lists the members by id.
func (s *streamsGroup) ordered() []*streamsMember {
	return slices.SortedFunc(maps.Values(s.members), byStreamsMemberID)
}

func byStreamsMemberID(a, b *streamsMember) int { return strings.Compare(a.id, b.id) }

// joinGroup turns an empty group into a classic group, which keeps the offsets.
func (s *streamsGroup) joinGroup(m *Machine, t *coord.Turn, client Client, req *kmsg.JoinGroupRequest, done func(*kmsg.JoinGroupResponse)) {
	if s.occupied() {
		s.noClassicMembers.joinGroup(m, t, client, req, done)
		return
	}
	m.joinAsClassic(t, s.group, client, req, done)
}

// loaded gives each member a whole session, and a whole rebalance timeout if it must give up tasks.
func (s *streamsGroup) loaded(m *Machine, t *coord.Turn) {
	// An older release has skipped the group's records and has run a classic group under its id since.
	if s.recorded {
		if m.emitTombstones(t, s.group, s.tombstones()); !s.installed() {
			s.membership.loaded(m, t)
			return
		}
	}
	timeoutMs := int64(m.config.streamsOf(s.id).SessionTimeoutMs)
	for _, mem := range s.ordered() {
		mem.session.extend(t, timeoutMs)
		mem.watchRevocation(t)
		if mem.metadata.Endpoint != nil {
			s.endpoints.restart(t)
		}
	}
}

// watchRevocation must follow every change of the member's current assignment.
func (mem *streamsMember) watchRevocation(t *coord.Turn) {
	if len(mem.Revoking) > 0 {
		t.Schedule(&mem.revocation, t.NowMs+int64(max(mem.metadata.RebalanceTimeoutMs, 0)))
	} else {
		t.Cancel(&mem.revocation)
	}
}

func (mem *streamsMember) stopTimers(t *coord.Turn) {
	t.Cancel(&mem.session.Timer)
	t.Cancel(&mem.revocation)
}

// dropLate removes a member that has missed a deadline.
func (s *streamsGroup) dropLate(m *Machine, t *coord.Turn, mem *streamsMember, reason string) {
	if !s.installed() || s.members[mem.id] != mem {
		return
	}
	m.counts.MembersDropped.Add(1)
	m.logger.Info("member is removed from its streams group", "group", s.id, "member", mem.id, "reason", reason)
	if s.remove(m, t, mem) != nil { // emit has logged it
		mem.session.extend(t, int64(m.config.streamsOf(s.id).SessionTimeoutMs))
	}
}

// remove takes a member out and raises the group epoch.
func (s *streamsGroup) remove(m *Machine, t *coord.Turn, mem *streamsMember) *refusal {
	next := grouplog.StreamsGroup{Epoch: s.epoch + 1, MetadataHash: s.metadataHash, ValidatedTopology: s.validatedTopology, Configs: s.assignmentConfigs}
	records := append(s.memberTombstones(mem.id), s.record(grouplog.KindStreamsGroup, "", next.Encode()))
	if len(s.members) == 1 {
		// Nobody is left to assign to. Without a time, the next member does not wait for the interval.
		records = append(records, s.targetRecord(next.Epoch, 0))
	}
	if err := m.emit(t, s.id, records...); err != nil {
		return err
	}
	mem.stopTimers(t)
	if !s.occupied() && s.topology != nil {
		s.topology.image = nil // an idle group must not keep an old image in memory
	}
	return nil
}
