//go:build e2e

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

// TestRandomStreamsGroupsAsKafka walks at random through streams groups, alone and in turn with classic
// members. KAAS_SEED=n repeats a walk, KAAS_WALKS=n says how many there are of each kind.
func TestRandomStreamsGroupsAsKafka(t *testing.T) {
	t.Parallel()
	needJava(t)
	testutil.Nightly(t, "some minutes")
	settings := append(slices.Clone(walkSettings), "group.streams.initial.rebalance.delay.ms=0", "group.streams.assignment.interval.ms=0",
		"group.streams.assignor.offload.enable=false", "group.streams.session.timeout.ms=600000", "group.streams.max.session.timeout.ms=600000",
		"group.streams.num.warmup.replicas=0") // or Kafka reconciles static members with a cached target that lacks their tasks
	brokers := [2]*harness.Broker{startBrokerWithoutDisk(t, settings...), startReference(t, settings...)}
	topics := []*pair{newPair(t, brokers, "in4", 4), newPair(t, brokers, "in2", 2), newPair(t, brokers, "in1", 1)}
	for _, name := range []string{"log", "repartition"} {
		for _, partitions := range []int32{1, 2, 4} {
			newPair(t, brokers, fmt.Sprint(name, partitions), partitions)
		}
	}
	(&groupPair{pair: topics[0], group: "any"}).awaitCoordinators(t)
	s := &streamsWalk{t: t}
	alone := slices.Concat(offsetOperations, lookOperations, []operation{
		{"StreamsGroupHeartbeat", 60, s.step(s.heartbeat)}, {"StreamsGroupDescribe", 4, s.step(s.describe)},
		{"StreamsGroupTopologyDescriptionUpdate", 1, s.step(s.updateDescription)}, {"configure", 1, s.step(s.configure)}, {"all leave", 2, s.step(s.leaveAll)},
	})
	mixed := slices.Concat(alone, []operation{{"JoinGroup", 28, s.step(s.joinClassic)}, {"SyncGroup", 18, syncSomehow}, {"Heartbeat", 8, beatSomehow}, {"LeaveGroup", 6, leaveSomehow}})
	for name, operations := range map[string][]operation{"streams": alone, "mixed": mixed} {
		t.Run(name, func(t *testing.T) { walkAll(t, brokers, func() []*pair { return topics }, name, 150, operations) })
	}
}

// streamsWalk is what the streams members of the current walk know. Their epochs are those of their
// consumerMember, so that they commit and fetch offsets.
type streamsWalk struct {
	*randomWalk
	t        *testing.T
	topology *kmsg.StreamsGroupHeartbeatRequestTopology
	members  map[*actor]*streamsMember
	founding bool // the current request may make the group
	serial   int  // makes names and values unique
}

type streamsMember struct {
	process       string
	endpointEpoch int32
	tasks         [3][]kmsg.TaskIDs // active, standby, warm-up
}

func (s *streamsWalk) step(do func(*actor) error) func(*randomWalk, *actor) error {
	return func(w *randomWalk, a *actor) error {
		if s.randomWalk != w {
			s.randomWalk, s.members = w, map[*actor]*streamsMember{}
			for _, a := range w.actors {
				s.members[a] = &streamsMember{process: pick(w.random, "p-"+a.symbol, "p-"+a.symbol, "p-m0")}
			}
			s.topology = s.someTopology()
			if s.rarely(2) {
				s.setConfig("streams.num.standby.replicas", pick(w.random, "1", "2"))
			}
		}
		return do(a)
	}
}

type walkSubtopology = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology

