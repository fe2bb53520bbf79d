package group

import (
	"cmp"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/meta"
)

// advance brings the group up to date and the member as far towards the plan as it
// can go: a new epoch when subscriptions, the assignor or topics have changed, a plan for it, and
// the member's next step.
func (m *Machine) advance(t *coord.Turn, c *consumerGroup, mem *consumerMember, changed bool, owned []ownedTopic, allowed TopicFilter) *refusal {
	image := m.image()
	if err := m.raiseEpoch(t, c, image, changed, allowed); err != nil {
		return err
	}
	if c.assignmentDue(t, m.config.assignmentIntervalMs(c.id)) {
		if err := m.makePlan(t, c, image); err != nil {
			return err
		}
	}
	return m.reconcile(t, c, mem, image, owned)
}

// newConsumerEpoch is where a group begins, as in Kafka 4.4: its first subscription
// gives it the next one.
const newConsumerEpoch = 1

// raiseEpoch gives the group a new epoch when its subscriptions or its assignor have changed, or
// when the topics behind them have since the last look.
func (m *Machine) raiseEpoch(t *coord.Turn, c *consumerGroup, image *meta.Image, changed bool, allowed TopicFilter) *refusal {
	if (changed || len(c.regexes) > 0 || c.seen.refused) && m.refreshRegexes(t, c, image, changed, allowed) {
		changed = true
	}
	if !changed && c.epoch > 0 && c.seen.image == image {
		return nil
	}
	hash := c.subscriptionHash(image, nil)
	c.seen.image = image
	epoch := max(c.epoch, newConsumerEpoch)
	if changed || hash != c.metadataHash {
		epoch++
	}
	if epoch == c.epoch {
		return nil
	}
	m.logger.Info("consumer group epoch increased", "group", c.id, "epoch", epoch, "members", len(c.members), "membersChanged", changed)
	return m.emit(t, c.id, consumerEpochRecord(c.id, epoch, hash))
}

// makePlan assigns the partitions of all subscribed topics to the members, for the
// group's epoch. A large plan is made outside the shard, whose other groups would wait
// for it, and adopted in a later turn; the members go on by the old one until then.
func (m *Machine) makePlan(t *coord.Turn, c *consumerGroup, image *meta.Image) *refusal {
	members, extraBytes, fits := m.assignorMembers(c, image)
	p := &assignor.Plan{Epoch: c.epoch, Assignor: m.assignorName(c), Members: members}
	if partitions := partitionCount(image); fits && p.Size(partitions) <= m.config.planInTurn() {
		p.Make(partitions)
		return m.adoptPlan(t, c, p)
	}
	if c.assignmentEpoch == 0 {
		// The first member is told an epoch, with nothing in it: 0 would be another join.
		if err := m.emit(t, c.id, consumerPlanRecord(c.id, newConsumerEpoch, 0)); err != nil {
			return err
		}
	}
	if !fits {
		return nil // a later heartbeat tries again
	}
	c.planning = true
	m.offloadCounted(t, extraBytes, func() { p.Make(partitionCount(image)) }, func(t *coord.Turn) {
		if !c.installed() {
			return // it is another group now
		}
		c.planning = false
		if p.Epoch <= c.assignmentEpoch || p.Epoch == c.epoch && !(len(p.Members) == len(c.members) && p.AllIn(func(id string) bool { return c.members[id] != nil })) {
			// The next heartbeat has a new one made. A static member that was replaced raises no
			// epoch, so that a plan without it would stay.
			return
		}
		_ = m.adoptPlan(t, c, p) // emit has logged it; the next heartbeat tries again
	})
	return nil
}

// adoptPlan records a plan. Only members whose part is new are recorded, and those not
// who have left since it was made: the group's epoch is above the plan's then.
func (m *Machine) adoptPlan(t *coord.Turn, c *consumerGroup, p *assignor.Plan) *refusal {
	var records []coord.Record
	var growthBytes int64
	for i := range p.Members {
		id := p.Members[i].ID
		if c.members[id] != nil && !assignor.Equal(p.Targets[i], c.targets[id]) {
			records = append(records, consumerTargetRecord(c.id, id, p.Targets[i]))
			growthBytes += ownedBytes(p.Targets[i]) - ownedBytes(c.targets[id])
		}
	}
	if err := m.admitTargets(c.group, growthBytes); err != nil {
		if c.assignmentEpoch == 0 {
			return err // there is no older one to follow
		}
		return nil
	}
	m.counts.Plans.Add(1)
	m.logger.Info("consumer group has a new target assignment", "group", c.id, "epoch", p.Epoch, "members", len(p.Members), "changed", len(records), "assignor", p.Assignor)
	return m.emitSeries(t, c.id, append(records, consumerPlanRecord(c.id, p.Epoch, t.WallMs)))
}

// assignorName is what most members ask for, among equals uniform, as Kafka's table
// of votes happens to have it. Where nobody asks, the broker's first.
func (m *Machine) assignorName(c *consumerGroup) string {
	votes := map[string]int{}
	for _, mem := range c.members {
		if name := mem.said.Assignor; name != nil && slices.Contains(m.config.ConsumerAssignors, *name) {
			votes[*name]++
		}
	}
	best := m.config.ConsumerAssignors[0]
	for name, n := range votes {
		if n > votes[best] || n == votes[best] && name > best {
			best = name
		}
	}
	return best
}

// ownedTopic is what a member says that it has; a nil list says nothing.
type ownedTopic struct {
	id         assignor.TopicID
	partitions []int32
}

// current is where a member stands: the content of its current assignment record.
type current struct {
	epoch, previousEpoch int32
	state                memberState
	assigned, revoking   ownedPartitions
}

