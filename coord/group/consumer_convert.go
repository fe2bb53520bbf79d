package group

import (
	"slices"
	"strings"

	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/coord/group/grouplog"
	"kaas/meta"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Values of group.consumer.migration.policy.
const (
	migrateBoth = "bidirectional"
	migrateUp   = "upgrade"
	migrateDown = "downgrade"
	// migrateNever also keeps members of the classic protocol out of consumer groups.
	migrateNever = "disabled"
)

func (m *Machine) migrates(direction string) bool {
	policy := strings.ToLower(m.config.ConsumerMigrationPolicy)
	return policy == migrateBoth || policy == direction
}

// leaveClassic makes room for a member of the consumer protocol that joins a classic group. An
// empty group is reset and keeps its offsets, and any other is upgraded.
func (m *Machine) leaveClassic(t *coord.Turn, g *classicGroup, req *kmsg.ConsumerGroupHeartbeatRequest) (*consumerGroup, *refusal) {
	if full(g.members, g.static, m.config.ConsumerMaxSize, req.MemberID, req.InstanceID) {
		return nil, consumerGroupFull
	}
	if isNew(g.members, g.static, req.MemberID, req.InstanceID) {
		if err := m.admitConsumer(req); err != nil {
			return nil, err
		}
	}
	if g.occupied() {
		return m.upgrade(t, g, req)
	}
	if err := m.checkRegex(nil, req); err != nil {
		return nil, err
	}
	if err := m.resetClassic(t, g); err != nil {
		return nil, err
	}
	return newConsumerGroup(g.group), nil
}

// resetClassic deletes the record of an empty classic group, so that another type can take its id and offsets.
func (m *Machine) resetClassic(t *coord.Turn, g *classicGroup) *refusal {
	if g.recorded {
		if err := m.emit(t, g.id, groupTombstone(g.id)); err != nil {
			return err
		}
	}
	g.stop(t) // ids that nobody has come back with are forgotten, as in Kafka
	g.membership = m.newClassicGroup(g.group)
	g.recount()
	return nil
}

// upgrade turns a classic group with members into a consumer group, while they go on
// with the classic protocol (ConsumerGroup.fromClassicGroup). Its generation becomes
// the epoch and what the members have becomes the plan, so nothing moves yet.
func (m *Machine) upgrade(t *coord.Turn, g *classicGroup, req *kmsg.ConsumerGroupHeartbeatRequest) (*consumerGroup, *refusal) {
	records, err := m.upgradeRecords(g)
	if err == nil {
		err = m.checkRegex(nil, req) // nothing is refused once the group is another one
	}
	if err == nil {
		err = m.emit(t, g.id, records...)
	}
	if err != nil {
		return nil, err
	}
	m.logger.Info("classic group becomes a consumer group", "group", g.id, "epoch", g.generation, "members", len(g.members))
	for _, mem := range g.ordered() {
		g.unpark(mem, JoinError(codeRebalanceInProgress, mem.id))
		mem.answerSync(SyncError(codeRebalanceInProgress))
	}
	g.stop(t)
	c := g.membership.(*consumerGroup)
	for _, mem := range c.ordered() {
		m.touchConsumer(t, c, mem)
	}
	return c, nil
}

// upgradeRecords are those of the consumer group that a classic group becomes.
func (m *Machine) upgradeRecords(g *classicGroup) ([]coord.Record, *refusal) {
	if !m.migrates(migrateUp) || g.protocolType != consumerProtocolType {
		return nil, refuse(codeGroupIDNotFound, "group "+g.id+" is a classic group and cannot become a consumer group")
	}
	unreadable := refuse(codeGroupIDNotFound, "group "+g.id+" is a classic group whose subscriptions or assignments cannot be read")
	image := m.image()
	records := []coord.Record{groupTombstone(g.id)}
	taken := map[assignor.TopicID]map[int32]bool{}
	var later []coord.Record
	subscribed := newConsumerGroup(g.group)
	for _, mem := range g.ordered() {
		said, ok := grouplog.ReadClassicMember(mem.metadata(g.protocolOf(mem)))
		if !ok {
			return nil, unreadable
		}
		said.InstanceID, said.ClientID, said.ClientHost, said.RebalanceTimeoutMs = mem.instance(), mem.client.ID, mem.client.Host, mem.rebalanceTimeoutMs
		said.Classic = &grouplog.ClassicJoin{SessionTimeoutMs: mem.sessionTimeoutMs, Protocols: mem.protocols}
		assigned, ok := classicAssignment(mem.assignment, image, taken, g.generation)
		if !ok {
			return nil, unreadable
		}
		subscribed.names.count(said.Topics, 1)
		at := current{epoch: g.generation, previousEpoch: g.generation, state: memberStable, assigned: assigned}
		records = append(records, consumerMemberRecord(g.id, mem.id, said))
		later = append(later, consumerTargetRecord(g.id, mem.id, assigned.plain()), consumerCurrentRecord(g.id, mem.id, &at))
	}
	var hash int64 // that of no plan, unless the leader has made one
	if g.state == stateStable {
		hash = subscribed.subscriptionHash(image, nil)
	}
	records = append(records, consumerEpochRecord(g.id, g.generation, hash))
	records = append(records, later...)
	return append(records, consumerPlanRecord(g.id, g.generation, 0)), nil
}

// protocolOf is whose metadata says what the member subscribes to; before the first
// rebalance of a group has ended, the member's first.
func (g *classicGroup) protocolOf(mem *member) string {
	if g.protocol != "" || len(mem.protocols) == 0 {
		return g.protocol
	}
	return mem.protocols[0].Name
}

// classicAssignment reads a ConsumerProtocolAssignment. Topics that do not exist, and
// partitions that another member has, are left out.
func classicAssignment(assignment []byte, image *meta.Image, taken map[assignor.TopicID]map[int32]bool, epoch int32) (ownedPartitions, bool) {
	owned := ownedPartitions{}
	if len(assignment) == 0 {
		return owned, true
	}
	topics, ok := grouplog.AssignedTopics(assignment)
	if !ok {
		return nil, false
	}
	for _, topic := range topics {
		known := image.Topic(topic.Name)
		if known == nil {
			continue
		}
		id := assignor.TopicID(known.ID)
		if taken[id] == nil {
			taken[id] = map[int32]bool{}
		}
		for _, p := range topic.Partitions {
			if !taken[id][p] && p >= 0 && int(p) < len(known.Partitions) {
				taken[id][p] = true
				owned.put(id, p, epoch)
			}
		}
	}
	return owned, true
}

// mayDowngrade: without the members that go there are others, who all speak the
// classic protocol.
func (m *Machine) mayDowngrade(c *consumerGroup, out []*consumerMember) bool {
	stay, classic := len(c.members)-len(out), c.classic()
	for _, mem := range out {
		if mem.isClassic() {
			classic--
		}
	}
	return stay > 0 && classic == stay && m.migrates(migrateDown) && int64(stay) <= int64(m.config.MaxSize)
}

// downgrade makes a consumer group, without some of its members, a classic group
// again (ClassicGroup.fromConsumerGroup). The members keep what they have. With a
// reason they rebalance.
func (m *Machine) downgrade(t *coord.Turn, c *consumerGroup, out []*consumerMember, reason string) *refusal {
	for _, mem := range c.members {
		m.cancelConsumer(t, mem)
	}
	image := m.image()
	g := m.newClassicGroup(c.group)
	g.generation, g.protocolType, g.state, g.stateSinceMs = c.epoch, consumerProtocolType, stateStable, t.WallMs
	for _, from := range c.ordered() {
		if slices.Contains(out, from) {
			continue
		}
		mem := m.newMember(g, from.id, from.said.InstanceID, Client{ID: from.said.ClientID, Host: from.said.ClientHost})
		mem.sessionTimeoutMs, mem.rebalanceTimeoutMs = from.said.Classic.SessionTimeoutMs, from.said.RebalanceTimeoutMs
		mem.protocols, mem.assignment = from.said.Classic.Protocols, consumerAssignment(from, image)
		g.add(mem)
	}
	g.protocol = g.selectProtocol()
	g.updateSubscribedTopics()
	records := append(c.tombstones(), g.metadataRecord(g.assignments()))
	if err := m.emit(t, c.id, records...); err != nil {
		for _, mem := range c.ordered() {
			m.touchConsumer(t, c, mem)
		}
		return err
	}
	c.membership = g
	g.recount()
	m.logger.Info("consumer group becomes a classic group", "group", g.id, "generation", g.generation, "members", len(g.members))
	for _, mem := range g.ordered() {
		m.touch(t, mem)
	}
	if reason != "" {
		m.prepareRebalance(t, g, reason)
	}
	return nil
}

// consumerAssignment is what a classic member of a consumer group has, as its own
// protocol puts it.
func consumerAssignment(mem *consumerMember, image *meta.Image) []byte {
	var topics []grouplog.NamedPartitions
	for id, partitions := range mem.assigned.plain() {
		if topic := image.TopicByID(meta.UUID(id)); topic != nil {
			topics = append(topics, grouplog.NamedPartitions{Name: topic.Name, Partitions: partitions})
		}
	}
	return grouplog.AppendAssignment(nil, mem.said.Classic.Protocols[0].Metadata, topics)
}