// someTopology mostly has its internal topics already.
func (s *streamsWalk) someTopology() *kmsg.StreamsGroupHeartbeatRequestTopology {
	if s.rarely(3) {
		return s.wildTopology()
	}
	n := pick(s.random, "4", "4", "2", "1")
	first := walkSubtopology{SubtopologyID: "0", SourceTopics: pick(s.random, []string{"in" + n}, []string{"in" + n}, slices.Compact([]string{"in" + n, "in1"}))}
	changelog := []kmsg.TopicInfo{{Topic: "log" + n, ReplicationFactor: pick(s.random, int16(0), -1, 1), Configs: []kmsg.TopicInfoConfig{{Key: "cleanup.policy", Value: "compact"}}}}
	t := &kmsg.StreamsGroupHeartbeatRequestTopology{Epoch: pick(s.random, int32(0), 0, 1)}
	if s.rarely(3) {
		first.RepartitionSinkTopics = []string{"repartition" + n}
		t.Subtopologies = []walkSubtopology{{SubtopologyID: "1", RepartitionSourceTopics: []kmsg.TopicInfo{{Topic: "repartition" + n}}, StateChangelogTopics: changelog}}
	} else if !s.rarely(4) {
		first.StateChangelogTopics = changelog
	}
	t.Subtopologies = append(t.Subtopologies, first)
	return t
}

// wildTopology needs new internal topics, and may be wrong in many ways.
func (s *streamsWalk) wildTopology() *kmsg.StreamsGroupHeartbeatRequestTopology {
	r := s.random
	name := func(kind string) string {
		if s.serial++; s.rarely(12) {
			return kind + pick(r, "1", "2", "4")
		}
		return fmt.Sprint(kind, "-", s.serial)
	}
	subtopologies := make([]walkSubtopology, 1+r.IntN(3))
	for i := range subtopologies {
		one := &subtopologies[i]
		one.SubtopologyID = fmt.Sprint(i)
		var all kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
		for j := range int16(pick(r, 1, 1, 2, 0, 0)) {
			one.SourceTopics = append(one.SourceTopics, pick(r, "in1", "in2", "in2", "in4"))
			all.SourceTopics = append(all.SourceTopics, j)
		}
		if s.rarely(15) {
			one.SourceTopics = append(one.SourceTopics, pick(r, "nowhere", "nowhere", "a b", "__consumer_offsets"))
		}
		for j := int16(0); len(subtopologies) > 1 && j < 2 && (len(one.SourceTopics)+int(j) == 0 || s.rarely(3)); j++ {
			topic := kmsg.TopicInfo{Topic: name("repartition"), NumPartitions: pick(r, int32(0), 0, 0, 2, 3)}
			writer := &subtopologies[(i+1+r.IntN(len(subtopologies)-1))%len(subtopologies)]
			writer.RepartitionSinkTopics = append(writer.RepartitionSinkTopics, topic.Topic)
			one.RepartitionSourceTopics, all.RepartitionSourceTopics = append(one.RepartitionSourceTopics, topic), append(all.RepartitionSourceTopics, j)
		}
		if s.rarely(2) {
			one.CopartitionGroups = append(one.CopartitionGroups, all)
		}
		if s.rarely(2) {
			one.StateChangelogTopics = []kmsg.TopicInfo{{Topic: name("log")}}
			if s.rarely(15) {
				one.StateChangelogTopics[0].NumPartitions = 1
			}
		}
		if s.rarely(30) {
			one.SourceTopicRegex = []string{"in.*"}
		}
	}
	return &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: subtopologies}
}

