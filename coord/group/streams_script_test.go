package group

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"kaas/coord"
	"kaas/coord/group/grouplog"
	"kaas/coord/group/topology"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The scripts' commands for streams groups. A task is written a0_1: its role (a, s or w), its
// subtopology and its partition.
func (s *script) streamsCommands() map[string]func(words) {
	return map[string]func(words){
		"streams": s.streamsBeat, "streams-show": s.showStreams, "streams-config": s.streamsConfig,
		"streams-records": s.streamsRecords, "streams-target": s.streamsTarget, "streams-fetch": s.streamsFetch,
	}
}

// streams-config delay= interval= standbys= max-size= max-members=: before the first join.
func (s *script) streamsConfig(w words) {
	c := &s.config.Streams
	for key, value := range map[string]*int32{"delay": &c.InitialRebalanceDelayMs, "interval": &c.AssignmentIntervalMs, "standbys": &c.StandbyReplicas, "max-size": &c.MaxSize} {
		*value = int32(w.num(key, int64(*value)))
	}
	s.config.MaxMembers = w.num("max-members", s.config.MaxMembers)
	s.load()
}

// testTopology reads the topic t. "stateful" adds the changelog c, "wide" also reads x, and
// "repartition" writes r, which a second subtopology with the changelog c reads.
func testTopology(name string, epoch int32) *topology.Topology {
	type subtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	t := &topology.Topology{Epoch: epoch, Subtopologies: []subtopology{{SubtopologyID: "0", SourceTopics: []string{"t"}}}}
	switch first, changelog := &t.Subtopologies[0], []kmsg.TopicInfo{{Topic: "c"}}; name {
	case "stateful":
		first.StateChangelogTopics = changelog
	case "wide":
		first.SourceTopics = []string{"x", "t"}
	case "underivable":
		t.Subtopologies = append(t.Subtopologies, subtopology{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "r"}}})
	case "repartition", "repartition-reversed":
		first.RepartitionSinkTopics = []string{"r"}
		t.Subtopologies = append(t.Subtopologies, subtopology{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "r"}}, StateChangelogTopics: changelog})
		if name != "repartition" {
			slices.Reverse(t.Subtopologies)
		}
	}
	return t
}

func streamsJoinRequest(groupID, memberID, process string, t *topology.Topology) *kmsg.StreamsGroupHeartbeatRequest {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.ProcessID, req.Topology, req.RebalanceTimeoutMillis = 1, groupID, memberID, &process, t, 20_000
	req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = taskLists(nil)
	return req
}

func parseTasks(texts []string) (tasks grouplog.Tasks) {
	for _, text := range texts {
		subtopology, partition, _ := strings.Cut(text[1:], "_")
		id := grouplog.TaskID{Subtopology: subtopology, Partition: int32(scriptNumber(partition))}
		tasks = append(tasks, grouplog.Task{TaskID: id, Role: grouplog.Role(strings.IndexByte("asw", text[0]))})
	}
	return tasks.Sort()
}

func tasksText(tasks grouplog.Tasks) string {
	var parts []string
	for _, task := range tasks {
		text := fmt.Sprintf("%c%s_%d", "asw"[task.Role], task.Subtopology, task.Partition)
		if task.Epoch != 0 {
			text += fmt.Sprint("@", task.Epoch)
		}
		parts = append(parts, text)
	}
	return "[" + strings.Join(parts, " ") + "]"
}

// streams GROUP MEMBER EPOCH owned=a0_0,s0_1 (or owned=) topology= topology-epoch= process= instance= client=
// host= endpoints=EPOCH tags=k,… offsets=a0_0,… shutdown=true version=
// A join has its member id as its process by default.
func (s *script) streamsBeat(w words) {
	req := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	req.Group, req.MemberID, req.MemberEpoch = w.arg(0), w.arg(1), int32(scriptNumber(w.arg(2)))
	if req.MemberEpoch == epochJoin {
		req = streamsJoinRequest(req.Group, req.MemberID, w.get("process", req.MemberID), testTopology(w.get("topology", ""), int32(w.num("topology-epoch", 0))))
	}
	req.Version, req.InstanceID, req.EndpointInformationEpoch = int16(w.num("version", 1)), w.pointer("instance"), int32(w.num("endpoints", 0))
	req.ShutdownApplication = w.get("shutdown", "") == "true"
	if w.pointer("owned") != nil {
		req.ActiveTasks, req.StandbyTasks, req.WarmupTasks = taskLists(parseTasks(w.list("owned")))
	}
	if host := w.pointer("host"); host != nil {
		req.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: *host, Port: 80}
	}
	for _, key := range w.list("tags") {
		req.ClientTags = append(req.ClientTags, kmsg.StreamsGroupHeartbeatRequestClientTag{Key: key, Value: "v"})
	}
	for _, task := range parseTasks(w.list("offsets")) {
		req.TaskOffsets = append(req.TaskOffsets, kmsg.TaskOffset{SubtopologyID: task.Subtopology, Partition: task.Partition, Offset: 7})
	}
	n := s.request()
	s.turn(func(m *Machine, t *coord.Turn) {
		m.StreamsHeartbeat(t, Client{ID: w.get("client", "c"), Host: "/127.0.0.1"}, req, func(r *kmsg.StreamsGroupHeartbeatResponse, missing []kmsg.TopicInfo) {
			s.printf("#%d %s: %s", n, req.MemberID, streamsResponseText(r, missing))
		})
	})
}

