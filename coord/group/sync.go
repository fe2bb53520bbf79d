package group

import (
	"bytes"

	"kaas/coord"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// syncRequiresProtocol: from v5 on SyncGroup names protocol type and protocol
// (KIP-559), so that the broker can catch members of another generation.
const syncRequiresProtocol = 5

// SyncGroup handles a sync; done is called once, now or when the leader's
// assignment is committed.
func (m *Machine) SyncGroup(t *coord.Turn, req *kmsg.SyncGroupRequest, done func(*kmsg.SyncGroupResponse)) {
	switch g := m.groups[req.Group]; {
	case req.Version >= syncRequiresProtocol && (req.ProtocolType == nil || req.Protocol == nil):
		done(SyncError(codeInconsistentProtocol))
	case req.Group == "":
		done(SyncError(codeInvalidGroupID))
	case g == nil:
		done(SyncError(codeUnknownMemberID))
	default:
		g.membership.syncGroup(m, t, req, done)
	}
}

func (g *classicGroup) syncGroup(m *Machine, t *coord.Turn, req *kmsg.SyncGroupRequest, done func(*kmsg.SyncGroupResponse)) {
	code := g.validateIn(req.Generation, req.MemberID, req.InstanceID)
	if code == 0 && !namesProtocol(req, g.protocolType, g.protocol) {
		code = codeInconsistentProtocol
	}
	if code != 0 {
		done(SyncError(code))
		return
	}
	mem := g.members[req.MemberID]
	switch g.state {
	case statePreparingRebalance:
		done(SyncError(codeRebalanceInProgress))
	case stateCompletingRebalance:
		m.synced(t, g, mem)
		if old := mem.sync; old != nil {
			old(SyncError(codeRebalanceInProgress)) // of a connection that was given up
		}
		mem.sync = done
		if g.leader == mem.id {
			m.assign(t, g, req.GroupAssignment)
		}
	case stateStable:
		m.synced(t, g, mem)
		m.touch(t, mem)
		reply(t, done, g.syncResponse(mem), SyncError)
	default:
		done(SyncError(codeUnknownMemberID))
	}
}

// namesProtocol reports whether the request agrees with this protocol, as far as it names one.
func namesProtocol(req *kmsg.SyncGroupRequest, protocolType, name string) bool {
	return (req.ProtocolType == nil || *req.ProtocolType == protocolType) && (req.Protocol == nil || *req.Protocol == name)
}

// synced notes that a member has asked for its assignment.
func (m *Machine) synced(t *coord.Turn, g *classicGroup, mem *member) {
	if !mem.awaitsSync {
		return
	}
	mem.awaitsSync = false
	for _, other := range g.members {
		if other.awaitsSync {
			return
		}
	}
	t.Cancel(&g.syncExpiry)
}

// assign takes the leader's plan: recorded first, then told to everyone who
// waits, after the commit.
func (m *Machine) assign(t *coord.Turn, g *classicGroup, plan []kmsg.SyncGroupRequestGroupAssignment) {
	assignments := make(map[string][]byte, len(g.members))
	for id := range g.members {
		assignments[id] = []byte{}
	}
	var unknown []string
	for i := range plan {
		if _, ok := assignments[plan[i].MemberID]; !ok {
			unknown = append(unknown, plan[i].MemberID)
			continue
		}
		assignments[plan[i].MemberID] = bytes.Clone(plan[i].MemberAssignment)
	}
	if len(unknown) > 0 {
		m.logger.Warn("assignment for an unknown member is ignored", "group", g.id, "generation", g.generation, "member", unknown[0], "count", len(unknown))
	}
	var growthBytes int64
	for id, mem := range g.members {
		growthBytes += coord.TextBytes(len(assignments[id])) - coord.TextBytes(len(mem.assignment))
	}
	if err := m.admitBytes(g.id, coord.Progress, growthBytes); err != nil {
		// Clients do not expect COORDINATOR_LOAD_IN_PROGRESS here.
		g.answerSyncs(SyncError(kerr.CoordinatorNotAvailable.Code))
		m.prepareRebalance(t, g, err.message)
		return
	}
	g.transition(t, stateStable)
	if err := t.Emit(g.metadataRecord(assignments)); err != nil {
		m.logger.Error("the assignment cannot be recorded; raise max.message.bytes of the offsets topic or use fewer members", "group", g.id, "error", err)
		g.answerSyncs(SyncError(codeUnknownServerError))
		m.prepareRebalance(t, g, "the assignment could not be recorded")
		return
	}
	for _, mem := range g.ordered() {
		mem.assignment = assignments[mem.id]
		if mem.assignment == nil {
			mem.assignment = []byte{}
		}
		g.weigh(mem)
		if done := mem.sync; done != nil {
			mem.sync = nil
			m.touch(t, mem)
			reply(t, done, g.syncResponse(mem), SyncError)
		}
	}
}

func (g *classicGroup) syncResponse(mem *member) *kmsg.SyncGroupResponse {
	r := kmsg.NewPtrSyncGroupResponse()
	r.ProtocolType, r.Protocol = kmsg.StringPtr(g.protocolType), kmsg.StringPtr(g.protocol)
	r.MemberAssignment = mem.assignment
	return r
}

// reply sends a response after the commit of what it was made from, or the error
// that came instead.
func reply[R any](t *coord.Turn, done func(*R), response *R, failed func(code int16) *R) {
	replyAbout(t, nil, done, response, failed)
}

// replyAbout is reply for a response that shows only the members, epochs and assignment of g.
// It waits neither for offsets nor for other groups. If g is nil it waits for the whole shard,
// because the removal of a group may not be committed yet.
func replyAbout[R any](t *coord.Turn, g *group, done func(*R), response *R, failed func(code int16) *R) {
	switch send := sender(t, done, response, failed); {
	case send == nil:
	case g == nil:
		t.Reply(send)
	default:
		t.ReplyAfter(g.changedIn, send)
	}
}

// replyToCommit is reply with offsets.commit.timeout.ms.
func replyToCommit[R any](m *Machine, t *coord.Turn, done func(*R), response *R, failed func(code int16) *R) {
	switch send := sender(t, done, response, failed); {
	case send == nil:
	case m.config.OffsetCommitTimeoutMs == 0:
		t.Reply(send)
	default:
		t.ReplyWithin(int64(m.config.OffsetCommitTimeoutMs), send)
	}
}

// sender returns what sends a held response. Without memory for it, it answers and returns nil.
func sender[R any](t *coord.Turn, done func(*R), response *R, failed func(code int16) *R) func(error) {
	if !t.Admit(response) {
		done(failed(ErrorCode(coord.ErrOverloaded)))
		return nil
	}
	return func(err error) {
		if err != nil {
			response = failed(ErrorCode(err))
		}
		done(response)
	}
}