func (s *streamsWalk) heartbeat(a *actor) error {
	r, m := s.random, s.members[a]
	if a.consumer.epoch <= 0 && !s.rarely(3) { // small groups have more in common on both sides
		a = pick(r, s.actors[:2]...)
		m = s.members[a]
	}
	q := kmsg.NewPtrStreamsGroupHeartbeatRequest()
	q.Version, q.Group, q.RebalanceTimeoutMillis, q.InstanceID = s.version(0, 1), s.group, -1, a.instance
	q.MemberID, q.MemberEpoch, q.EndpointInformationEpoch = a.consumerID(0, s.someID(), s.other()), a.consumer.epoch, m.endpointEpoch
	none := []kmsg.TaskIDs{}
	if s.rarely(8) {
		q.MemberEpoch += pick(r, int32(-1), 1)
	}
	switch {
	case s.rarely(12):
		q.MemberEpoch = pick(r, int32(-1), -1, -2, -2, -3)
	case a.consumer.epoch <= 0 || s.rarely(15):
		q.MemberEpoch, q.RebalanceTimeoutMillis, q.ProcessID, q.Topology = 0, walkTimeoutMs, &m.process, s.topology
		q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = none, none, none
		s.sayMore(q, a)
	case !s.rarely(4):
		q.ActiveTasks, q.StandbyTasks, q.WarmupTasks = append(none, m.tasks[0]...), append(none, m.tasks[1]...), append(none, m.tasks[2]...)
	}
	if s.rarely(10) {
		s.sayMore(q, a)
	}
	if s.rarely(6) {
		s.spoil(q)
	}
	if q.MemberEpoch < 0 { // only kaas checks them
		q.TaskOffsets, q.TaskEndOffsets = nil, nil
	}
	return s.send(a, q)
}

// send does what a client does with the answer. Kafka forgets the task offsets and the shutdown request
// of the join that makes a group, so a second heartbeat repeats them.
func (s *streamsWalk) send(a *actor, q *kmsg.StreamsGroupHeartbeatRequest) error {
	before, err := s.described(1)
	if err != nil {
		return err
	}
	s.founding = before.ErrorCode != 0
	answers, err := s.exchange(a, q)
	s.founding = false
	after, describeErr := s.described(1)
	if describeErr != nil {
		return describeErr
	}
	if why := knownFault(before, after, q); why != "" && (err != nil || answers[1].(*kmsg.StreamsGroupHeartbeatResponse).ErrorCode == 0) {
		return errEnd{why}
	}
	if err != nil {
		return err
	}
	k, m := answers[1].(*kmsg.StreamsGroupHeartbeatResponse), s.members[a]
	if k.ErrorCode != 0 {
		return nil
	}
	if k.MemberID == a.symbol {
		a.consumer.epoch, m.endpointEpoch = k.MemberEpoch, k.EndpointInformationEpoch
		if k.ActiveTasks != nil {
			m.tasks = [3][]kmsg.TaskIDs{k.ActiveTasks, k.StandbyTasks, k.WarmupTasks}
		}
	}
	if slices.ContainsFunc(k.Status, func(s kmsg.StreamsGroupHeartbeatResponseStatus) bool { return s.StatusCode == 3 }) {
		if err := s.awaitInternalTopics(); err != nil {
			return err
		}
	}
	if before.ErrorCode == 0 {
		return nil
	}
	again := *q
	again.MemberEpoch, again.Topology, again.ActiveTasks, again.StandbyTasks, again.WarmupTasks = k.MemberEpoch, nil, nil, nil, nil
	return s.send(a, &again)
}

// knownFault says why Kafka's group is wrong after it has accepted a heartbeat, or returns "".
func knownFault(before, after *kmsg.StreamsGroupDescribeResponseGroup, q *kmsg.StreamsGroupHeartbeatRequest) string {
	var inGroup, replaces, moves, standbys bool
	for _, m := range before.Members {
		if m.MemberID == q.MemberID {
			inGroup, moves = true, q.ProcessID != nil && *q.ProcessID != m.ProcessID
		} else if q.InstanceID != nil && quoted(m.InstanceID) == quoted(q.InstanceID) {
			replaces = q.MemberEpoch == 0 && m.MemberEpoch == -2
		}
	}
	for _, m := range slices.Concat(before.Members, after.Members) {
		standbys = standbys || len(m.Assignment.StandbyTasks) > 0
	}
	switch {
	case inGroup && replaces:
		return "known: a member replaces a static one, and Kafka leaves its own tasks unassigned"
	case moves && standbys:
		return "known: a member changes its process, and Kafka overlooks a second holder of a task there"
	}
	return ""
}

