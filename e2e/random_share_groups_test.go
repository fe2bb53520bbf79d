//go:build e2e

package e2e

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/harness"
	"kaas/internal/testkit/testutil"
)

var shareGroupSettings = []string{
	"group.share.assignment.interval.ms=0", "group.share.assignor.offload.enable=false", "group.share.max.size=3",
	"group.share.session.timeout.ms=600000", "group.share.max.session.timeout.ms=600000",
	"share.coordinator.state.topic.num.partitions=1", "share.coordinator.append.linger.ms=0",
}

// TestRandomShareGroupsAsKafka walks through the membership and the offsets of share groups.
func TestRandomShareGroupsAsKafka(t *testing.T) {
	t.Parallel()
	needJava(t)
	testutil.Nightly(t, "some minutes")
	settings := slices.Concat(walkSettings, shareGroupSettings)
	brokers := [2]*harness.Broker{startBroker(t, settings...), startReference(t, settings...)}
	(&groupPair{pair: newPair(t, brokers, "first", 1), group: "first"}).awaitCoordinators(t)
	var s *shareGroupWalk
	step := func(do func(*shareGroupWalk, *actor) error) func(*randomWalk, *actor) error {
		return func(w *randomWalk, a *actor) error {
			if s.randomWalk == nil {
				// Most walks begin without the classic group that every walk is given.
				if s.randomWalk = w; !w.rarely(10) {
					return w.ask(a, "DeleteGroups", func(int) kmsg.Request { return &kmsg.DeleteGroupsRequest{Version: 2, Groups: []string{w.group}} })
				}
			}
			return do(s, a)
		}
	}
	walkAll(t, brokers, func() []*pair {
		s = &shareGroupWalk{t: t, brokers: brokers, epochs: map[string]int32{}, counts: map[string]int32{}}
		var topics []*pair
		for _, count := range []int32{4, 1} {
			topics = append(topics, newPair(t, brokers, fmt.Sprint("share-", count, "-", time.Now().UnixNano()), count))
			s.counts[topics[len(topics)-1].topic] = count
		}
		return topics
	}, "share-groups", 100, []operation{
		{"ShareGroupHeartbeat", 40, step((*shareGroupWalk).heartbeat)}, {"all leave", 5, step((*shareGroupWalk).allLeave)},
		{"ShareGroupDescribe", 10, step((*shareGroupWalk).describe)}, {"DescribeShareGroupOffsets", 12, step((*shareGroupWalk).describeOffsets)},
		{"AlterShareGroupOffsets", 8, step((*shareGroupWalk).alterOffsets)}, {"DeleteShareGroupOffsets", 6, step((*shareGroupWalk).deleteOffsets)},
		{"another API", 14, step((*shareGroupWalk).otherAPI)}, {"topic change", 2, step((*shareGroupWalk).changeTopic)},
	})
}

type shareGroupWalk struct {
	*randomWalk
	t       *testing.T
	brokers [2]*harness.Broker
	epochs  map[string]int32 // of members
	counts  map[string]int32 // partitions of topics
}

// askShareGroup sends a request to both brokers and compares the answers after even, which returns what is comparable.
func askShareGroup[R kmsg.Response](s *shareGroupWalk, q kmsg.Request, even func(side int, r R) any) (last R, err error) {
	asked, _ := json.Marshal(q)
	s.trace, s.requests = append(s.trace, fmt.Sprintf("%T %s", q, asked)), s.requests+1
	var texts [2]string
	for side := range sides {
		r, err := s.at(side, q)
		if err != nil {
			return last, fmt.Errorf("%s: %w", sides[side], err)
		}
		last = r.(R)
		text, _ := json.Marshal(even(side, last))
		texts[side] = string(text)
	}
	s.trace = append(s.trace, "   <- "+texts[1])
	if texts[0] != texts[1] {
		return last, fmt.Errorf("DIFFERENCE\n kaas %s\nKafka %s", texts[0], texts[1])
	}
	return last, nil
}

// evenID replaces a topic id by the topic's place in the walk.
func (s *shareGroupWalk) evenID(side int, id *[16]byte) {
	if i := slices.IndexFunc(s.topics, func(p *pair) bool { return p.ids[side] == *id }); i >= 0 {
		*id = [16]byte{byte(i + 1)}
	}
}

func (s *shareGroupWalk) someGroup() string {
	if s.rarely(15) {
		return pick(s.random, "", " ")
	}
	return s.group
}

func (s *shareGroupWalk) someTopics() []string {
	a, b := s.topics[0].topic, s.topics[1].topic
	return pick(s.random, []string{a}, []string{a}, []string{b}, []string{b, a}, []string{a, b}, []string{"nowhere", a}, []string{"nowhere"}, []string{})
}

