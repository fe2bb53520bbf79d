package group

import (
	"fmt"
	"slices"
	"strings"

	"kaas/coord"
	"kaas/coord/group/grouplog"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Status codes of a heartbeat's response. Package topology has those of missing and unfit topics.
const (
	statusStaleTopology       = 0
	statusShutdownApplication = 4
	statusAssignmentDelayed   = 5
	statusMissingClientTags   = 6
)

// StreamsHeartbeat handles a heartbeat of the streams protocol. The handler has authorized the topics of
// the topology. done also gets the internal topics that the handler should create, which it must not modify.
func (m *Machine) StreamsHeartbeat(t *coord.Turn, client Client, req *kmsg.StreamsGroupHeartbeatRequest,
	done func(response *kmsg.StreamsGroupHeartbeatResponse, missing []kmsg.TopicInfo),
) {
	response := StreamsHeartbeatError(0, "")
	var missing []kmsg.TopicInfo
	r, err := readStreamsRequest(client, req)
	switch {
	case err != nil:
	case req.MemberEpoch < epochJoin:
		response.MemberID, response.MemberEpoch = req.MemberID, req.MemberEpoch
		err = m.streamsLeave(t, r)
	default:
		missing, err = m.streamsBeat(t, r, response)
	}
	if err != nil {
		done(StreamsHeartbeatError(err.code, err.message), nil)
		return
	}
	replyAbout(t, m.groups[req.Group], func(response *kmsg.StreamsGroupHeartbeatResponse) { done(response, missing) }, response,
		func(code int16) *kmsg.StreamsGroupHeartbeatResponse {
			missing = nil
			return StreamsHeartbeatError(code, "")
		})
}

// StreamsHeartbeatError is a response that only has an error.
func StreamsHeartbeatError(code int16, message string) *kmsg.StreamsGroupHeartbeatResponse {
	r := kmsg.NewPtrStreamsGroupHeartbeatResponse()
	r.ErrorCode, r.Status, r.AcceptableRecoveryLag = code, []kmsg.StreamsGroupHeartbeatResponseStatus{}, -1
	if message != "" {
		r.ErrorMessage = &message
	}
	return r
}

// streamsBeat handles the heartbeat of a member that joins or is in the group.
func (m *Machine) streamsBeat(t *coord.Turn, r *streamsRequest, response *kmsg.StreamsGroupHeartbeatResponse) ([]kmsg.TopicInfo, *refusal) {
	config := m.config.streamsOf(r.Group)
	s, err := m.groupForStreams(r)
	if err != nil {
		return nil, err
	}
	known, err := s.sender(m, r)
	if err != nil {
		return nil, err
	}
	isNew, wasEmpty, metadataBefore, assignedBefore := s.topology == nil, !s.occupied(), known.metadata, known.Assigned
	if s, err = s.recordChanges(m, t, r, known, &config); err != nil {
		return nil, err
	}
	mem := s.members[r.MemberID]
	s.noteVolatile(t, mem, r, &config)
	if r.ShutdownApplication {
		s.requestShutdown(m, mem.id)
	}
	if wasEmpty && config.InitialRebalanceDelayMs > 0 {
		s.delayAssignment(m, t, config.InitialRebalanceDelayMs)
	}
	if err := s.assignIfDue(m, t, &config); err != nil {
		return nil, err
	}
	if err := s.reconcile(m, t, mem, r); err != nil {
		return nil, err
	}

	response.MemberID, response.MemberEpoch, response.HeartbeatIntervalMillis = mem.id, mem.Epoch, config.HeartbeatIntervalMs
	response.TaskOffsetIntervalMillis, response.AcceptableRecoveryLag = config.TaskOffsetIntervalMs, config.AcceptableRecoveryLag
	s.addStatus(response, mem, r.Version, &config)
	changed := !slices.Equal(assignedBefore, mem.Assigned)
	// A member that reports other tasks may have missed a response. Kafka does not repeat the tasks for
	// it, which leaves them unprocessed until the member's assignment changes again.
	if r.joins() || changed || r.reportsTasks() && !r.owned.Same(mem.Assigned) {
		response.ActiveTasks, response.StandbyTasks, response.WarmupTasks = taskLists(mem.Assigned)
	}
	if !isNew && (changed && mem.metadata.Endpoint != nil || !metadataBefore.SameEndpoint(&mem.metadata)) {
		s.endpoints.epoch++ // as in Kafka, the join that makes the group does not count
	}
	s.addEndpoints(response, r)
	return s.topology.configured.Missing, nil
}

func taskLists(tasks grouplog.Tasks) (active, standby, warmup []kmsg.TaskIDs) {
	return tasks.List(grouplog.Active), tasks.List(grouplog.Standby), tasks.List(grouplog.Warmup)
}

// groupForStreams finds the group. A join of a new group, or of an empty classic one, gets a stand-in
// that is not installed, so that a refusal changes nothing.
func (m *Machine) groupForStreams(r *streamsRequest) (*streamsGroup, *refusal) {
	if s, ok := lookup[*streamsGroup](m, r.Group); ok {
		return s, nil
	}
	classic, isClassic := lookup[*classicGroup](m, r.Group)
	switch {
	case !r.joins():
	case m.groups[r.Group] == nil:
		return newStreamsGroup(&group{id: r.Group}), nil
	case isClassic && !classic.occupied():
		return newStreamsGroup(classic.group), nil
	case isClassic:
		return nil, refuse(codeGroupIDNotFound, "group "+r.Group+" is a classic group with members; stop them all, and wait until their sessions have ended")
	}
	return nil, refuse(m.unknownGroupCode(r.Group), *m.notOfType(r.Group, typeStreams))
}

// sender returns the member that a heartbeat continues: itself, the static member that it replaces,
// or a new one that is not in the group yet.
func (s *streamsGroup) sender(m *Machine, r *streamsRequest) (*streamsMember, *refusal) {
	if !r.joins() {
		mem, err := s.named(r)
		// The previous epoch means that a response was lost.
		if err == nil && r.MemberEpoch != mem.Epoch && (r.MemberEpoch > mem.Epoch || r.MemberEpoch != mem.PreviousEpoch || !r.ownsOnly(mem.Assigned)) {
			err = refuse(codeFencedMemberEpoch, fmt.Sprintf("the member is in epoch %d, not %d; it must give up its tasks and join again", mem.Epoch, r.MemberEpoch))
		}
		return mem, err
	}
	if holder := s.holderOf(r.InstanceID); holder != nil {
		if holder.Epoch != epochStaticLeave {
			return nil, refuse(codeUnreleasedInstanceID, "instance "+*r.InstanceID+" is still in use by member "+holder.id)
		}
		return holder, nil
	}
	if mem := s.members[r.MemberID]; mem != nil {
		return mem, nil
	}
	if len(s.members) >= int(m.config.Streams.MaxSize) {
		return nil, refuse(codeGroupMaxSizeReached, "the group has as many members as group.streams.max.size allows")
	}
	return newStreamsMember(r.MemberID), m.admitMember(s.id, memberBytes)
}

func (s *streamsGroup) holderOf(instanceID *string) *streamsMember {
	if instanceID == nil {
		return nil
	}
	return s.members[s.static[*instanceID]]
}

// named finds a member that is in the group. An instance id decides, and fences other member ids.
func (s *streamsGroup) named(r *streamsRequest) (*streamsMember, *refusal) {
	mem := s.members[r.MemberID]
	if r.InstanceID != nil {
		mem = s.holderOf(r.InstanceID)
	}
	switch {
	case mem == nil:
		return nil, refuse(codeUnknownMemberID, "member "+r.MemberID+" is not in the group")
	case mem.id != r.MemberID:
		return nil, refuse(codeFencedInstanceID, "instance "+*r.InstanceID+" belongs to member "+mem.id)
	}
	return mem, nil
}

// recordChanges writes in one batch what the heartbeat changes of the topology, the member and the
// group epoch. It returns the installed group, with its topology configured.
func (s *streamsGroup) recordChanges(m *Machine, t *coord.Turn, r *streamsRequest, known *streamsMember, config *StreamsConfig) (*streamsGroup, *refusal) {
	topology, err := s.topologyFor(r.Topology)
	if err != nil {
		return nil, err
	}
	if err := topology.configure(m.image()); err != nil {
		return nil, err
	}
	if err := topology.checkTasks(r.ActiveTasks, r.StandbyTasks, r.WarmupTasks); err != nil {
		return nil, err
	}
	records, reassign := s.memberRecords(r, known)
	if s.topology == nil {
		records = append(records, s.record(grouplog.KindStreamsTopology, "", grouplog.EncodeTopology(r.Topology)))
	}
	next := grouplog.StreamsGroup{Epoch: s.epoch + 1, MetadataHash: topology.hash, ValidatedTopology: grouplog.NoTopology, Configs: config.assignmentConfigs()}
	if topology.ready() {
		next.ValidatedTopology = topology.Epoch
	}
	if reassign || next.MetadataHash != s.metadataHash || next.ValidatedTopology != s.validatedTopology || !slices.Equal(next.Configs, s.assignmentConfigs) {
		records = append(records, s.record(grouplog.KindStreamsGroup, "", next.Encode()))
	}
	if len(records) == 0 {
		return s, nil
	}
	if err := s.admitChanges(m, r, known, topology); err != nil {
		return nil, err
	}
	classic, converts := s.membership.(*classicGroup)
	if converts && s.recorded {
		records = slices.Insert(records, 0, groupTombstone(s.id))
	}
	if err := m.emit(t, s.id, records...); err != nil {
		return nil, err
	}
	if converts {
		classic.stop(t)
	}
	if known.id != r.MemberID {
		known.stopTimers(t)
	}
	s = install(m, s.id, newStreamsGroup)
	if r.joins() {
		m.logger.Info("member joins a streams group", "group", s.id, "member", r.MemberID, "instance", orEmpty(r.InstanceID), "epoch", s.epoch)
	}
	return s, s.topology.configure(topology.image) // Replay may have made a new one
}

// admitChanges asks for the memory of what recordChanges writes.
func (s *streamsGroup) admitChanges(m *Machine, r *streamsRequest, known *streamsMember, topology *streamsTopology) *refusal {
	bytes := streamsMemberBytes(r.MemberID, new(r.metadataAfter(known.metadata)))
	switch {
	case s.topology == nil:
		bytes += topologyBytes(topology.Topology)
		for _, sub := range topology.configured.Subtopologies {
			bytes += int64(sub.Tasks) * taskBytes
		}
		return m.admitBytes(s.id, coord.MoreState, bytes)
	case s.members[known.id] == nil:
		return m.admitBytes(s.id, coord.NewMember, bytes)
	}
	return m.admitBytes(s.id, coord.Progress, bytes-streamsMemberBytes(known.id, &known.metadata))
}

// memberRecords has the member's changes. reassign is true if they need a new target assignment.
func (s *streamsGroup) memberRecords(r *streamsRequest, known *streamsMember) (records []coord.Record, reassign bool) {
	metadata := r.metadataAfter(known.metadata)
	changed := !metadata.Equal(&known.metadata)
	// A static member comes back with another client id and host, and must not move tasks for that.
	reassign = changed && (r.InstanceID == nil || !metadata.AssignsAlike(&known.metadata))
	if !r.joins() || s.holderOf(r.InstanceID) == nil {
		if changed {
			records = append(records, s.record(grouplog.KindStreamsMember, r.MemberID, metadata.Encode()))
		}
		return records, reassign
	}
	if known.id != r.MemberID {
		records = s.memberTombstones(known.id)
		reassign = reassign || s.members[r.MemberID] != nil // its own target is overwritten
	}
	current := known.StreamsCurrent
	current.Epoch, current.PreviousEpoch = 0, 0
	return append(records,
		s.record(grouplog.KindStreamsMember, r.MemberID, metadata.Encode()),
		s.record(grouplog.KindStreamsTargetMember, r.MemberID, grouplog.EncodeTargetTasks(s.targets[known.id])),
		s.record(grouplog.KindStreamsCurrent, r.MemberID, current.Encode()),
	), reassign
}

// noteVolatile keeps what a heartbeat says and no record holds.
func (s *streamsGroup) noteVolatile(t *coord.Turn, mem *streamsMember, r *streamsRequest, config *StreamsConfig) {
	mem.session.extend(t, int64(config.SessionTimeoutMs))
	s.noteTaskOffsets(&mem.offsets, r.offsets)
	s.noteTaskOffsets(&mem.endOffsets, r.endOffsets)
}

// noteTaskOffsets keeps the old list if memory is short. The offsets are only hints for the assignor.
func (s *streamsGroup) noteTaskOffsets(kept *[]kmsg.TaskOffset, reported []kmsg.TaskOffset) {
	if reported == nil {
		return
	}
	next := keptTaskOffsets(reported)
	growthBytes := taskOffsetsBytes(next) - taskOffsetsBytes(*kept)
	if s.usage.memory.Fits(coord.NewKey, growthBytes, 0) {
		*kept = next
		s.membersBytes += growthBytes
		s.recount()
	}
}

func (s *streamsGroup) requestShutdown(m *Machine, memberID string) {
	if s.shutdownBy == "" && s.occupied() {
		s.shutdownBy = strings.Clone(memberID)
		m.logger.Warn("a member asks its streams application to shut down", "group", s.id, "member", memberID)
	}
}

// addStatus lists the conditions in Kafka's order.
func (s *streamsGroup) addStatus(response *kmsg.StreamsGroupHeartbeatResponse, mem *streamsMember, version int16, config *StreamsConfig) {
	add := func(code int8, detail string) {
		response.Status = append(response.Status, kmsg.StreamsGroupHeartbeatResponseStatus{StatusCode: code, StatusDetail: detail})
	}
	if mem.metadata.TopologyEpoch < s.topology.Epoch {
		add(statusStaleTopology, fmt.Sprintf("The member has topology epoch %d, and the group has %d.", mem.metadata.TopologyEpoch, s.topology.Epoch))
	}
	if s.initialDelay.Active() {
		add(statusAssignmentDelayed, "The assignment waits for more members (streams.initial.rebalance.delay.ms).")
	} else if s.epoch > s.assignmentEpoch && !s.planning {
		add(statusAssignmentDelayed, "The assignment waits for streams.assignment.interval.ms to pass.")
	}
	if status := s.topology.configured.Status; status != nil {
		add(status.StatusCode, status.StatusDetail)
	}
	if s.shutdownBy != "" {
		add(statusShutdownApplication, fmt.Sprintf("Member %.200s has asked the application to shut down. Its log has the cause.", s.shutdownBy))
	}
	var absent []string
	for _, key := range config.RackAwareTags {
		if !slices.ContainsFunc(mem.metadata.Tags, func(tag grouplog.Pair) bool { return tag.Key == key }) {
			absent = append(absent, "client.tag."+key)
		}
	}
	if len(absent) > 0 && version >= 1 { // older clients do not know the code
		add(statusMissingClientTags, fmt.Sprintf("streams.rack.aware.assignment.tags needs the client to set %.1000s.", strings.Join(absent, ", ")))
	}
}

// streamsLeave handles the epochs -1 and -2.
func (m *Machine) streamsLeave(t *coord.Turn, r *streamsRequest) *refusal {
	s, err := m.groupForStreams(r)
	if err != nil {
		return err
	}
	if r.ShutdownApplication {
		s.requestShutdown(m, r.MemberID) // also for a member that was removed before it could say so
	}
	mem, err := s.named(r)
	if err != nil {
		return err
	}
	m.logger.Info("member leaves a streams group", "group", s.id, "member", mem.id, "epoch", r.MemberEpoch)
	if r.MemberEpoch == epochLeave {
		return s.remove(m, t, mem)
	}
	// A static member keeps its tasks for a successor until its session ends. The successor starts at epoch 0.
	away := grouplog.StreamsCurrent{Epoch: epochStaticLeave, PreviousEpoch: mem.PreviousEpoch, State: mem.State, Assigned: slices.Clone(mem.Assigned)}
	for i := range away.Assigned {
		away.Assigned[i].Epoch = 0
	}
	return s.recordCurrent(m, t, mem, &away)
}