// joinClassic ends the walk where Kafka refuses a classic join and drops the empty streams group for it.
func (s *streamsWalk) joinClassic(a *actor) error {
	if err := joinSomehow(s.randomWalk, a); err != nil {
		return err
	}
	ours, err := s.described(0)
	if err != nil || ours.State != "Empty" {
		return err
	}
	// Kafka writes no record for that, so it may still describe the group.
	return errEnd{"known: a refused classic join makes Kafka drop an empty streams group"}
}

func (s *streamsWalk) sayMore(q *kmsg.StreamsGroupHeartbeatRequest, a *actor) {
	r := s.random
	q.RackID = pick(r, nil, nil, ptr("r1"), ptr("r2"))
	q.UserEndpoint = pick(r, nil, &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: a.symbol, Port: pick(r, uint16(1), 1, 40_000)})
	q.ClientTags = pick(r, nil, []kmsg.StreamsGroupHeartbeatRequestClientTag{}, []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: pick(r, "a", "b")}})
	if s.rarely(4) {
		q.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: pick(r, "0", "0", "9"), Partition: r.Int32N(2), Offset: r.Int64N(1000)}}
		q.TaskEndOffsets = pick(r, nil, q.TaskOffsets)
	}
}

// spoil changes one field to something that a good client rarely or never sends.
func (s *streamsWalk) spoil(q *kmsg.StreamsGroupHeartbeatRequest) {
	r := s.random
	tasks := []kmsg.TaskIDs{{SubtopologyID: pick(r, "0", "0", "9"), Partitions: pick(r, []int32{0}, []int32{0, 1}, []int32{9}, []int32{-1}, nil)}}
	pick(r,
		func() { q.InstanceID = pick(r, nil, ptr("i0"), ptr("i1"), ptr("")) },
		func() { q.InstanceID = pick(r, nil, ptr("i0"), ptr("i1")) },
		func() { q.RackID = ptr("") },
		func() { q.RebalanceTimeoutMillis = pick(r, int32(-1), walkTimeoutMs+1) },
		func() { q.ProcessID = ptr("other") },
		func() { q.Topology = pick(r, nil, s.topology, s.someTopology()) },
		func() {
			q.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Epoch: 1 - s.topology.Epoch, Subtopologies: s.topology.Subtopologies}
		},
		func() { q.ActiveTasks = pick(r, nil, tasks, []kmsg.TaskIDs{}) },
		func() { q.StandbyTasks = pick(r, nil, tasks, []kmsg.TaskIDs{}) },
		func() { q.WarmupTasks = pick(r, nil, tasks) },
		func() { q.TaskOffsets = make([]kmsg.TaskOffset, 2) },
		func() { q.EndpointInformationEpoch = pick(r, int32(-1), 0, 99) },
		func() { q.ShutdownApplication = true },
	)()
}

func (s *streamsWalk) leaveAll(*actor) error {
	for _, a := range s.actors {
		a.consumer = consumerMember{}
		if _, err := s.exchange(a, &kmsg.StreamsGroupHeartbeatRequest{Group: s.group, MemberID: a.symbol, MemberEpoch: -1}); err != nil {
			return err
		}
	}
	return nil
}

func (s *streamsWalk) describe(a *actor) error {
	q := &kmsg.StreamsGroupDescribeRequest{Version: s.version(0, 1), IncludeAuthorizedOperations: s.rarely(2), IncludeTopologyDescription: s.rarely(2)}
	q.Groups = pick(s.random, []string{s.group}, []string{s.group}, []string{"nobody"}, []string{""}, nil)
	_, err := s.exchange(a, q)
	return err
}

