package group

import (
	"slices"
	"strings"

	"kaas/coord"
	"kaas/coord/group/grouplog"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerOwnMemberID: from v1 on members make their ids themselves (KIP-1082).
const consumerOwnMemberID = 1

// ConsumerHeartbeat handles a heartbeat of the consumer protocol: join, leave and
// everything between. allowed filters the topics that a regular expression may
// match; it is called before ConsumerHeartbeat returns.
func (m *Machine) ConsumerHeartbeat(t *coord.Turn, client Client, req *kmsg.ConsumerGroupHeartbeatRequest, allowed TopicFilter, done func(*kmsg.ConsumerGroupHeartbeatResponse)) {
	err := m.checkConsumerHeartbeat(req)
	var response *kmsg.ConsumerGroupHeartbeatResponse
	switch {
	case err != nil:
	case req.MemberEpoch < epochJoin:
		response, err = m.consumerLeave(t, req)
	default:
		response, err = m.consumerBeat(t, client, req, allowed)
	}
	if g := m.groups[req.Group]; g != nil {
		m.dropIfVoid(t, g)
	}
	if err != nil {
		done(ConsumerHeartbeatError(err.code, err.message))
		return
	}
	replyAbout(t, m.groups[req.Group], done, response, func(code int16) *kmsg.ConsumerGroupHeartbeatResponse { return ConsumerHeartbeatError(code, "") })
}

// checkConsumerHeartbeat looks at the request alone.
func (m *Machine) checkConsumerHeartbeat(req *kmsg.ConsumerGroupHeartbeatRequest) *refusal {
	blank := func(s *string) bool { return s != nil && strings.TrimSpace(*s) == "" }
	joins := req.MemberEpoch == epochJoin
	switch {
	case (req.Version >= consumerOwnMemberID || !joins && req.MemberEpoch != epochStaticLeave) && blank(&req.MemberID):
		return refuse(codeInvalidRequest, "a member id is missing")
	case blank(&req.Group):
		return refuse(codeInvalidRequest, "a group id is missing")
	case blank(req.InstanceID):
		return refuse(codeInvalidRequest, "the instance id is empty")
	case blank(req.RackID):
		return refuse(codeInvalidRequest, "the rack id is empty")
	case joins && req.RebalanceTimeoutMillis == -1:
		return refuse(codeInvalidRequest, "a member that joins must name its rebalance timeout")
	case joins && (req.Topics == nil || len(req.Topics) > 0):
		return refuse(codeInvalidRequest, "a member that joins owns no partitions and must say so")
	case joins && req.SubscribedTopicNames == nil && req.SubscribedTopicRegex == nil:
		return refuse(codeInvalidRequest, "a member that joins must subscribe by names or by a regular expression")
	case req.MemberEpoch == epochStaticLeave && req.InstanceID == nil:
		return refuse(codeInvalidRequest, "only a static member can leave temporarily")
	case req.MemberEpoch < epochStaticLeave:
		return refuse(codeInvalidRequest, "the member epoch is below -2")
	case req.ServerAssignor != nil && !slices.Contains(m.config.ConsumerAssignors, *req.ServerAssignor):
		return refuse(codeUnsupportedAssignor, "the broker has no assignor "+*req.ServerAssignor+"; it has "+strings.Join(m.config.ConsumerAssignors, ", "))
	}
	return nil
}

// checkRegex compiles an expression that is new to the group.
func (m *Machine) checkRegex(known map[string]*regexTopics, req *kmsg.ConsumerGroupHeartbeatRequest) *refusal {
	if req.SubscribedTopicRegex == nil || *req.SubscribedTopicRegex == "" || known[*req.SubscribedTopicRegex] != nil {
		return nil
	}
	if *req.SubscribedTopicRegex == m.validRegex {
		return nil
	}
	if _, err := compileTopicRegex(*req.SubscribedTopicRegex); err != nil {
		return refuse(codeInvalidRegularExpression, "the regular expression is refused (the syntax is RE2's): "+err.Error())
	}
	m.validRegex = *req.SubscribedTopicRegex
	return nil
}

// consumerBeat is a heartbeat of a member that joins or is in.
func (m *Machine) consumerBeat(t *coord.Turn, client Client, req *kmsg.ConsumerGroupHeartbeatRequest, allowed TopicFilter) (*kmsg.ConsumerGroupHeartbeatResponse, *refusal) {
	owned := ownedTopics(req.Topics)
	c, err := m.groupForConsumer(t, req)
	if err != nil {
		return nil, err
	}
	memberID := req.MemberID
	if memberID == "" {
		memberID = m.config.NewMemberSuffix()
	}
	mem, err := m.beatingMember(t, c, memberID, req, owned)
	if err != nil {
		return nil, err
	}
	if err := m.checkRegex(c.regexes, req); err != nil {
		return nil, err
	}
	said := mem.saidNext(client, req)
	var assignedBefore ownedPartitions
	if mem != nil {
		assignedBefore = mem.assigned
	}
	changed, err := m.recordSaid(t, c, mem, memberID, said)
	if err != nil {
		return nil, err
	}
	c = c.membership.(*consumerGroup) // no longer the stand-in
	mem = c.members[memberID]
	m.touchConsumer(t, c, mem)
	if err := m.advance(t, c, mem, changed, owned, allowed); err != nil {
		return nil, err
	}
	r := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	r.MemberID, r.MemberEpoch, r.HeartbeatIntervalMillis = &mem.id, mem.epoch, m.config.heartbeatIntervalMs(c.id)
	whole := req.RebalanceTimeoutMillis != -1 && (req.SubscribedTopicNames != nil || req.SubscribedTopicRegex != nil) && req.Topics != nil
	if req.MemberEpoch == epochJoin || whole || !samePartitions(assignedBefore, mem.assigned) {
		r.Assignment = heartbeatAssignment(mem.assigned)
	}
	return r, nil
}

func heartbeatAssignment(o ownedPartitions) *kmsg.ConsumerGroupHeartbeatResponseAssignment {
	a := &kmsg.ConsumerGroupHeartbeatResponseAssignment{Topics: []kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{}}
	plain := o.plain()
	for _, topic := range plain.Sorted() {
		a.Topics = append(a.Topics, kmsg.ConsumerGroupHeartbeatResponseAssignmentTopic{TopicID: topic, Partitions: plain[topic]})
	}
	return a
}

// groupForConsumer finds the group for a member that speaks the consumer protocol. Who joins
// converts a classic group, or gets an empty stand-in until its record makes the group.
func (m *Machine) groupForConsumer(t *coord.Turn, req *kmsg.ConsumerGroupHeartbeatRequest) (*consumerGroup, *refusal) {
	id, joins := req.Group, req.MemberEpoch == epochJoin
	g := m.groups[id]
	if g == nil && !joins {
		return nil, refuse(m.unknownGroupCode(id), "group "+id+" does not exist")
	}
	if g == nil {
		if err := m.admitConsumer(req); err != nil {
			return nil, err
		}
		return newConsumerGroup(m.groupOrNew(id)), m.checkRegex(nil, req)
	}
	switch typed := g.membership.(type) {
	case *consumerGroup:
		if full(typed.members, typed.static, m.config.ConsumerMaxSize, req.MemberID, req.InstanceID) {
			return nil, consumerGroupFull
		}
		if joins && isNew(typed.members, typed.static, req.MemberID, req.InstanceID) {
			return typed, m.admitConsumer(req)
		}
		return typed, nil
	case *classicGroup:
		if joins {
			return m.leaveClassic(t, typed, req)
		}
	}
	return nil, refuse(m.unknownGroupCode(id), "group "+id+" is not a consumer group")
}

func (m *Machine) admitConsumer(req *kmsg.ConsumerGroupHeartbeatRequest) *refusal {
	bytes := m.subscriptionBytes(req.Group, req.SubscribedTopicNames, ownedTopicBytes, ownedPartitionBytes)
	return m.admitMember(req.Group, bytes+textBytes(req.MemberID, orEmpty(req.SubscribedTopicRegex)))
}

var consumerGroupFull = refuse(codeGroupMaxSizeReached, "the group has as many members as group.consumer.max.size allows")

// full: the group takes no further member of the consumer protocol. Who is in already,
// and who comes to take the place of a static member, does not make it larger.
func full[M any](members map[string]*M, static map[string]string, maxSize int32, memberID string, instanceID *string) bool {
	return int64(len(members)) >= int64(maxSize) && isNew(members, static, memberID, instanceID)
}

func isNew[M any](members map[string]*M, static map[string]string, memberID string, instanceID *string) bool {
	return members[memberID] == nil && (instanceID == nil || static[*instanceID] == "")
}

// beatingMember finds who beats and checks its epoch; nil: it is new.
func (m *Machine) beatingMember(t *coord.Turn, c *consumerGroup, memberID string, req *kmsg.ConsumerGroupHeartbeatRequest, owned []ownedTopic) (*consumerMember, *refusal) {
	joins := req.MemberEpoch == epochJoin
	mem := c.members[memberID]
	if req.InstanceID != nil {
		holder := c.members[c.static[*req.InstanceID]]
		switch {
		case holder == nil && !joins:
			return nil, refuse(codeUnknownMemberID, "instance "+*req.InstanceID+" is not in the group")
		case holder == nil:
			// A member that is in already, and says its instance id only now.
		case holder.id == memberID && !joins:
			mem = holder
		case !joins:
			return nil, refuse(codeFencedInstanceID, "instance "+*req.InstanceID+" belongs to member "+holder.id)
		case holder.epoch != epochStaticLeave && !holder.isClassic():
			return nil, refuse(codeUnreleasedInstanceID, "instance "+*req.InstanceID+" is still in use by member "+holder.id)
		default:
			if err := m.checkRegex(c.regexes, req); err != nil {
				return nil, err
			}
			if err := m.replaceConsumer(t, c, holder, memberID); err != nil {
				return nil, err
			}
			return c.members[memberID], nil
		}
	}
	if mem == nil {
		if !joins {
			return nil, refuse(codeUnknownMemberID, "member "+memberID+" is not in the group")
		}
		return nil, nil
	}
	return mem, checkMemberEpoch(mem, req.MemberEpoch, owned)
}

// checkMemberEpoch: a member is in its epoch, or in the one before when the answer
// that told it of the new one got lost and it has nothing that it should not have.
func checkMemberEpoch(mem *consumerMember, epoch int32, owned []ownedTopic) *refusal {
	if epoch == mem.epoch || epoch == epochJoin {
		return nil // who joins says that it owns nothing
	}
	if epoch < mem.epoch && epoch == mem.previousEpoch && owned != nil {
		within := true
		for i := range owned {
			for _, p := range owned[i].partitions {
				if _, ok := mem.assigned[owned[i].id][p]; !ok {
					within = false
				}
			}
		}
		if within {
			return nil
		}
	}
	return refuse(codeFencedMemberEpoch, "the member epoch is not the one that the coordinator knows; the member must give up its partitions and join again")
}

// replaceConsumer gives an instance id, with what its owner had, to a new member id.
// It starts at epoch 0, so the plan's epoch is new to it.
func (m *Machine) replaceConsumer(t *coord.Turn, c *consumerGroup, old *consumerMember, id string) *refusal {
	m.logger.Info("static consumer replaced", "group", c.id, "instance", old.instanceID(), "old", old.id, "new", id)
	said, at, target := old.said, old.current(), c.targets[old.id]
	at.epoch, at.previousEpoch = 0, 0
	m.cancelConsumer(t, old)
	var records []coord.Record
	if old.id != id {
		records = memberTombstones(c.id, old.id)
	}
	return m.emit(t, c.id, append(records,
		consumerMemberRecord(c.id, id, &said), consumerTargetRecord(c.id, id, target), consumerCurrentRecord(c.id, id, &at))...)
}

// saidNext is what the coordinator knows of the member after this heartbeat: what is
// null in it has not changed. mem is nil for a new one.
func (mem *consumerMember) saidNext(client Client, req *kmsg.ConsumerGroupHeartbeatRequest) *grouplog.ConsumerMember {
	said := grouplog.ConsumerMember{RebalanceTimeoutMs: -1, Regex: new(string)}
	if mem != nil {
		said = mem.said
	}
	said.ClientID, said.ClientHost, said.Classic = client.ID, client.Host, nil
	if req.InstanceID != nil {
		said.InstanceID = clone(req.InstanceID)
	}
	if req.RackID != nil {
		said.RackID = clone(req.RackID)
	}
	if req.RebalanceTimeoutMillis != -1 {
		said.RebalanceTimeoutMs = req.RebalanceTimeoutMillis
	}
	if req.ServerAssignor != nil {
		said.Assignor = clone(req.ServerAssignor)
	}
	if req.SubscribedTopicNames != nil {
		said.Topics = grouplog.SortedSet(req.SubscribedTopicNames)
	}
	if req.SubscribedTopicRegex != nil {
		said.Regex = clone(req.SubscribedTopicRegex)
	}
	return &said
}

func clone(s *string) *string { return kmsg.StringPtr(strings.Clone(*s)) }

// recordSaid records what is new about the member, or the member; changed says
// whether it subscribes to something else now, or its vote gives the group another
// assignor, which asks for a new plan.
func (m *Machine) recordSaid(t *coord.Turn, c *consumerGroup, mem *consumerMember, id string, said *grouplog.ConsumerMember) (changed bool, err *refusal) {
	if mem != nil && mem.said.Equal(said) {
		return false, nil
	}
	before := grouplog.ConsumerMember{Regex: new(string)} // a new one that subscribes to nothing changes nothing
	demand, growthBytes := coord.NewMember, consumerBytes(id, said)
	if mem != nil {
		before = mem.said
		demand = coord.Progress
		growthBytes -= consumerBytes(id, &before)
	}
	if err := m.admitBytes(c.id, demand, growthBytes+c.names.growthBytes(said.Topics)); err != nil {
		if mem != nil {
			m.touchConsumer(t, c, mem) // one that has just replaced a static member has no session yet
		}
		return false, err
	}
	changed = !slices.Equal(before.Topics, said.Topics) || orEmpty(before.Regex) != orEmpty(said.Regex)
	if mem == nil {
		m.logger.Info("member joins a consumer group", "group", c.id, "member", id, "classic", said.Classic != nil)
	}
	votes, assignor := orEmpty(before.Assignor) != orEmpty(said.Assignor), ""
	if votes {
		assignor = m.assignorName(c)
	}
	if err := m.emit(t, c.id, consumerMemberRecord(c.id, id, said)); err != nil {
		return false, err
	}
	return changed || votes && assignor != m.assignorName(c.membership.(*consumerGroup)), nil // c may be a stand-in
}

// touchConsumer gives a member another session.
func (m *Machine) touchConsumer(t *coord.Turn, c *consumerGroup, mem *consumerMember) {
	timeoutMs := m.config.sessionTimeoutMs(c.id)
	if mem.isClassic() {
		timeoutMs = mem.said.Classic.SessionTimeoutMs
	}
	mem.session.extend(t, int64(timeoutMs))
}

func (m *Machine) consumerSessionTimer(t *coord.Turn, c *consumerGroup, mem *consumerMember) {
	if t.NowMs < mem.session.deadlineMs && c.installed() && c.members[mem.id] == mem {
		mem.session.arm(t)
		return
	}
	m.fenceLate(t, c, mem, "its session timed out")
}

func (m *Machine) cancelConsumer(t *coord.Turn, mem *consumerMember) {
	t.Cancel(&mem.session.Timer)
	t.Cancel(&mem.revocation)
	t.Cancel(&mem.sync)
}

// fenceLate takes a member out that has missed a deadline.
func (m *Machine) fenceLate(t *coord.Turn, c *consumerGroup, mem *consumerMember, reason string) {
	if !c.installed() || c.members[mem.id] != mem {
		return // it has left since
	}
	m.counts.MembersDropped.Add(1)
	m.logger.Info("consumer is removed from its group", "group", c.id, "member", mem.id, "reason", reason)
	if err := m.fence(t, c, mem); err != nil {
		// It did not fit into a batch, which nobody can help here; it is tried again.
		mem.session.deadlineMs = t.NowMs + int64(m.config.sessionTimeoutMs(c.id))
		mem.session.arm(t)
	}
	m.dropIfVoid(t, c.group)
}

// fence takes members out, which gives the group a new epoch, or, when those who are
// left all speak the classic protocol, makes it a classic group.
func (m *Machine) fence(t *coord.Turn, c *consumerGroup, out ...*consumerMember) *refusal {
	if m.mayDowngrade(c, out) {
		return m.downgrade(t, c, out, "the group's last member of the consumer protocol has left")
	}
	var records []coord.Record
	for _, mem := range out {
		records = append(records, memberTombstones(c.id, mem.id)...)
	}
	records = append(records, consumerEpochRecord(c.id, c.epoch+1, c.subscriptionHash(m.image(), out)))
	if len(out) == len(c.members) {
		records = append(records, consumerPlanRecord(c.id, c.epoch+1, t.WallMs)) // there is nobody to plan for
	}
	if err := m.emit(t, c.id, records...); err != nil {
		return err
	}
	for _, mem := range out {
		m.cancelConsumer(t, mem)
	}
	c.seen.image = nil // the expressions' topics may be others now
	m.refreshRegexes(t, c, m.image(), true, nil)
	return nil
}

// consumerLeave handles the epochs -1 and -2.
func (m *Machine) consumerLeave(t *coord.Turn, req *kmsg.ConsumerGroupHeartbeatRequest) (*kmsg.ConsumerGroupHeartbeatResponse, *refusal) {
	c, ok := lookup[*consumerGroup](m, req.Group)
	if !ok {
		return nil, refuse(m.unknownGroupCode(req.Group), "group "+req.Group+" is not a consumer group")
	}
	mem, fenced := c.named(req.MemberID, req.InstanceID)
	if fenced {
		return nil, refuse(codeFencedInstanceID, "instance "+*req.InstanceID+" belongs to member "+mem.id)
	}
	if mem == nil {
		return nil, refuse(codeUnknownMemberID, "member "+req.MemberID+" is not in the group")
	}
	m.logger.Info("consumer leaves", "group", c.id, "member", mem.id, "instance", mem.instanceID(), "epoch", req.MemberEpoch)
	var err *refusal
	if req.MemberEpoch == epochStaticLeave {
		// It keeps its partitions until its session ends, for the one who takes its place.
		away := mem.current()
		away.epoch, away.revoking = epochStaticLeave, nil
		err = m.emit(t, c.id, consumerCurrentRecord(c.id, mem.id, &away))
		t.Cancel(&mem.revocation)
	} else {
		err = m.fence(t, c, mem)
	}
	r := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	r.MemberID, r.MemberEpoch = &req.MemberID, req.MemberEpoch
	return r, err
}
