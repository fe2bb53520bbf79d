package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// BoundError refuses a group's value for a bound that a broker's configuration can move.
type BoundError string

func (e BoundError) Error() string { return string(e) }

// groupRange names a group key and the broker keys that bound it; "" is no bound. The broker's
// own value is in the key "group." + key.
type groupRange struct{ key, low, high string }

// ranged follows Kafka's naming, in which group.share.min.X and group.share.max.X bound share.X.
func ranged(groupType, key string) groupRange {
	return groupRange{groupType + "." + key, "group." + groupType + ".min." + key, "group." + groupType + ".max." + key}
}

func (r groupRange) bounds(b *Broker) (low, high int64) {
	low, high = math.MinInt64, math.MaxInt64
	if r.low != "" {
		low = b.integer(r.low)
	}
	if r.high != "" {
		high = b.integer(r.high)
	}
	return low, high
}

// The ranges are in the order in which Kafka checks them, which decides the error.
var (
	consumerRanges = []groupRange{
		ranged("consumer", "heartbeat.interval.ms"), ranged("consumer", "session.timeout.ms"), ranged("consumer", "assignment.interval.ms"),
	}
	shareRanges = []groupRange{
		ranged("share", "heartbeat.interval.ms"), ranged("share", "session.timeout.ms"), ranged("share", "record.lock.duration.ms"),
		ranged("share", "delivery.count.limit"), ranged("share", "partition.max.record.locks"), ranged("share", "assignment.interval.ms"),
	}
	streamsRanges = []groupRange{
		ranged("streams", "heartbeat.interval.ms"), ranged("streams", "session.timeout.ms"),
		{key: "streams.num.standby.replicas", high: "group.streams.max.standby.replicas"},
		ranged("streams", "assignment.interval.ms"),
		{key: "streams.task.offset.interval.ms", low: "group.streams.min.task.offset.interval.ms"},
		{key: "streams.num.warmup.replicas", high: "group.streams.max.warmup.replicas"},
	}
)

// checkGroup checks a group's values against the broker's bounds and against one another. The
// messages go to clients and are Kafka's.
func checkGroup(b *Broker, parsed map[string]any) error {
	if b == nil {
		b = defaultBroker()
	}
	if tags, _ := parsed["streams.rack.aware.assignment.tags"].([]string); !distinctNames.ok(tags) {
		if slices.Contains(tags, "") {
			return errors.New("streams.rack.aware.assignment.tags must not contain an empty tag key")
		}
		return errors.New("streams.rack.aware.assignment.tags must not contain duplicate tag keys.") //nolint:staticcheck // Kafka's words
	}
	if err := checkGroupRanges(b, parsed); err != nil {
		return err
	}
	if name, ok := parsed["streams.assignor.name"].(string); ok && name != "sticky" {
		return fmt.Errorf("streams.assignor.name '%s' is not a registered task assignor. Registered assignors are: [sticky].", name) //nolint:staticcheck // Kafka's words
	}
	inForce := func(key string) int64 {
		if value, ok := parsed[key].(int64); ok {
			return value
		}
		return b.integer("group." + key)
	}
	for _, groupType := range []string{"consumer", "share", "streams"} {
		session, heartbeat := groupType+".session.timeout.ms", groupType+".heartbeat.interval.ms"
		if (parsed[session] != nil || parsed[heartbeat] != nil) && inForce(session) <= inForce(heartbeat) {
			return BoundError(fmt.Sprintf("%s must be greater than %s", session, heartbeat))
		}
	}
	if topic, _ := parsed["errors.deadletterqueue.topic.name"].(string); strings.HasPrefix(topic, "__") {
		return errors.New("errors.deadletterqueue.topic.name: DLQ topic name must not start with '__'")
	}
	return nil
}

func checkGroupRanges(b *Broker, parsed map[string]any) error {
	for _, r := range slices.Concat(consumerRanges, shareRanges, streamsRanges) {
		value, ok := parsed[r.key].(int64)
		if !ok {
			continue
		}
		switch low, high := r.bounds(b); {
		case value >= low && value <= high:
		case r.low == "":
			return BoundError(fmt.Sprintf("%s must be less than or equal to %d", r.key, high))
		case r.high == "":
			return BoundError(fmt.Sprintf("%s must be greater than or equal to %d", r.key, low))
		default:
			return BoundError(fmt.Sprintf("%s must be in the range %d to %d inclusive.", r.key, low, high))
		}
	}
	return nil
}