func (s *streamsWalk) updateDescription(a *actor) error {
	_, err := s.exchange(a, &kmsg.StreamsGroupTopologyDescriptionUpdateRequest{
		Group: pick(s.random, s.group, s.group, "nobody", ""), MemberID: a.consumerID(0, s.someID(), s.other()), TopologyEpoch: s.random.Int32N(2),
	})
	return err
}

func (s *streamsWalk) configure(*actor) error {
	setting := pick(s.random, [2]string{"streams.num.standby.replicas", "0"}, [2]string{"streams.num.standby.replicas", "1"},
		[2]string{"streams.rack.aware.assignment.tags", "zone"}, [2]string{"streams.heartbeat.interval.ms", "6000"})
	s.setConfig(setting[0], setting[1])
	return nil
}

func (s *streamsWalk) setConfig(key, value string) {
	s.trace = append(s.trace, key+"="+value)
	for side := range sides {
		setGroupConfig(s.t, s.observer.conns[side], s.group, key, value)
	}
	s.awaitPublished()
}

// awaitPublished returns when Kafka's coordinator knows of all changes so far. Kafka publishes one
// change after the other, so it is enough to see a later one.
func (s *streamsWalk) awaitPublished() {
	s.serial++
	conn, key, value := s.observer.conns[1], "streams.session.timeout.ms", fmt.Sprint(100_000+s.serial)
	setGroupConfig(s.t, conn, "published", key, value)
	q := &kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "published", ConfigNames: []string{key}}}}
	eventually(s.t, walkPatience, func() error {
		if configs := exchange(s.t, conn, q).(*kmsg.DescribeConfigsResponse).Resources[0].Configs; len(configs) != 1 || *configs[0].Value != value {
			return fmt.Errorf("%s is not %s yet", key, value)
		}
		return nil
	})
}

// awaitInternalTopics waits until both have created them, and compares their partition counts.
func (s *streamsWalk) awaitInternalTopics() error {
	created := [2]map[string]int{{}, {}}
	for side := range sides {
		group, err := s.described(side)
		if err != nil {
			return err
		}
		for _, subtopology := range group.Topology.Subtopologies {
			for _, topic := range slices.Concat(subtopology.RepartitionSourceTopics, subtopology.StateChangelogTopics) {
				eventually(s.t, walkPatience, func() error {
					q := &kmsg.MetadataRequest{Version: 9, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic.Topic}}}
					created[side][topic.Topic] = len(exchange(s.t, s.observer.conns[side], q).(*kmsg.MetadataResponse).Topics[0].Partitions)
					if created[side][topic.Topic] == 0 {
						return fmt.Errorf("%s does not create %s:\n%s", sides[side], topic.Topic, strings.Join(s.trace, "\n"))
					}
					return nil
				})
			}
		}
	}
	if !maps.Equal(created[0], created[1]) {
		return fmt.Errorf("DIFFERENCE: kaas creates %v, Kafka %v", created[0], created[1])
	}
	s.awaitPublished()
	return nil
}

func (s *streamsWalk) described(side int) (*kmsg.StreamsGroupDescribeResponseGroup, error) {
	r, err := s.at(side, &kmsg.StreamsGroupDescribeRequest{Version: 1, Groups: []string{s.group}})
	if err != nil {
		return nil, fmt.Errorf("%s does not answer: %w", sides[side], err)
	}
	evenStreams(r)
	return &r.(*kmsg.StreamsGroupDescribeResponse).Groups[0], nil
}