func streamsResponseText(r *kmsg.StreamsGroupHeartbeatResponse, missing []kmsg.TopicInfo) string {
	if r.ErrorCode != 0 {
		return codeText(r.ErrorCode)
	}
	text := fmt.Sprint("epoch=", r.MemberEpoch)
	if r.ActiveTasks != nil {
		text += " has " + tasksText(grouplog.TasksFromLists(r.ActiveTasks, r.StandbyTasks, r.WarmupTasks))
	}
	for _, status := range r.Status {
		text += " " + []string{"stale-topology", "missing-source", "wrong-partitions", "missing-internal", "shutdown", "delayed", "missing-tags"}[status.StatusCode]
	}
	for _, topic := range missing {
		text += fmt.Sprintf(" create %s/%d", topic.Topic, topic.NumPartitions)
	}
	if r.MemberEpoch > 0 && (r.HeartbeatIntervalMillis != 5_000 || r.TaskOffsetIntervalMillis != 60_000 || r.AcceptableRecoveryLag != 10_000) {
		text += fmt.Sprintf(" heartbeat=%d offsets=%d lag=%d", r.HeartbeatIntervalMillis, r.TaskOffsetIntervalMillis, r.AcceptableRecoveryLag)
	}
	if r.PartitionsByUserEndpoint != nil {
		text += fmt.Sprint(" endpoints=", r.EndpointInformationEpoch)
	}
	for _, e := range r.PartitionsByUserEndpoint {
		text += " " + e.UserEndpoint.Host + ":"
		for _, topic := range e.ActivePartitions {
			text += fmt.Sprintf("%s%v", topic.Topic, topic.Partitions)
		}
		for _, topic := range e.StandbyPartitions {
			text += fmt.Sprintf("(%s%v)", topic.Topic, topic.Partitions)
		}
	}
	return text
}

// streams-target GROUP MEMBER=TASKS…: a new target assignment, which need not be the assignor's.
func (s *script) streamsTarget(w words) {
	s.turn(func(m *Machine, t *coord.Turn) {
		g, _ := lookup[*streamsGroup](m, w.arg(0))
		next := grouplog.StreamsGroup{Epoch: g.epoch + 1, MetadataHash: g.metadataHash, ValidatedTopology: g.validatedTopology, Configs: g.assignmentConfigs}
		records := []coord.Record{g.record(grouplog.KindStreamsGroup, "", next.Encode()), g.targetRecord(next.Epoch, t.WallMs)}
		for _, id := range slices.Sorted(maps.Keys(w.named)) {
			records = append(records, g.record(grouplog.KindStreamsTargetMember, id, grouplog.EncodeTargetTasks(parseTasks(w.list(id)))))
		}
		if err := t.Emit(records...); err != nil {
			s.t.Fatal(err)
		}
	})
}

// streams-fetch GROUP MEMBER EPOCH: the error of a member's OffsetFetch.
func (s *script) streamsFetch(w words) {
	req := kmsg.OffsetFetchRequestGroup{Group: w.arg(0), MemberID: kmsg.StringPtr(w.arg(1)), MemberEpoch: int32(scriptNumber(w.arg(2)))}
	n := s.request()
	s.turn(func(m *Machine, t *coord.Turn) {
		m.OffsetFetch(t, &req, false, func(r *kmsg.OffsetFetchResponseGroup) { s.printf("#%d fetch: %s", n, codeText(r.ErrorCode)) })
	})
}