func (s *shareGroupWalk) heartbeat(a *actor) error {
	r := s.random
	q := &kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: s.someGroup(), MemberID: a.symbol, MemberEpoch: s.epochs[a.symbol]}
	if s.rarely(5) {
		q.MemberEpoch = pick(r, q.MemberEpoch-1, q.MemberEpoch-2, q.MemberEpoch+1, 0, -1, -1, -2)
	}
	if s.rarely(20) {
		q.MemberID = pick(r, "", " ", strings.Repeat("x", 37))
	}
	if q.MemberEpoch == 0 && !s.rarely(15) || s.rarely(4) {
		q.SubscribedTopicNames, q.RackID = s.someTopics(), pick(r, nil, nil, nil, nil, ptr("r1"), ptr("r1"), ptr("r2"), ptr(""))
	}
	return s.sendHeartbeat(q)
}

// sendHeartbeat leaves out which partitions a member has: Kafka chooses them in the order of hash tables.
// describe compares how they are spread.
func (s *shareGroupWalk) sendHeartbeat(q *kmsg.ShareGroupHeartbeatRequest) error {
	r, err := askShareGroup(s, q, func(_ int, r *kmsg.ShareGroupHeartbeatResponse) any {
		r.ErrorMessage = nil
		switch {
		case q.SubscribedTopicNames == nil && r.MemberEpoch != s.epochs[q.MemberID]:
			r.Assignment = nil
		case r.Assignment != nil && len(r.Assignment.TopicPartitions) > 0:
			r.Assignment.TopicPartitions = make([]kmsg.ShareGroupHeartbeatResponseAssignmentTopicPartition, 1)
		}
		return r
	})
	if err != nil || r.ErrorCode != 0 {
		return err
	}
	if s.epochs[q.MemberID] = r.MemberEpoch; r.MemberEpoch < 0 {
		delete(s.epochs, q.MemberID)
		return nil
	}
	g, err := s.group0()
	if err != nil {
		return err
	}
	wanted := map[string]int32{}
	for _, m := range g.Members {
		for _, topic := range m.SubscribedTopicNames {
			wanted[topic] = s.counts[topic]
		}
	}
	return s.await("initialize the subscribed partitions", func(have map[string]int32) bool {
		for topic, count := range wanted {
			if have[topic] < count {
				return false
			}
		}
		return true
	})
}

// group0 is the group on kaas.
func (s *shareGroupWalk) group0() (*kmsg.ShareGroupDescribeResponseGroup, error) {
	r, err := s.at(0, &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{s.group}})
	if err != nil {
		return nil, err
	}
	return &r.(*kmsg.ShareGroupDescribeResponse).Groups[0], nil
}

// await waits until the numbers of initialized partitions are equal and as wanted. Both brokers
// initialize after they have answered.
func (s *shareGroupWalk) await(what string, wanted func(counts map[string]int32) bool) error {
	for deadline := time.Now().Add(4 * walkPatience); ; time.Sleep(walkGlance) {
		var have [2]map[string]int32
		for side := range sides {
			r, err := s.at(side, &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: s.group}}})
			if err != nil {
				return err
			}
			have[side] = map[string]int32{}
			for _, topic := range r.(*kmsg.DescribeShareGroupOffsetsResponse).Groups[0].Topics {
				have[side][topic.Topic] = int32(len(topic.Partitions))
			}
		}
		if maps.Equal(have[0], have[1]) && wanted(have[0]) {
			return nil
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("the brokers do not %s: kaas %v, Kafka %v", what, have[0], have[1])
		}
	}
}

func (s *shareGroupWalk) allLeave(*actor) error {
	for _, id := range slices.Sorted(maps.Keys(s.epochs)) {
		if err := s.sendHeartbeat(&kmsg.ShareGroupHeartbeatRequest{Version: 1, GroupID: s.group, MemberID: id, MemberEpoch: -1}); err != nil {
			return err
		}
	}
	return nil
}

// describe compares how many members have each partition, once all are in the newest epoch.
func (s *shareGroupWalk) describe(*actor) error {
	q := &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{s.someGroup()}, IncludeAuthorizedOperations: s.rarely(2)}
	_, err := askShareGroup(s, q, func(_ int, r *kmsg.ShareGroupDescribeResponse) any {
		g, holders := &r.Groups[0], map[string]int{}
		g.ErrorMessage = nil
		slices.SortFunc(g.Members, func(a, b kmsg.ShareGroupDescribeResponseGroupMember) int { return cmp.Compare(a.MemberID, b.MemberID) })
		settled := !slices.ContainsFunc(g.Members, func(m kmsg.ShareGroupDescribeResponseGroupMember) bool { return m.MemberEpoch != g.GroupEpoch })
		for i := range g.Members {
			m := &g.Members[i]
			slices.Sort(m.SubscribedTopicNames)
			for _, topic := range m.Assignment.TopicPartitions {
				for j := 0; settled && j < len(topic.Partitions); j++ {
					holders[fmt.Sprint(topic.Topic, "/", topic.Partitions[j])]++
				}
			}
			m.Assignment.TopicPartitions = nil
		}
		return []any{r, holders}
	})
	return err
}

func (s *shareGroupWalk) somePartitions() []int32 {
	return pick(s.random, []int32{0}, []int32{0, 1}, []int32{0, 1, 2, 3}, []int32{3, 9}, []int32{})
}