// exchange compares the answers to a request, and then the descriptions of the group.
func (s *streamsWalk) exchange(a *actor, q kmsg.Request) (answers [2]kmsg.Response, err error) {
	s.requests++
	s.trace = append(s.trace, fmt.Sprintf("%s %s %s", a.symbol, kmsg.NameForKey(q.Key()), terse(q)))
	var groups [2]*kmsg.StreamsGroupDescribeResponseGroup
	for side := range sides {
		if answers[side], err = s.at(side, q); err != nil {
			return answers, fmt.Errorf("%s does not answer: %w", sides[side], err)
		}
		evenStreams(answers[side])
		if groups[side], err = s.described(side); err != nil {
			return answers, err
		}
	}
	s.trace = append(s.trace, "   <- "+terse(answers[1]))
	if k, ok := answers[1].(*kmsg.StreamsGroupHeartbeatResponse); ok && k.ErrorCode == -1 {
		return answers, errEnd{"known: UNKNOWN_SERVER_ERROR of Kafka"}
	}
	if q, ok := q.(*kmsg.StreamsGroupHeartbeatRequest); ok {
		dropRepetitions(q, answers[0].(*kmsg.StreamsGroupHeartbeatResponse), answers[1].(*kmsg.StreamsGroupHeartbeatResponse), groups[1])
	}
	if anotherTarget(groups) {
		return answers, errEnd{"known: the same tasks go to other members"}
	}
	if s.founding {
		groups[0] = groups[1]
	}
	dropUndecidedCounts(groups)
	if ours, ok := answers[0].(*kmsg.StreamsGroupDescribeResponse); ok {
		for i, theirs := 0, answers[1].(*kmsg.StreamsGroupDescribeResponse); i < min(len(ours.Groups), len(theirs.Groups)); i++ {
			dropUndecidedCounts([2]*kmsg.StreamsGroupDescribeResponseGroup{&ours.Groups[i], &theirs.Groups[i]})
		}
	}
	for _, both := range [][2]any{{answers[0], answers[1]}, {groups[0], groups[1]}} {
		if ours, theirs := asJSON(both[0]), asJSON(both[1]); ours != theirs {
			s.trace = append(s.trace, "   kaas: "+terse(groups[0]), "   Kafka: "+terse(groups[1]))
			from := 0
			for from < min(len(ours), len(theirs)) && ours[from] == theirs[from] {
				from++
			}
			from = max(0, from-100)
			return answers, fmt.Errorf("DIFFERENCE\n kaas …%.400s\nKafka …%.400s", ours[from:], theirs[from:])
		}
	}
	return answers, nil
}

// dropRepetitions removes what kaas tells on purpose and Kafka does not: the assignment to a member that
// reports other tasks, and the endpoints at a join.
func dropRepetitions(q *kmsg.StreamsGroupHeartbeatRequest, ours, theirs *kmsg.StreamsGroupHeartbeatResponse, group *kmsg.StreamsGroupDescribeResponseGroup) {
	told := taskNames(kmsg.StreamsAssignment{ActiveTasks: ours.ActiveTasks, StandbyTasks: ours.StandbyTasks, WarmupTasks: ours.WarmupTasks})
	for _, m := range group.Members {
		if m.MemberID == q.MemberID && q.ActiveTasks != nil && theirs.ActiveTasks == nil && slices.Equal(told, taskNames(m.Assignment)) {
			ours.ActiveTasks, ours.StandbyTasks, ours.WarmupTasks = nil, nil, nil
		}
	}
	if len(q.TaskOffsets) == 2 && ours.ErrorCode == 42 && theirs.ErrorCode != 0 {
		ours.ErrorCode = theirs.ErrorCode // of two faults, kaas finds duplicate offsets first
	}
	if q.MemberEpoch == 0 && ours.EndpointInformationEpoch == 0 && theirs.EndpointInformationEpoch <= 1 {
		ours.PartitionsByUserEndpoint, theirs.PartitionsByUserEndpoint, theirs.EndpointInformationEpoch = nil, nil, 0
	}
}