// streams-show GROUP: what StreamsGroupDescribe says.
func (s *script) showStreams(w words) {
	n := s.request()
	tasks := func(a *kmsg.StreamsAssignment) string {
		return tasksText(grouplog.TasksFromLists(a.ActiveTasks, a.StandbyTasks, a.WarmupTasks))
	}
	s.turn(func(m *Machine, t *coord.Turn) {
		m.DescribeStreamsGroup(t, w.arg(0), func(r *kmsg.StreamsGroupDescribeResponseGroup) {
			if r.ErrorCode != 0 {
				s.printf("#%d show: error %d", n, r.ErrorCode)
				return
			}
			text := fmt.Sprintf("%s epoch=%d assignment=%d", r.State, r.Epoch, r.AssignmentEpoch)
			for _, sub := range r.Topology.Subtopologies {
				text += fmt.Sprintf(" %s:%v", sub.SubtopologyID, sub.SourceTopics)
				for _, topic := range slices.Concat(sub.RepartitionSourceTopics, sub.StateChangelogTopics) {
					text += fmt.Sprintf("+%s/%d", topic.Topic, topic.NumPartitions)
				}
			}
			s.printf("#%d show: %s", n, text)
			for i := range r.Members {
				mem := &r.Members[i]
				text := fmt.Sprintf("  %s epoch=%d %s wants %s", mem.MemberID, mem.MemberEpoch, tasks(&mem.Assignment), tasks(&mem.TargetAssignment))
				for _, o := range mem.TaskOffsets {
					text += fmt.Sprintf(" %s_%d=%d", o.SubtopologyID, o.Partition, o.Offset)
				}
				s.printf("%s", text)
			}
		})
	})
}

// streams-records prints the keys of the records that have come to the log since it was asked last.
// With the argument skip it prints nothing.
func (s *script) streamsRecords(w words) {
	names := map[grouplog.Kind]string{
		grouplog.KindStreamsGroup: "epoch", grouplog.KindStreamsMember: "member", grouplog.KindStreamsTarget: "assignment",
		grouplog.KindStreamsTargetMember: "target", grouplog.KindStreamsCurrent: "current", grouplog.KindStreamsTopology: "topology",
	}
	var texts []string
	err := s.log.Records(s.seen, func(offset int64, key, value []byte) {
		s.seen = offset + 1
		if !grouplog.Kind(key[1]).IsStreams() {
			texts = append(texts, recordText(key, value))
			return
		}
		k, _ := grouplog.ReadKey(key)
		text := strings.TrimSpace(names[k.Kind] + " " + k.Item)
		if value == nil {
			text += " tombstone"
		}
		texts = append(texts, text)
	})
	if err != nil {
		s.t.Fatal(err)
	}
	if w.arg(0) != "skip" {
		s.printf("records: [%s]", strings.Join(texts, ", "))
	}
}

// streamsText is what is durable of a streams group.
func streamsText(s *streamsGroup) string {
	text := fmt.Sprintf(" streams %d/%d at %d hash %d valid %d %v %v", s.epoch, s.assignmentEpoch, s.assignmentMs, s.metadataHash, s.validatedTopology, s.assignmentConfigs, s.static)
	if s.topology != nil {
		text += fmt.Sprintf(" %x", grouplog.EncodeTopology(s.topology.Topology))
	}
	for _, mem := range s.ordered() {
		text += fmt.Sprintf("\n%s %d/%d state %d %s gives up %s wants %s %x", mem.id, mem.Epoch, mem.PreviousEpoch, mem.State,
			tasksText(mem.Assigned), tasksText(mem.Revoking), tasksText(s.targets[mem.id]), mem.metadata.Encode())
	}
	return text
}

// checkStreams holds what is true of a streams group between two events.
func checkStreams(s *streamsGroup) error {
	fail := func(format string, args ...any) error {
		return fmt.Errorf("group %s: %s:%s", s.id, fmt.Sprintf(format, args...), streamsText(s))
	}
	if s.recorded || s.assignmentEpoch > s.epoch {
		return fail("it has a classic record, or an assignment from the future")
	}
	active, held, static := map[grouplog.TaskID]string{}, 0, 0
	for id, mem := range s.members {
		if !mem.session.Active() || mem.revocation.Active() != (len(mem.Revoking) > 0) || mem.Epoch > s.assignmentEpoch {
			return fail("%s has wrong timers or a wrong epoch", id)
		}
		if mem.metadata.InstanceID != nil {
			if static++; s.static[*mem.metadata.InstanceID] != id {
				return fail("%s does not have its instance", id)
			}
		}
		if s.reconciled(mem) && s.epoch == s.assignmentEpoch && !mem.Assigned.Same(s.targets[id]) {
			return fail("%s is stable without its target", id)
		}
		for i, task := range slices.Concat(mem.Assigned, mem.Revoking) {
			if held++; !slices.Contains(s.holders[task.TaskID], taskHolder{mem, task.Role, i >= len(mem.Assigned)}) {
				return fail("holders lacks %v of %s", task, id)
			}
			if task.Role != grouplog.Active {
				continue
			}
			if other, taken := active[task.TaskID]; taken {
				return fail("%v is active on %s and %s", task.TaskID, other, id)
			}
			active[task.TaskID] = id
		}
	}
	for _, holders := range s.holders {
		held -= max(len(holders), 1)
	}
	if held != 0 || static != len(s.static) {
		return fail("holders or static has stale entries")
	}
	for id := range s.targets {
		if s.members[id] == nil {
			return fail("%s has a target and is no member", id)
		}
	}
	return nil
}
