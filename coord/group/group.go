package group

import (
	"kaas/coord"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// group is what a group id has under every protocol. Replay changes it.
type group struct {
	id      string
	offsets offsets
	// membership is never nil. The first record of a newer protocol installs that protocol's type, and
	// the tombstone of its group record puts an empty classicGroup back.
	membership membership
	// changedIn is the Record.Batch of the group's newest record, other than those of offsets.
	changedIn uint64
	// recorded: the newest classic metadata record is no tombstone. It is kept here because the record
	// stays in the log until it is deleted, whatever records of other protocols follow it.
	recorded bool
	// loadedValue is that record while the shard is loading.
	loadedValue []byte
	// counted is how many members the group has added to usage.
	counted int
	usage   *usage
	// countedBytes is what it has added to the account, and transientBytes the transient part of that.
	countedBytes, transientBytes int64
	// entitledBytes is its largest size outside of the reserve, to which it may always try to return.
	entitledBytes int64
	// mostBytes is its largest size since its maps were made, without pending offsets.
	mostBytes int64
	// deleting is set while all its tombstones are replayed, when copying its maps would be wasted.
	deleting bool
}

// membership is the part of a group that depends on its protocol. A request that only one
// protocol has finds that protocol's type with lookup.
type membership interface {
	summary() summary
	// size is the number of members, with ids that were handed out. It takes constant time.
	size() int
	measured() *footprint
	// shrink copies the maps.
	shrink()
	// loaded rebuilds the volatile state after the log was replayed.
	loaded(m *Machine, t *coord.Turn)
	// occupied reports whether somebody is in the group or on the way, so that it cannot be deleted.
	occupied() bool
	// tombstones delete the protocol's records, other than the classic metadata record.
	tombstones() []coord.Record

	// The requests of the classic protocol may name a group of any type.
	joinGroup(m *Machine, t *coord.Turn, client Client, req *kmsg.JoinGroupRequest, done func(*kmsg.JoinGroupResponse))
	syncGroup(m *Machine, t *coord.Turn, req *kmsg.SyncGroupRequest, done func(*kmsg.SyncGroupResponse))
	heartbeat(m *Machine, t *coord.Turn, req *kmsg.HeartbeatRequest) int16
	leaveGroup(m *Machine, t *coord.Turn, members []kmsg.LeaveGroupRequestMember, r *kmsg.LeaveGroupResponse)

	// These return the error code for a request about offsets, or 0.
	admitCommit(m *Machine, t *coord.Turn, req *kmsg.OffsetCommitRequest) int16
	checkTxnCommit(m *Machine, req *kmsg.TxnOffsetCommitRequest) int16
	checkFetch(memberID *string, epoch int32) int16
	checkOffsetDelete() int16
	// subscribesTo reports whether the topic's offsets are in use.
	subscribesTo(topic string) bool
	// retainedSince is when the retention of an offset began, if it expires at all.
	retainedSince(topic string, commitMs int64) (sinceMs int64, expires bool)
}

// Group types in ListGroups v5 and in metrics, beside typeClassic and typeConsumer.
const (
	typeShare   = "share"
	typeStreams = "streams"
)

// noClassicMembers answers the classic protocol for a type that has no such members.
type noClassicMembers struct{}

func (noClassicMembers) joinGroup(_ *Machine, _ *coord.Turn, _ Client, _ *kmsg.JoinGroupRequest, done func(*kmsg.JoinGroupResponse)) {
	done(JoinError(codeInconsistentProtocol, unknownMemberID))
}

func (noClassicMembers) syncGroup(_ *Machine, _ *coord.Turn, _ *kmsg.SyncGroupRequest, done func(*kmsg.SyncGroupResponse)) {
	done(SyncError(codeUnknownMemberID))
}

func (noClassicMembers) heartbeat(*Machine, *coord.Turn, *kmsg.HeartbeatRequest) int16 {
	return codeUnknownMemberID
}

func (noClassicMembers) leaveGroup(_ *Machine, _ *coord.Turn, members []kmsg.LeaveGroupRequestMember, r *kmsg.LeaveGroupResponse) {
	for i := range members {
		addLeft(r, &members[i], codeUnknownMemberID)
	}
}

// summary is what listings and metrics show of a group.
type summary struct {
	groupType, protocolType, state string
	members                        int
	pendingMembers                 int // ids that were handed out and not used yet
}

// lookup returns the group if it exists and has the type T.
func lookup[T membership](m *Machine, id string) (typed T, ok bool) {
	if g := m.groups[id]; g != nil {
		typed, ok = g.membership.(T)
	}
	return typed, ok
}

// install returns the group of type T for a record that is replayed. It makes the group, or replaces
// its type, if need be.
func install[T membership](m *Machine, id string, newType func(*group) T) T {
	typed, ok := lookup[T](m, id)
	if !ok {
		g := m.groupOrNew(id)
		if s, wasShare := g.membership.(*shareGroup); wasShare {
			m.unlistShareTopics(s)
		}
		typed = newType(g)
		typed.measured().storedBytes = epochsBytes
		g.membership = typed
	}
	return typed
}

// session is a member's deadline. The timer may be armed earlier and then rearms itself, so that a
// heartbeat only writes a number.
type session struct {
	coord.Timer
	deadlineMs, armedMs int64
}

func (s *session) extend(t *coord.Turn, timeoutMs int64) {
	s.deadlineMs = t.NowMs + timeoutMs
	if !s.Active() || s.armedMs > s.deadlineMs {
		s.arm(t)
	}
}

func (s *session) arm(t *coord.Turn) {
	s.armedMs = s.deadlineMs
	t.Schedule(&s.Timer, s.armedMs)
}
