package group

import (
	"maps"
	"slices"

	"kaas/coord"
	"kaas/coord/group/assignor"
	"kaas/coord/group/grouplog"
	"kaas/internal/limits"
	"kaas/meta"
)

// groupRegexRefreshMs: the regular expressions of a group are matched against changed topics at most this often
// (GroupMetadataManager's batched refresh).
const groupRegexRefreshMs = 10_000

// seenTopics is what a group's hash was last compared with; volatile.
type seenTopics struct {
	image *meta.Image // nil: nothing yet
	// matched is what the regular expressions were last resolved with, at matchedMs; nil:
	// not yet.
	matched   *meta.Image
	matchedMs int64
	// refused is set while the topics of an expression wait for memory.
	refused bool
	// searches that take more than a turn, the one that is under way first.
	searches []*topicSearch
	search   coord.Timer
}

// TopicFilter says whether who asks may know of a topic. Nil: there is nobody to ask
// for, so no regular expression is resolved.
type TopicFilter func(topic string) bool

// noTopics is what a machine sees that was given no image.
var noTopics = meta.NewImage("", 0, 0, nil, nil)

// image is the newest one: an immutable value. Nothing that is durable depends on
// it but through records.
func (m *Machine) image() *meta.Image {
	if m.config.Image == nil {
		return noTopics
	}
	if image := m.config.Image(); image != nil {
		return image
	}
	return noTopics
}

// refreshRegexes records what the group's regular expressions match now: new ones
// at once, the others after a change of the topics, at most once in
// groupRegexRefreshMs, and every group.consumer.regex.refresh.interval.ms,
// because rights may have changed. True: something is different.
func (m *Machine) refreshRegexes(t *coord.Turn, c *consumerGroup, image *meta.Image, subscriptionChanged bool, allowed TopicFilter) (changed bool) {
	sinceMs := t.NowMs - c.seen.matchedMs
	all := c.seen.matched == nil || sinceMs >= m.config.RegexRefreshIntervalMs || (c.seen.matched != image || c.seen.refused) && sinceMs >= groupRegexRefreshMs
	if !subscriptionChanged && !all {
		return false
	}
	used := map[string]bool{}
	for _, mem := range c.members {
		if regex := mem.regex(); regex != "" {
			used[regex] = true
		}
	}
	if len(used) == 0 && len(c.regexes) == 0 {
		return false
	}
	var records []coord.Record
	if all && allowed != nil {
		c.seen.refused = false
	}
	stepsLeft := limits.GroupRegexTurnSteps
	for _, regex := range slices.Sorted(maps.Keys(used)) {
		if known := c.regexes[regex]; allowed != nil && (known == nil || all) {
			topics, ok := m.find(t, c, regex, image, allowed, &stepsLeft)
			if ok && (known == nil || !slices.Equal(known.topics, topics)) && m.admitRegex(c, regex, topics) {
				records = append(records, consumerRegexRecord(c.id, regex, topics, t.WallMs, t.WallMs))
			}
		}
	}
	for regex := range c.regexes {
		if !used[regex] {
			records = append(records, consumerTombstone(grouplog.KindConsumerRegex, c.id, regex))
		}
	}
	if all && allowed != nil {
		c.seen.matched, c.seen.matchedMs = image, t.NowMs
	}
	if len(records) == 0 {
		return false
	}
	slices.SortFunc(records, func(a, b coord.Record) int { return slices.Compare(a.Key, b.Key) })
	if err := t.Emit(records...); err != nil {
		m.logger.Error("the topics of a regular expression cannot be recorded; raise max.message.bytes of the offsets topic", "group", c.id, "error", err)
		return false
	}
	return true
}

// wants says whether the member subscribes to the topic and it exists.
func (c *consumerGroup) wants(mem *consumerMember, image *meta.Image, id assignor.TopicID) bool {
	topic := image.TopicByID(meta.UUID(id))
	if topic == nil {
		return false
	}
	_, ok := slices.BinarySearch(mem.said.Topics, topic.Name) // sorted by replaySaid
	if r := c.regexes[mem.regex()]; !ok && r != nil {
		_, ok = slices.BinarySearch(r.topics, topic.Name)
	}
	return ok
}

// topicsOf are the ids of what a member subscribes to and what exists, sorted.
func (c *consumerGroup) topicsOf(mem *consumerMember, image *meta.Image) []assignor.TopicID {
	if r := c.regexes[mem.regex()]; r != nil {
		return topicIDs(image, mem.said.Topics, r.topics)
	}
	return topicIDs(image, mem.said.Topics)
}

// subscriptionHash stands for the topics that the group subscribes to: their names,
// ids and partition counts. Kafka hashes the same facts in another way; a log that
// it has written costs one new plan. Who is about to leave does not count.
func (c *consumerGroup) subscriptionHash(image *meta.Image, leaving []*consumerMember) int64 {
	var names []string
	for name, members := range c.names {
		for _, mem := range leaving {
			if _, subscribed := slices.BinarySearch(mem.said.Topics, name); subscribed {
				members--
			}
		}
		if members > 0 {
			names = append(names, name)
		}
	}
	for regex, r := range c.regexes {
		if len(leaving) == 0 || c.stillUsed(regex, leaving) {
			names = append(names, r.topics...)
		}
	}
	return topicsHash(image, names)
}

// stillUsed: a member other than those that leave has the expression.
func (c *consumerGroup) stillUsed(regex string, leaving []*consumerMember) bool {
	for _, mem := range c.members {
		if mem.regex() == regex && !slices.Contains(leaving, mem) {
			return true
		}
	}
	return false
}

// partitionCount of a topic; 0 when it does not exist.
func partitionCount(image *meta.Image) func(assignor.TopicID) int32 {
	return func(id assignor.TopicID) int32 {
		if topic := image.TopicByID(meta.UUID(id)); topic != nil {
			return int32(len(topic.Partitions))
		}
		return 0
	}
}