func (s *shareGroupWalk) describeOffsets(*actor) error {
	asked := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: s.group}
	if s.rarely(2) {
		asked.Topics = []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{}
		for _, topic := range s.someTopics() {
			// For a partition that a topic does not have, Kafka asks its share coordinator again and again.
			partitions := slices.DeleteFunc(append([]int32{0}, s.somePartitions()...), func(p int32) bool { return p >= max(s.counts[topic], 1) })
			asked.Topics = append(asked.Topics, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: topic, Partitions: slices.Compact(partitions)})
		}
	}
	q := &kmsg.DescribeShareGroupOffsetsRequest{Version: s.version(0, 1), Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{asked}}
	_, err := askShareGroup(s, q, func(side int, r *kmsg.DescribeShareGroupOffsetsResponse) any {
		topics := r.Groups[0].Topics
		slices.SortFunc(topics, func(a, b kmsg.DescribeShareGroupOffsetsResponseGroupTopic) int { return cmp.Compare(a.Topic, b.Topic) })
		for i := range topics {
			s.evenID(side, &topics[i].TopicID)
			slices.SortFunc(topics[i].Partitions, func(a, b kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition) int {
				return cmp.Compare(a.Partition, b.Partition)
			})
		}
		return r
	})
	return err
}

func (s *shareGroupWalk) alterOffsets(*actor) error {
	q := &kmsg.AlterShareGroupOffsetsRequest{GroupID: pick(s.random, s.group, s.group, s.group, s.group, "")}
	for _, name := range s.someTopics() {
		topic := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: name}
		// Partition 0 always exists. For a topic without one that does, Kafka records an empty list.
		for _, p := range slices.Compact(append([]int32{0}, s.somePartitions()...)) {
			topic.Partitions = append(topic.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: p, StartOffset: pick(s.random, int64(0), 0, 7, -1)})
		}
		q.Topics = append(q.Topics, topic)
	}
	_, err := askShareGroup(s, q, func(side int, r *kmsg.AlterShareGroupOffsetsResponse) any {
		r.ErrorMessage = nil
		slices.SortFunc(r.Topics, func(a, b kmsg.AlterShareGroupOffsetsResponseTopic) int { return cmp.Compare(a.Topic, b.Topic) })
		for i := range r.Topics {
			s.evenID(side, &r.Topics[i].TopicID)
			for j := range r.Topics[i].Partitions {
				r.Topics[i].Partitions[j].ErrorMessage = nil
			}
		}
		return r
	})
	if err != nil {
		return err
	}
	return s.await("agree on the altered partitions", func(map[string]int32) bool { return true })
}

func (s *shareGroupWalk) deleteOffsets(*actor) error {
	q := &kmsg.DeleteShareGroupOffsetsRequest{GroupID: s.someGroup()}
	for _, name := range s.someTopics() {
		q.Topics = append(q.Topics, kmsg.DeleteShareGroupOffsetsRequestTopic{Topic: name})
	}
	_, err := askShareGroup(s, q, func(side int, r *kmsg.DeleteShareGroupOffsetsResponse) any {
		r.ErrorMessage = nil
		slices.SortFunc(r.Topics, func(a, b kmsg.DeleteShareGroupOffsetsResponseTopic) int { return cmp.Compare(a.Topic, b.Topic) })
		for i := range r.Topics {
			s.evenID(side, &r.Topics[i].TopicID)
			r.Topics[i].ErrorMessage = nil
		}
		return r
	})
	return err
}

// otherAPI sends a request of another group type to a share group, or deletes the group.
func (s *shareGroupWalk) otherAPI(a *actor) error {
	g, err := s.group0()
	if err != nil {
		return err
	}
	if g.ErrorCode != 0 {
		return deleteSomehow(s.randomWalk, a)
	}
	consumer := func(w *randomWalk, a *actor) error { return heartbeatSomehow(w, a, own) }
	return pick(s.random, deleteSomehow, deleteSomehow, listSomehow, describeSomehow, describeConsumersSomehow, consumer,
		joinSomehow, syncSomehow, beatSomehow, leaveSomehow, commitSomehow, fetchSomehow, deleteOffsetsSomehow)(s.randomWalk, a)
}

// changeTopic adds a partition to the second topic, or creates that topic again.
func (s *shareGroupWalk) changeTopic(*actor) error {
	topic, grows := s.topics[1], s.rarely(2)
	s.trace = append(s.trace, fmt.Sprintf("topic %s changes; grows %v", topic.topic, grows))
	s.counts[topic.topic]++
	for _, b := range s.brokers {
		admin, ctx := b.Admin(s.t), testContext(s.t)
		if grows {
			added, err := admin.CreatePartitions(ctx, 1, topic.topic)
			must(s.t, cmp.Or(err, added.Error()))
		} else {
			_, err := admin.DeleteTopic(ctx, topic.topic)
			must(s.t, err)
		}
	}
	if !grows {
		*topic = *newPair(s.t, s.brokers, topic.topic, s.counts[topic.topic])
	}
	// Kafka's group coordinator has seen a change by the time that a later topic is served.
	newPair(s.t, s.brokers, fmt.Sprint("later-", time.Now().UnixNano()), 1)
	return s.fence()
}