func (mem *consumerMember) current() current {
	return current{mem.epoch, mem.previousEpoch, mem.state, mem.assigned, mem.revoking}
}

// at is the member after a step, in an epoch. The one before the step is remembered,
// because the answer that tells of a new one may get lost; a step within an epoch forgets
// the older one, whose answer has arrived if the member takes part in it.
func (now current) at(epoch int32) current {
	now.previousEpoch, now.epoch = now.epoch, epoch
	return now
}

// reconcile takes the member's next step towards the plan and records it.
func (m *Machine) reconcile(t *coord.Turn, c *consumerGroup, mem *consumerMember, image *meta.Image, owned []ownedTopic) *refusal {
	before := mem.current()
	next := c.nextStep(mem, image, owned)
	if next.epoch == before.epoch && next.previousEpoch == before.previousEpoch && next.state == before.state &&
		sameOwned(next.assigned, before.assigned) && sameOwned(next.revoking, before.revoking) {
		return nil
	}
	if err := m.emit(t, c.id, consumerCurrentRecord(c.id, mem.id, &next)); err != nil {
		return err
	}
	if mem.isClassic() {
		return nil // its timer runs from when it is asked to rejoin
	}
	if next.state == memberUnrevoked {
		t.Schedule(&mem.revocation, t.NowMs+int64(max(mem.said.RebalanceTimeoutMs, 0)))
	} else {
		t.Cancel(&mem.revocation)
	}
	return nil
}

// nextStep is where the member stands next. A member gives up what the plan takes
// from it before it enters the plan's epoch, and gets what the plan gives it when
// nobody else has it any more: so no partition has two owners.
func (c *consumerGroup) nextStep(mem *consumerMember, image *meta.Image, owned []ownedTopic) current {
	now := mem.current()
	wants := func(topic assignor.TopicID) bool { return c.wants(mem, image, topic) }
	switch {
	case mem.state == memberUnrevoked && stillOwns(owned, mem.revoking):
		return now.leaveTopics(wants, owned)
	case mem.state == memberStable && mem.epoch == c.assignmentEpoch:
		return now.leaveTopics(wants, owned)
	}
	return c.towardsTarget(mem, wants, owned)
}

// stillOwns says whether the member has any of these partitions; one that does not
// say what it has is taken to have them.
func stillOwns(owned []ownedTopic, partitions ownedPartitions) bool {
	if owned == nil {
		return true
	}
	for i := range owned {
		for _, p := range owned[i].partitions {
			if _, ok := partitions[owned[i].id][p]; ok {
				return true
			}
		}
	}
	return false
}

// leaveTopics takes back at once what the member no longer subscribes to, while the
// plan for its new subscription is not there yet.
func (now current) leaveTopics(wants func(assignor.TopicID) bool, owned []ownedTopic) current {
	left := false
	for topic := range now.assigned {
		left = left || !wants(topic)
	}
	if !left {
		return now
	}
	assigned, revoking := ownedPartitions{}, ownedPartitions{}
	maps.Copy(revoking, now.revoking)
	for topic, partitions := range now.assigned {
		if wants(topic) {
			assigned[topic] = partitions
			continue
		}
		merged := map[int32]int32{}
		maps.Copy(merged, revoking[topic])
		maps.Copy(merged, partitions)
		revoking[topic] = merged
	}
	next := now.at(now.epoch)
	next.assigned = assigned
	if stillOwns(owned, revoking) {
		next.state, next.revoking = memberUnrevoked, revoking
	}
	return next
}

// towardsTarget compares what the member has with its target.
func (c *consumerGroup) towardsTarget(mem *consumerMember, wants func(assignor.TopicID) bool, owned []ownedTopic) current {
	now := mem.current()
	target := c.targets[mem.id]
	kept, revoking := ownedPartitions{}, ownedPartitions{}
	for topic, partitions := range mem.assigned {
		wanted := wants(topic)
		for p, epoch := range partitions {
			if _, ok := slices.BinarySearch(target[topic], p); ok && wanted {
				kept.put(topic, p, epoch)
			} else {
				revoking.put(topic, p, epoch)
			}
		}
	}
	if len(revoking) > 0 && stillOwns(owned, revoking) {
		next := now.at(now.epoch)
		next.state, next.assigned, next.revoking = memberUnrevoked, kept, revoking
		return next
	}
	next := now.at(c.assignmentEpoch)
	next.state, next.assigned, next.revoking = memberStable, kept, nil
	for topic, partitions := range target {
		if !wants(topic) {
			continue
		}
		for _, p := range partitions {
			if _, has := kept[topic][p]; has {
				continue
			}
			if c.ownedByAnother(topic, p, mem.id) {
				next.state = memberUnreleased
			} else {
				kept.put(topic, p, c.assignmentEpoch)
			}
		}
	}
	return next
}

func (o ownedPartitions) put(topic assignor.TopicID, partition, epoch int32) {
	if o[topic] == nil {
		o[topic] = map[int32]int32{}
	}
	o[topic][partition] = epoch
}

// ownedTopics reads what a heartbeat says; nil stays nil.
func ownedTopics(topics []kmsg.ConsumerGroupHeartbeatRequestTopic) []ownedTopic {
	if topics == nil {
		return nil
	}
	owned := make([]ownedTopic, 0, len(topics))
	for i := range topics {
		owned = append(owned, ownedTopic{topics[i].TopicID, topics[i].Partitions})
	}
	slices.SortFunc(owned, func(a, b ownedTopic) int {
		return cmp.Or(assignor.CompareTopics(a.id, b.id), slices.Compare(a.partitions, b.partitions))
	})
	return owned
}