// dropUndecidedCounts removes the partition counts of internal topics if Kafka describes the topology
// as it was sent, which it does until the group's second write.
func dropUndecidedCounts(groups [2]*kmsg.StreamsGroupDescribeResponseGroup) {
	if groups[0].Topology == nil || groups[1].Topology == nil {
		return
	}
	undecided := strings.Contains(asJSON(groups[1].Topology), "NumPartitions:0")
	for _, g := range groups {
		for i := range g.Topology.Subtopologies {
			s := &g.Topology.Subtopologies[i]
			s.SourceTopics, s.RepartitionSinkTopics = slices.Compact(s.SourceTopics), slices.Compact(s.RepartitionSinkTopics)
			for _, topics := range [][]kmsg.TopicInfo{s.RepartitionSourceTopics, s.StateChangelogTopics} {
				for j := 0; undecided && j < len(topics); j++ {
					topics[j].NumPartitions = 0
				}
			}
		}
	}
}

// anotherTarget reports whether both have assigned the same tasks to the same members in the same
// epoch, but differently. The assignors break ties in their own ways.
func anotherTarget(groups [2]*kmsg.StreamsGroupDescribeResponseGroup) bool {
	var targets [2]map[string]string
	var tasks [2][]string
	for side, g := range groups {
		targets[side] = map[string]string{}
		for _, m := range g.Members {
			targets[side][m.MemberID] = asJSON(m.TargetAssignment)
			tasks[side] = append(tasks[side], taskNames(m.TargetAssignment)...)
		}
		slices.Sort(tasks[side])
	}
	return groups[0].AssignmentEpoch == groups[1].AssignmentEpoch && slices.Equal(tasks[0], tasks[1]) && !maps.Equal(targets[0], targets[1]) &&
		slices.Equal(slices.Sorted(maps.Keys(targets[0])), slices.Sorted(maps.Keys(targets[1])))
}

func taskNames(a kmsg.StreamsAssignment) (names []string) {
	for role, set := range [][]kmsg.TaskIDs{a.ActiveTasks, a.StandbyTasks, a.WarmupTasks} {
		for _, ids := range set {
			for _, p := range ids.Partitions {
				names = append(names, fmt.Sprintf("%d %s_%d", role, ids.SubtopologyID, p))
			}
		}
	}
	return names
}

// evenStreams removes messages, and sorts what Kafka lists in the order of a hash table.
func evenStreams(response kmsg.Response) {
	switch r := response.(type) {
	case *kmsg.StreamsGroupTopologyDescriptionUpdateResponse:
		r.ErrorMessage = nil
	case *kmsg.StreamsGroupHeartbeatResponse:
		r.ErrorMessage = nil
		for i := range r.Status {
			r.Status[i].StatusDetail = ""
		}
		sortByJSON(r.ActiveTasks, r.StandbyTasks, r.WarmupTasks)
		for _, endpoint := range r.PartitionsByUserEndpoint {
			sortByJSON(endpoint.ActivePartitions)
			sortByJSON(endpoint.StandbyPartitions)
		}
		sortByJSON(r.PartitionsByUserEndpoint)
	case *kmsg.StreamsGroupDescribeResponse:
		for i := range r.Groups {
			r.Groups[i].ErrorMessage = nil
			for j := range r.Groups[i].Members {
				m := &r.Groups[i].Members[j]
				if m.InstanceID != nil { // Kafka forgets them when the instance returns
					m.TaskOffsets, m.TaskEndOffsets = nil, nil
				}
				sortByJSON(m.Assignment.ActiveTasks, m.Assignment.StandbyTasks, m.TargetAssignment.ActiveTasks, m.TargetAssignment.StandbyTasks)
			}
			sortByJSON(r.Groups[i].Members)
		}
	}
}

func sortByJSON[T any](lists ...[]T) {
	for _, list := range lists {
		slices.SortFunc(list, func(a, b T) int { return cmp.Compare(asJSON(a), asJSON(b)) })
	}
}

func asJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // messages are plain data
	}
	return strings.NewReplacer(`,"UnknownTags":{}`, "", `"`, "").Replace(string(text))
}

var unsetField = regexp.MustCompile(`,\w+:(null|false)`)

func terse(message any) string { return unsetField.ReplaceAllString(asJSON(message), "") }