// OffsetReset is share.auto.offset.reset. The zero value is latest.
type OffsetReset struct {
	Earliest bool
	// ByDuration starts at the first record that is at most Age old.
	ByDuration bool
	Age        time.Duration
}

func parseOffsetReset(text string) (OffsetReset, bool) {
	if duration, ok := strings.CutPrefix(text, "by_duration:"); ok {
		age, err := ParseISODuration(duration)
		return OffsetReset{ByDuration: true, Age: age}, err == nil
	}
	return OffsetReset{Earliest: text == "earliest"}, text == "earliest" || text == "latest"
}

var offsetResets = check{func(p any) bool {
	_, ok := parseOffsetReset(p.(string))
	return ok
}, "earliest, latest, or a time such as by_duration:PT1H30M"}

// ShareDelivery is what the leader of a partition needs of a share group's configuration.
type ShareDelivery struct {
	RecordLockDurationMs    int32
	DeliveryCountLimit      int32
	PartitionMaxRecordLocks int32
	OffsetReset             OffsetReset
	ReadCommitted           bool
	RenewEnable             bool
	DeadLetterTopic         string // "" is none
	DeadLetterCopyRecord    bool
}

// ShareDelivery lays a group's overrides, which may be nil, over the broker's values. The
// overrides were checked when they were set. Bounds may be narrower by now, so numbers are clamped.
func (b *Broker) ShareDelivery(overrides map[string]string) ShareDelivery {
	d := ShareDelivery{RecordLockDurationMs: b.GroupShareRecordLockDurationMs, DeliveryCountLimit: b.GroupShareDeliveryCountLimit,
		PartitionMaxRecordLocks: b.GroupSharePartitionMaxRecordLocks, RenewEnable: true}
	clamp := func(value any, low, high int32) int32 { return min(max(int32(value.(int64)), low), high) }
	for name, text := range overrides {
		k := GroupKeys.Key(name)
		if k == nil {
			continue // a key of a later release
		}
		value, err := k.parse(text)
		if err != nil {
			continue // likewise a value; the broker's stays in force
		}
		switch name {
		case "share.record.lock.duration.ms":
			d.RecordLockDurationMs = clamp(value, b.GroupShareMinRecordLockDurationMs, b.GroupShareMaxRecordLockDurationMs)
		case "share.delivery.count.limit":
			d.DeliveryCountLimit = clamp(value, b.GroupShareMinDeliveryCountLimit, b.GroupShareMaxDeliveryCountLimit)
		case "share.partition.max.record.locks":
			d.PartitionMaxRecordLocks = clamp(value, b.GroupShareMinPartitionMaxRecordLocks, b.GroupShareMaxPartitionMaxRecordLocks)
		case "share.auto.offset.reset":
			d.OffsetReset, _ = parseOffsetReset(value.(string))
		case "share.isolation.level":
			d.ReadCommitted = value == "read_committed"
		case "share.renew.acknowledge.enable":
			d.RenewEnable = value.(bool)
		case "errors.deadletterqueue.topic.name":
			d.DeadLetterTopic = value.(string)
		case "errors.deadletterqueue.copy.record.enable":
			d.DeadLetterCopyRecord = value.(bool)
		}
	}
	return d
}

// CurrentDeadLetterTopics returns errors.deadletterqueue.topic.name.prefix and
// errors.deadletterqueue.auto.create.topics.enable at this moment.
func (b *Broker) CurrentDeadLetterTopics() (prefix string, autoCreate bool) {
	return current(b, "errors.deadletterqueue.topic.name.prefix", b.ErrorsDeadLetterQueueTopicNamePrefix),
		current(b, "errors.deadletterqueue.auto.create.topics.enable", b.ErrorsDeadLetterQueueAutoCreateTopicsEnable)
}
