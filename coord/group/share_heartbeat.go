package group

import (
	"maps"
	"slices"
	"strings"

	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/coord/group/grouplog"
	"kaas/meta"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareMemberIDChars is the longest member id of a share group, as in Kafka: the text of a UUID.
const shareMemberIDChars = 36

// ShareHeartbeat handles a member of a share group that joins, stays or leaves.
func (m *Machine) ShareHeartbeat(t *coord.Turn, client Client, req *kmsg.ShareGroupHeartbeatRequest, done func(*kmsg.ShareGroupHeartbeatResponse)) {
	failed := func(code int16) *kmsg.ShareGroupHeartbeatResponse {
		return &kmsg.ShareGroupHeartbeatResponse{ErrorCode: code}
	}
	r := &kmsg.ShareGroupHeartbeatResponse{MemberID: &req.MemberID, MemberEpoch: req.MemberEpoch}
	s, mem, err := m.admitShare(req)
	switch {
	case err != nil:
	case req.MemberEpoch == epochLeave:
		err = m.removeShareMember(t, s, mem, "it left")
	default:
		err = m.shareBeat(t, s, mem, client, req, r)
	}
	if err != nil {
		done(&kmsg.ShareGroupHeartbeatResponse{ErrorCode: err.code, ErrorMessage: &err.message})
		return
	}
	replyAbout(t, m.groups[req.GroupID], done, r, failed)
}

func checkShareHeartbeat(req *kmsg.ShareGroupHeartbeatRequest) *refusal {
	switch {
	case strings.TrimSpace(req.MemberID) == "" || coord.JavaLength(req.MemberID) > shareMemberIDChars:
		return refuse(codeInvalidRequest, "the member id is missing or longer than a UUID")
	case strings.TrimSpace(req.GroupID) == "":
		return refuse(codeInvalidRequest, "a group id is missing")
	case req.RackID != nil && strings.TrimSpace(*req.RackID) == "":
		return refuse(codeInvalidRequest, "the rack id is empty")
	case req.MemberEpoch == epochJoin && len(req.SubscribedTopicNames) == 0:
		return refuse(codeInvalidRequest, "a member that joins must subscribe to a topic")
	case req.MemberEpoch < epochLeave:
		return refuse(codeInvalidRequest, "the member epoch is below -1")
	}
	return nil
}

// admitShare checks a heartbeat and finds its group and member. The member is nil if it is new.
func (m *Machine) admitShare(req *kmsg.ShareGroupHeartbeatRequest) (*shareGroup, *shareMember, *refusal) {
	if err := checkShareHeartbeat(req); err != nil {
		return nil, nil, err
	}
	epoch := req.MemberEpoch
	s, err := m.findShare(req.GroupID, epoch == epochJoin)
	if err != nil {
		if epoch != epochJoin {
			err = refuse(m.unknownGroupCode(req.GroupID), err.message)
		}
		return nil, nil, err
	}
	mem := s.members[req.MemberID]
	switch {
	case mem == nil && epoch != epochLeave && len(s.members) >= int(m.config.Share.MaxSize):
		err = refuse(codeGroupMaxSizeReached, "the group has as many members as group.share.max.size allows")
	case mem == nil && epoch == epochJoin:
		var partitionBytes int64 = listedPartitionBytes
		if len(s.topics) == 0 {
			partitionBytes = stateCallBytes
		}
		bytes := m.subscriptionBytes(s.id, req.SubscribedTopicNames, listedTopicBytes, partitionBytes)
		err = m.admitMember(s.id, bytes)
	case mem == nil:
		err = refuse(codeUnknownMemberID, "member "+req.MemberID+" is not in the group")
	case epoch > epochJoin && epoch != mem.Epoch && epoch != mem.PreviousEpoch: // the previous one: a response was lost
		err = refuse(codeFencedMemberEpoch, "the member epoch is not the one that the coordinator knows; the member must join again")
	}
	return s, mem, err
}

// shareBeat records what the member says, brings the group up to date and fills in the response.
func (m *Machine) shareBeat(t *coord.Turn, s *shareGroup, mem *shareMember, client Client, req *kmsg.ShareGroupHeartbeatRequest, r *kmsg.ShareGroupHeartbeatResponse) *refusal {
	var before shareMember
	if mem != nil {
		before.ShareMember, before.ShareCurrent = mem.ShareMember, mem.ShareCurrent
	}
	said := before.ShareMember
	said.ClientID, said.ClientHost = client.ID, client.Host
	if req.RackID != nil {
		said.RackID = req.RackID
	}
	if req.SubscribedTopicNames != nil {
		said.Topics = grouplog.SortedSet(req.SubscribedTopicNames)
	}
	image, epoch := m.image(), s.epoch
	var records []coord.Record
	if mem == nil || !said.Equal(&before.ShareMember) {
		demand, growthBytes := coord.NewMember, shareMemberBytes(req.MemberID, &said)
		if mem != nil {
			demand = coord.Progress
			growthBytes -= shareMemberBytes(mem.id, &mem.ShareMember)
		}
		if err := m.admitBytes(s.id, demand, growthBytes+s.names.growthBytes(said.Topics)); err != nil {
			return err
		}
		records = append(records, s.record(grouplog.KindShareMember, req.MemberID, said.Encode()))
	}
	// A subscription and its epoch share a batch, so that no crash leaves a target assignment that looks current.
	if !slices.Equal(said.Topics, before.Topics) {
		records = append(records, s.epochRecord(epoch+1, s.hashAfter(image, before.Topics, said.Topics)))
	} else if hash, outdated := s.outdated(image); outdated {
		records = append(records, s.epochRecord(epoch+1, hash))
	}
	if len(records) > 0 {
		if err := m.emit(t, s.id, records...); err != nil {
			s.seen, s.targetsChecked = nil, false
			return err
		}
	}
	if mem == nil {
		m.logger.Info("member joins a share group", "group", s.id, "member", req.MemberID)
		s, _ = lookup[*shareGroup](m, s.id) // no longer the stand-in
		mem = s.members[req.MemberID]
	}
	m.touchShare(t, s, mem)
	if err := m.advanceShare(t, s, mem, image, s.epoch != epoch); err != nil {
		return err
	}
	config := &m.config.Share
	r.MemberEpoch = mem.Epoch
	r.HeartbeatIntervalMillis = m.config.ofGroup(s.id, "share.heartbeat.interval.ms", config.HeartbeatIntervalMs, config.HeartbeatInterval)
	if req.SubscribedTopicNames != nil || !assignor.Equal(before.Assigned, mem.Assigned) {
		r.Assignment = &kmsg.ShareGroupHeartbeatResponseAssignment{}
		for _, id := range mem.Assigned.Sorted() {
			r.Assignment.TopicPartitions = append(r.Assignment.TopicPartitions,
				kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition{TopicID: id, Partitions: mem.Assigned[id]})
		}
	}
	return nil
}

// hashAfter is the hash of the subscribed topics once a member has changed its subscription.
func (s *shareGroup) hashAfter(image *meta.Image, from, to []string) int64 {
	names := maps.Clone(s.names)
	names.count(from, -1)
	names.count(to, 1)
	return topicsHash(image, slices.Collect(maps.Keys(names)))
}

// outdated reports whether the group needs a new epoch because its topics have changed, or because
// partitions were initialized that no member has yet.
func (s *shareGroup) outdated(image *meta.Image) (hash int64, outdated bool) {
	hash = s.metadataHash
	if s.seen != image {
		s.seen, hash = image, s.hashAfter(image, nil, nil)
	}
	if hash != s.metadataHash || s.targetsChecked || s.assignmentEpoch < s.epoch {
		return hash, hash != s.metadataHash
	}
	s.targetsChecked = true
	assigned := ownedPartitions{}
	for _, target := range s.targets {
		for id, partitions := range target {
			for _, p := range partitions {
				assigned.put(id, p, 0)
			}
		}
	}
	return hash, !assignor.Equal(assigned.plain(), s.assignable(image))
}

// assignable are the initialized partitions of the subscribed topics.
func (s *shareGroup) assignable(image *meta.Image) assignor.Partitions {
	all := assignor.Partitions{}
	for name := range s.names {
		if topic := image.Topic(name); topic != nil {
			initialized := s.topics[topic.ID].Initialized
			if n, _ := slices.BinarySearch(initialized, int32(len(topic.Partitions))); n > 0 { // the image may lag
				all[topic.ID] = initialized[:n]
			}
		}
	}
	return all
}

// advanceShare computes a target assignment if one is due, gives the member its target, and starts the
// initialization of new partitions.
func (m *Machine) advanceShare(t *coord.Turn, s *shareGroup, mem *shareMember, image *meta.Image, newEpoch bool) *refusal {
	if s.assignmentDue(t, m.config.shareAssignmentIntervalMs(s.id)) {
		if err := m.assignShare(t, s, image); err != nil {
			return err
		}
	}
	if mem.Epoch != s.assignmentEpoch || newEpoch {
		next := grouplog.ShareCurrent{Epoch: s.assignmentEpoch, PreviousEpoch: mem.PreviousEpoch, Assigned: assignor.Partitions{}}
		if next.Epoch != mem.Epoch {
			next.PreviousEpoch = mem.Epoch
		}
		for _, id := range topicIDs(image, mem.Topics) { // the target may be older than the subscription
			if partitions := s.targets[mem.id][id]; partitions != nil {
				next.Assigned[id] = partitions
			}
		}
		if next.Epoch != mem.Epoch || !assignor.Equal(next.Assigned, mem.Assigned) {
			if err := m.emit(t, s.id, s.record(grouplog.KindShareCurrent, mem.id, next.Encode())); err != nil {
				return err
			}
		}
	}
	return m.initializeShare(t, s, image)
}

// assignShare computes the target assignment for the group's epoch. A large one is offloaded, and the
// members follow the old one meanwhile.
func (m *Machine) assignShare(t *coord.Turn, s *shareGroup, image *meta.Image) *refusal {
	epoch, assignable := s.epoch, s.assignable(image)
	members, size := make([]assignor.Member, 0, len(s.members)), assignable.Count()
	for _, id := range s.memberIDs() {
		members = append(members, assignor.Member{ID: id, Topics: topicIDs(image, s.members[id].Topics), Current: s.targets[id]})
		size += len(s.members[id].Topics)
	}
	var targets []assignor.Partitions
	compute := func() { targets = assignor.Simple(members, assignable) }
	adopt := func(t *coord.Turn) *refusal {
		var records []coord.Record
		var growthBytes int64
		for i := range members {
			if id := members[i].ID; s.members[id] != nil && !assignor.Equal(targets[i], s.targets[id]) {
				records = append(records, s.record(grouplog.KindShareTargetMember, id, targetValue(targets[i])))
				growthBytes += listedBytes(targets[i]) - listedBytes(s.targets[id])
			}
		}
		if m.admitTargets(s.group, growthBytes) != nil {
			return nil
		}
		m.counts.ShareAssignments.Add(1)
		m.logger.Info("share group has a new target assignment", "group", s.id, "epoch", epoch, "members", len(members), "changed", len(records))
		return m.emitSeries(t, s.id, append(records, s.assignmentRecord(epoch, t.WallMs)))
	}
	if size <= m.config.planInTurn() {
		compute()
		return adopt(t)
	}
	s.planning = true
	t.Offload(compute, func(t *coord.Turn) {
		if s.planning = false; s.installed() && epoch > s.assignmentEpoch {
			_ = adopt(t) // emit has logged it; the next heartbeat tries again
		}
	})
	return nil
}

func (m *Machine) touchShare(t *coord.Turn, s *shareGroup, mem *shareMember) {
	mem.session.extend(t, int64(m.config.ofGroup(s.id, "share.session.timeout.ms", m.config.Share.SessionTimeoutMs, m.config.Share.SessionTimeout)))
}

func (m *Machine) shareSessionTimer(t *coord.Turn, s *shareGroup, mem *shareMember) {
	if t.NowMs < mem.session.deadlineMs {
		mem.session.arm(t)
	} else if m.removeShareMember(t, s, mem, "its session timed out") != nil {
		m.touchShare(t, s, mem) // tried again then
	} else {
		m.counts.MembersDropped.Add(1)
	}
}

func (m *Machine) removeShareMember(t *coord.Turn, s *shareGroup, mem *shareMember, reason string) *refusal {
	records := append(s.memberTombstones(mem.id), s.epochRecord(s.epoch+1, s.hashAfter(m.image(), mem.Topics, nil)))
	if len(s.members) == 1 {
		records = append(records, s.assignmentRecord(s.epoch+1, 0)) // there is nobody to assign to
	}
	if err := m.emit(t, s.id, records...); err != nil {
		return err
	}
	t.Cancel(&mem.session.Timer)
	m.logger.Info("member is removed from a share group", "group", s.id, "member", mem.id, "reason", reason)
	return nil
}
