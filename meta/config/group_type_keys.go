package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

const whyNoWarmups = "the sticky assignor gives out no warm-up tasks, as in Kafka 4.4"

// groupTypeKeys are the broker keys of share groups, streams groups and client metrics.
var groupTypeKeys = []Key{
	// groups of all types
	{Name: "group.coordinator.max.groups", Type: Int, Default: "1000000", check: words(1), OwnKey: true,
		Doc: "Maximum number of groups of all types that this broker coordinates. The memory limit may allow fewer. Stored groups are always loaded."},
	{Name: "group.coordinator.max.members", Type: Int, Default: "1000000", check: words(1), OwnKey: true,
		Doc: "Maximum number of members in all groups that this broker coordinates. The memory limit may allow fewer."},

	// share groups
	{Name: "group.share.session.timeout.ms", Type: Int, Default: "45000", check: words(1),
		Doc: "How long a member of a share group may go without a heartbeat, in milliseconds."},
	{Name: "group.share.min.session.timeout.ms", Type: Int, Default: "45000", check: words(1),
		Doc: "Lowest value of the group key share.session.timeout.ms."},
	{Name: "group.share.max.session.timeout.ms", Type: Int, Default: "60000", check: words(1),
		Doc: "Highest value of the group key share.session.timeout.ms."},
	{Name: "group.share.heartbeat.interval.ms", Type: Int, Default: "5000", check: words(1),
		Doc: "Heartbeat interval that members of a share group are given, in milliseconds."},
	{Name: "group.share.min.heartbeat.interval.ms", Type: Int, Default: "5000", check: words(1),
		Doc: "Lowest value of the group key share.heartbeat.interval.ms."},
	{Name: "group.share.max.heartbeat.interval.ms", Type: Int, Default: "15000", check: words(1),
		Doc: "Highest value of the group key share.heartbeat.interval.ms."},
	{Name: "group.share.assignment.interval.ms", Type: Int, Default: "1000", check: words(0), Dynamic: true, AtStart: true,
		Doc: "Minimum time between two target assignments of a share group, in milliseconds."},
	{Name: "group.share.min.assignment.interval.ms", Type: Int, Default: "0", check: words(0),
		Doc: "Lowest value of the group key share.assignment.interval.ms."},
	{Name: "group.share.max.assignment.interval.ms", Type: Int, Default: "15000", check: words(0),
		Doc: "Highest value of the group key share.assignment.interval.ms."},
	{Name: "group.share.max.size", Type: Int, Default: "200", check: between(1, 1000),
		Doc: "Maximum number of members of a share group."},
	{Name: "group.share.assignors", Type: List, Default: "simple", check: assignors("simple"),
		Doc: "Assignor of share groups."},
	{Name: "group.share.initialize.retry.interval.ms", Type: Int, Default: "30000", check: words(1), Internal: true,
		Doc: "Time after which the initialization of a share partition's state is tried again, in milliseconds."},
	{Name: "group.share.max.share.sessions", Type: Int, Default: "2000", check: words(1),
		Doc: "Maximum number of share sessions on this broker."},
	{Name: "group.share.record.lock.duration.ms", Type: Int, Default: "30000", check: between(1000, 3_600_000),
		Doc: "How long a delivered record stays locked by its consumer, in milliseconds."},
	{Name: "group.share.min.record.lock.duration.ms", Type: Int, Default: "15000", check: between(1000, 30_000),
		Doc: "Lowest value of the group key share.record.lock.duration.ms."},
	{Name: "group.share.max.record.lock.duration.ms", Type: Int, Default: "60000", check: between(30_000, 3_600_000),
		Doc: "Highest value of the group key share.record.lock.duration.ms."},
	{Name: "group.share.delivery.count.limit", Type: Int, Default: "5", check: between(2, 10),
		Doc: "Maximum number of delivery attempts for a record."},
	{Name: "group.share.min.delivery.count.limit", Type: Int, Default: "2", check: between(2, 5),
		Doc: "Lowest value of the group key share.delivery.count.limit."},
	{Name: "group.share.max.delivery.count.limit", Type: Int, Default: "10", check: between(5, 25),
		Doc: "Highest value of the group key share.delivery.count.limit."},
	{Name: "group.share.partition.max.record.locks", Type: Int, Default: "2000", check: between(100, 10_000),
		Doc: "Maximum number of records in flight for one share group in one partition."},
	{Name: "group.share.min.partition.max.record.locks", Type: Int, Default: "100", check: between(100, 2000),
		Doc: "Lowest value of the group key share.partition.max.record.locks."},
	{Name: "group.share.max.partition.max.record.locks", Type: Int, Default: "4000", check: between(2000, 10_000),
		Doc: "Highest value of the group key share.partition.max.record.locks."},
	{Name: "errors.deadletterqueue.auto.create.topics.enable", Type: Boolean, Default: "false", Dynamic: true,
		Doc: "Whether a share group's dead-letter topic is created if it does not exist."},
	{Name: "errors.deadletterqueue.topic.name.prefix", Type: String, Default: "dlq.", Dynamic: true,
		Doc: "Prefix that the name of a dead-letter topic must have. Empty allows every name."},

	// the share coordinator
	{Name: "share.coordinator.state.topic.num.partitions", Type: Int, Default: "50", check: words(1),
		Doc: "Number of partitions with which __share_group_state is created. Must not change afterwards."},
	{Name: "share.coordinator.state.topic.segment.bytes", Type: Int, Default: "104857600", check: words(1),
		Doc: "segment.bytes of __share_group_state when it is created."},
	{Name: "share.coordinator.snapshot.update.records.per.snapshot", Type: Int, Default: "500", check: between(0, 500),
		Doc: "Number of update records between two snapshots of a share partition's state."},
	{Name: "share.coordinator.write.timeout.ms", Type: Int, Default: "5000", check: words(1),
		Doc: "How long a write of a share partition's state may take, in milliseconds."},
	{Name: "share.coordinator.state.topic.prune.interval.ms", Type: Int, Default: "300000", check: words(1), Internal: true,
		Doc: "Time between two deletions of obsolete records from __share_group_state, in milliseconds."},
	{Name: "share.coordinator.cold.partition.snapshot.interval.ms", Type: Int, Default: "300000", check: words(1), Internal: true,
		Standing: NoEffect, Why: "each deletion of obsolete share state first writes a snapshot of every share partition",
		Doc: "Time after which an idle share partition gets a new snapshot, so that its old records can be deleted, in milliseconds."},

	// streams groups
	{Name: "group.streams.session.timeout.ms", Type: Int, Default: "45000", check: words(1),
		Doc: "How long a member of a streams group may go without a heartbeat, in milliseconds."},
	{Name: "group.streams.min.session.timeout.ms", Type: Int, Default: "45000", check: words(1),
		Doc: "Lowest value of the group key streams.session.timeout.ms."},
	{Name: "group.streams.max.session.timeout.ms", Type: Int, Default: "60000", check: words(1),
		Doc: "Highest value of the group key streams.session.timeout.ms."},
	{Name: "group.streams.heartbeat.interval.ms", Type: Int, Default: "5000", check: words(1),
		Doc: "Heartbeat interval that members of a streams group are given, in milliseconds."},
	{Name: "group.streams.min.heartbeat.interval.ms", Type: Int, Default: "5000", check: words(1),
		Doc: "Lowest value of the group key streams.heartbeat.interval.ms."},
	{Name: "group.streams.max.heartbeat.interval.ms", Type: Int, Default: "15000", check: words(1),
		Doc: "Highest value of the group key streams.heartbeat.interval.ms."},
	{Name: "group.streams.assignment.interval.ms", Type: Int, Default: "1000", check: words(0), Dynamic: true, AtStart: true,
		Doc: "Minimum time between two target assignments of a streams group, in milliseconds."},
	{Name: "group.streams.min.assignment.interval.ms", Type: Int, Default: "0", check: words(0),
		Doc: "Lowest value of the group key streams.assignment.interval.ms."},
	{Name: "group.streams.max.assignment.interval.ms", Type: Int, Default: "15000", check: words(0),
		Doc: "Highest value of the group key streams.assignment.interval.ms."},
	{Name: "group.streams.max.size", Type: Int, Default: "2147483647", check: words(1),
		Doc: "Maximum number of members of a streams group."},
	{Name: "group.streams.assignors", Type: List, Default: "sticky", check: assignors("sticky"),
		Doc: "Task assignor of streams groups."},
	{Name: "group.streams.initial.rebalance.delay.ms", Type: Int, Default: "3000", check: words(0),
		Doc: "How long a new streams group waits for more members before its first assignment, in milliseconds."},
	{Name: "group.streams.num.standby.replicas", Type: Int, Default: "0", check: words(0),
		Doc: "Standby replicas of each stateful task."},
	{Name: "group.streams.max.standby.replicas", Type: Int, Default: "2", check: words(0),
		Doc: "Highest value of the group key streams.num.standby.replicas."},
	{Name: "group.streams.rack.aware.assignment.tags", Type: List, Default: "", check: distinctNames,
		Doc: "Client tags that members of a streams group are expected to have."},
	{Name: "group.streams.task.offset.interval.ms", Type: Int, Default: "60000", check: words(1), Internal: true,
		Doc: "How often members report the offsets of their tasks, in milliseconds."},
	{Name: "group.streams.min.task.offset.interval.ms", Type: Int, Default: "15000", check: words(1), Internal: true,
		Doc: "Lowest value of the group key streams.task.offset.interval.ms."},
	{Name: "group.streams.num.warmup.replicas", Type: Int, Default: "2", check: words(0), Internal: true, Standing: NoEffect, Why: whyNoWarmups,
		Doc: "Maximum number of warm-up tasks of a streams group."},
	{Name: "group.streams.max.warmup.replicas", Type: Int, Default: "20", check: words(0), Internal: true,
		Doc: "Highest value of the group key streams.num.warmup.replicas."},
	{Name: "group.streams.acceptable.recovery.lag", Type: Long, Default: "10000", check: atLeast(0), Internal: true,
		Doc: "Highest lag at which a task counts as caught up."},

	// client metrics
	{Name: "telemetry.max.bytes", Type: Int, Default: "1048576", check: words(1),
		Doc: "Maximum size of the metrics in one push of a client, before and after decompression."},
	{Name: "metrics.client.max.instances", Type: Int, Default: "10000", check: words(1), OwnKey: true,
		Doc: "Maximum number of client instances that this broker keeps track of."},
	{Name: "metrics.client.max.series", Type: Int, Default: "20000", check: words(0), OwnKey: true,
		Doc: "Maximum number of series of clients' metrics on /metrics. 0 turns client metrics off."},
}

