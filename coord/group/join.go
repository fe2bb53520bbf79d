package group

import (
	"bytes"

	"kaas/coord"
	"kaas/coord/group/grouplog"
	"kaas/internal/limits"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Versions of JoinGroup from which on it behaves differently.
const (
	joinRequiresMemberID     = 4 // KIP-394: a first join is answered with an id and error 79
	joinCanSkipAssignment    = 9 // KIP-814: a returning static leader is sent the members and told not to assign
	joinCarriesAReason       = 8 // KIP-800
	unknownMemberID          = ""
	reasonLengthInLogs       = 255
	defaultReasonOfOldClient = "not provided"
)

// JoinGroup handles a join; done is called once, now or when the rebalance ends.
func (m *Machine) JoinGroup(t *coord.Turn, client Client, req *kmsg.JoinGroupRequest, done func(*kmsg.JoinGroupResponse)) {
	switch {
	case req.Group == "":
		done(JoinError(codeInvalidGroupID, req.MemberID))
		return
	case req.SessionTimeoutMillis < m.config.MinSessionTimeoutMs || req.SessionTimeoutMillis > m.config.MaxSessionTimeoutMs:
		done(JoinError(codeInvalidSessionTimeout, req.MemberID))
		return
	case len(req.Protocols) > limits.GroupMemberProtocols:
		done(JoinError(codeInconsistentProtocol, req.MemberID))
		return
	case req.MemberID == unknownMemberID && !m.memberIDFits(client, req):
		done(JoinError(codeUnknownServerError, unknownMemberID)) // as Kafka
		return
	}
	g := m.groups[req.Group]
	if g == nil {
		if req.MemberID != unknownMemberID {
			done(JoinError(codeUnknownMemberID, req.MemberID))
			return
		}
		if err := m.admitMember(req.Group, joinBytes(client.ID, client, req)); err != nil {
			done(JoinError(err.code, unknownMemberID))
			return
		}
		g = m.groupOrNew(req.Group)
		defer m.dropIfVoid(t, g)
	}
	g.membership.joinGroup(m, t, client, req, done)
}

// joinAsClassic turns an empty group of another type into a classic group, which keeps the offsets, and joins it.
func (m *Machine) joinAsClassic(t *coord.Turn, g *group, client Client, req *kmsg.JoinGroupRequest, done func(*kmsg.JoinGroupResponse)) {
	if req.MemberID != unknownMemberID {
		done(JoinError(codeUnknownMemberID, req.MemberID))
		return
	}
	m.emitTombstones(t, g, g.membership.tombstones())
	if classic, ok := g.membership.(*classicGroup); ok {
		classic.joinGroup(m, t, client, req, done)
	} else {
		done(JoinError(codeUnknownServerError, req.MemberID)) // emitTombstones has logged why
	}
}

func (g *classicGroup) joinGroup(m *Machine, t *coord.Turn, client Client, req *kmsg.JoinGroupRequest, done func(*kmsg.JoinGroupResponse)) {
	j := &joining{m: m, g: g, client: client, req: req, done: done}
	switch {
	case !g.accepts(req, m.config.MaxSize):
		m.forget(t, g, req.MemberID)
		done(JoinError(codeGroupMaxSizeReached, unknownMemberID))
	case !g.supports(req.ProtocolType, req.Protocols):
		done(JoinError(codeInconsistentProtocol, req.MemberID))
	case req.MemberID == unknownMemberID:
		j.unknown(t)
	default:
		j.known(t)
	}
}

// memberIDFits reports whether a member id made from the client id or the instance id is a valid
// string in answers and records.
func (m *Machine) memberIDFits(client Client, req *kmsg.JoinGroupRequest) bool {
	prefix := len(client.ID)
	if req.InstanceID != nil {
		prefix = max(prefix, len(*req.InstanceID))
	}
	if prefix <= limits.GroupMemberIDPrefixBytes {
		return true
	}
	m.logger.Warn("a member cannot join: its client id or group.instance.id is too long for a member id",
		"group", req.Group, "bytes", prefix, "limit", limits.GroupMemberIDPrefixBytes)
	return false
}

// joining is one JoinGroup on its way.
type joining struct {
	m      *Machine
	g      *classicGroup
	client Client
	req    *kmsg.JoinGroupRequest
	done   func(*kmsg.JoinGroupResponse)
}

// accepts keeps the group within group.max.size; members and instances that are in already may always rejoin.
func (g *classicGroup) accepts(req *kmsg.JoinGroupRequest, maxSize int32) bool {
	mem := g.members[req.MemberID]
	if req.InstanceID != nil && g.static[*req.InstanceID] != "" {
		return true
	}
	switch g.state {
	case stateEmpty:
		return true
	case statePreparingRebalance:
		return mem != nil && mem.join != nil || int64(g.waiting) < int64(maxSize)
	default:
		return mem != nil || int64(len(g.members)) < int64(maxSize)
	}
}

// forget drops a member that a full group could not take back.
func (m *Machine) forget(t *coord.Turn, g *classicGroup, memberID string) {
	if mem := g.members[memberID]; mem != nil {
		m.removeMember(t, g, mem)
		m.membersLeft(t, g, "a member did not fit into group.max.size")
	}
	if p := g.pending[memberID]; p != nil {
		m.removePending(t, g, p)
	}
}

// unknown handles a client that has no member id.
func (j *joining) unknown(t *coord.Turn) {
	prefix := j.client.ID
	if j.req.InstanceID != nil {
		prefix = *j.req.InstanceID
	}
	id := prefix + "-" + j.m.config.NewMemberSuffix()
	if j.req.InstanceID != nil && j.g.static[*j.req.InstanceID] != "" {
		j.replaceStatic(t, j.g.members[j.g.static[*j.req.InstanceID]], id)
		return
	}
	switch err := j.m.admitMember(j.g.id, joinBytes(id, j.client, j.req)); {
	case err != nil:
		j.done(JoinError(err.code, unknownMemberID))
	case j.req.InstanceID == nil && j.req.Version >= joinRequiresMemberID:
		j.handOut(t, id)
	default:
		j.add(t, id)
	}
}

// refusedGrowth answers the join if there is no memory for what it adds to a member of hasBytes.
func (j *joining) refusedGrowth(demand coord.Demand, id string, hasBytes int64) bool {
	err := j.m.admitBytes(j.g.id, demand, joinBytes(id, j.client, j.req)-hasBytes)
	if err != nil {
		j.done(JoinError(err.code, j.req.MemberID))
	}
	return err != nil
}

// handOut gives the client an id to join with, and remembers it for a session.
func (j *joining) handOut(t *coord.Turn, id string) {
	g, m := j.g, j.m
	if len(g.pending) >= limits.GroupPendingMembers {
		j.done(JoinError(codeGroupMaxSizeReached, unknownMemberID))
		return
	}
	p := &pendingMember{id: id}
	p.session.Fire = func(t *coord.Turn) { m.removePending(t, g, p) }
	g.makeMaps()
	g.pending[id] = p
	g.membersBytes += p.bytes()
	g.recount()
	t.Schedule(&p.session, t.NowMs+int64(j.req.SessionTimeoutMillis))
	j.done(JoinError(codeMemberIDRequired, id))
}

// removePending gives an id up; the group may only have been waiting for it.
func (m *Machine) removePending(t *coord.Turn, g *classicGroup, p *pendingMember) {
	g.releasePending(t, p)
	m.maybeCompleteJoin(t, g)
	m.dropIfVoid(t, g.group)
}

// known handles a client that says which member it is.
func (j *joining) known(t *coord.Turn) {
	g := j.g
	if p := g.pending[j.req.MemberID]; p != nil && j.req.InstanceID == nil {
		if j.refusedGrowth(coord.NewMember, p.id, p.bytes()) {
			j.m.removePending(t, g, p) // a rebalance must not wait for it
			return
		}
		g.releasePending(t, p)
		j.add(t, p.id)
		return
	}
	if code := g.validate(j.req.MemberID, j.req.InstanceID); code != 0 {
		j.done(JoinError(code, j.req.MemberID))
		return
	}
	mem := g.members[j.req.MemberID]
	same := mem.matches(j.req.Protocols)
	switch {
	case g.state == statePreparingRebalance:
		j.update(t, mem, "")
	case g.state == stateCompletingRebalance && same:
		// The answer to its first join was lost: it gets the same again.
		j.answerCurrent(t, mem)
	case g.state == stateStable && same && g.leader != mem.id:
		// A follower that has restarted its join; nothing has changed for the others.
		j.answerCurrent(t, mem)
	case g.state == stateStable && g.leader == mem.id && same:
		// The leader rejoins to have the group rebalanced (it saw new partitions).
		j.update(t, mem, "the leader rejoined")
	default:
		j.update(t, mem, "a member's protocols changed")
	}
}

func (j *joining) answerCurrent(t *coord.Turn, mem *member) {
	j.m.touch(t, mem)
	j.done(j.g.joinResponse(mem, j.g.state == stateCompletingRebalance && j.g.leader == mem.id))
}

// add makes a new member and starts or continues a rebalance.
func (j *joining) add(t *coord.Turn, id string) {
	g := j.g
	if len(g.members) == 0 {
		g.setProtocolType(j.req.ProtocolType)
	}
	mem := j.m.newMember(g, id, j.req.InstanceID, j.client)
	mem.isNew = true
	j.adopt(mem)
	mem.join = j.done
	g.add(mem)
	if g.state == statePreparingRebalance {
		g.newMember = true
	}
	j.m.touch(t, mem)
	j.m.rebalanceOrContinue(t, g, "member "+id+" joined: "+j.reason())
}

// update takes over what a member says in a new join and parks it.
func (j *joining) update(t *coord.Turn, mem *member, why string) {
	if j.refusedGrowth(coord.Progress, mem.id, mem.joinedBytes()) {
		return
	}
	j.adoptCounted(mem)
	j.g.park(mem, j.done)
	j.m.rebalanceOrContinue(t, j.g, why+" ("+mem.id+"): "+j.reason())
}

// adopt copies the timeouts and protocols of the request into the member. The
// request's bytes go back to a pool, so they are cloned.
func (j *joining) adopt(mem *member) {
	mem.client = j.client
	mem.sessionTimeoutMs, mem.rebalanceTimeoutMs = j.req.SessionTimeoutMillis, j.req.RebalanceTimeoutMillis
	if mem.rebalanceTimeoutMs < 0 { // v0 has none
		mem.rebalanceTimeoutMs = j.req.SessionTimeoutMillis
	}
	mem.protocols = make([]grouplog.Protocol, 0, len(j.req.Protocols))
	for i := range j.req.Protocols {
		p := &j.req.Protocols[i]
		mem.protocols = append(mem.protocols, grouplog.Protocol{Name: p.Name, Metadata: bytes.Clone(p.Metadata)})
	}
}

func (j *joining) reason() string {
	if j.req.Version < joinCarriesAReason {
		return defaultReasonOfOldClient
	}
	return givenReason(j.req.Reason)
}

// givenReason is what a client says why it joins or leaves (KIP-800), as it is logged.
func givenReason(reason *string) string {
	switch {
	case reason == nil || *reason == "":
		return defaultReasonOfOldClient
	case len(*reason) > reasonLengthInLogs:
		return (*reason)[:reasonLengthInLogs]
	}
	return *reason
}

// newMember makes a member that is not in the group yet.
func (m *Machine) newMember(g *classicGroup, id string, instanceID *string, client Client) *member {
	mem := &member{id: id, client: client, assignment: []byte{}}
	if instanceID != nil {
		mem.instanceID, mem.isStatic = *instanceID, true
	}
	mem.session.Fire = func(t *coord.Turn) { m.sessionTimer(t, g, mem) }
	return mem
}

// joinResponse tells a member of the current generation; the leader also of the
// members whom it has to assign for.
func (g *classicGroup) joinResponse(mem *member, withMembers bool) *kmsg.JoinGroupResponse {
	r := kmsg.NewPtrJoinGroupResponse()
	r.Generation, r.LeaderID, r.MemberID = g.generation, g.leader, mem.id
	r.ProtocolType, r.Protocol = kmsg.StringPtr(g.protocolType), kmsg.StringPtr(g.protocol)
	if withMembers {
		r.Members = g.memberList()
	}
	return r
}

func (g *classicGroup) memberList() []kmsg.JoinGroupResponseMember {
	list := make([]kmsg.JoinGroupResponseMember, 0, len(g.members))
	for _, mem := range g.ordered() {
		list = append(list, kmsg.JoinGroupResponseMember{
			MemberID: mem.id, InstanceID: mem.instance(), ProtocolMetadata: mem.metadata(g.protocol),
		})
	}
	return list
}