// assignorOfClass has the names of Kafka's own assignors.
var assignorOfClass = map[string]string{
	"org.apache.kafka.coordinator.group.assignor.UniformAssignor":            "uniform",
	"org.apache.kafka.coordinator.group.assignor.RangeAssignor":              "range",
	"org.apache.kafka.coordinator.group.assignor.SimpleAssignor":             "simple",
	"org.apache.kafka.coordinator.group.streams.assignor.StickyTaskAssignor": "sticky",
}

func assignorNames(namesOrClasses []string) (names []string) {
	for _, entry := range namesOrClasses {
		names = append(names, cmp.Or(assignorOfClass[entry], entry))
	}
	return distinct(names)
}

// assignors accepts a list of these built-in assignors, by their names or their classes in Kafka.
func assignors(builtIn ...string) check {
	return check{func(p any) bool {
		names := assignorNames(p.([]string))
		return len(names) > 0 && someOf(builtIn...).ok(names)
	}, strings.Join(builtIn, " or ") + ", also by Kafka's class name; Java plug-ins cannot run in kaas"}
}

var distinctNames = check{func(p any) bool {
	names := slices.Sorted(slices.Values(p.([]string)))
	return !slices.Contains(names, "") && len(slices.Compact(names)) == len(names)
}, "a list of names, each at most once"}

// checkGroupTypes checks that the broker's values for share and streams groups lie within the
// broker's own bounds, as Kafka does at its start.
func (b *Broker) checkGroupTypes() error {
	var err error
	refuse := func(key, relation, other string) {
		if err == nil {
			err = &ValueError{Key: key, Value: fmt.Sprint(b.integer(key)), Allowed: fmt.Sprintf("%s %s, %d", relation, other, b.integer(other))}
		}
	}
	for _, r := range slices.Concat(shareRanges, streamsRanges) {
		key := "group." + r.key
		switch low, high := r.bounds(b); {
		case b.integer(key) < low:
			refuse(key, "at least", r.low)
		case b.integer(key) > high:
			refuse(key, "at most", r.high)
		}
	}
	for _, prefix := range []string{"group.share.", "group.streams."} {
		if heartbeat, session := prefix+"heartbeat.interval.ms", prefix+"session.timeout.ms"; b.integer(heartbeat) >= b.integer(session) {
			refuse(heartbeat, "less than", session)
		}
	}
	if b.GroupShareMaxShareSessions < b.GroupShareMaxSize {
		refuse("group.share.max.share.sessions", "at least", "group.share.max.size")
	}
	return err
}
