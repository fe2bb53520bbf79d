package config

import (
	"errors"
	"fmt"
	"maps"
	"regexp/syntax"
	"slices"
	"strings"

	"kaas/internal/boundedregex"
)

// NamedKeys are the keys of configurations that have a name: those of groups and
// of client metrics.
type NamedKeys struct {
	// Unknown is what Kafka says of a key that is not among them.
	Unknown string
	keys    []Key
	source  Source
	// NoName and AlterNoName are what Kafka says of the empty name.
	NoName, AlterNoName string
	// NoLists: Kafka takes no key for a list when it comes to APPEND and SUBTRACT.
	NoLists bool
	// across checks what one key alone can't; values are parsed.
	across func(b *Broker, parsed map[string]any) error
}

// GroupKeys are Kafka's GroupConfig.
var GroupKeys = &NamedKeys{Unknown: "Unknown group config name", keys: groupKeys, source: SourceGroup,
	NoName: "Group name must not be empty", AlterNoName: "Default group resources are not allowed.", across: checkGroup}

// ClientMetricsKeys are Kafka's ClientMetricsConfigs (KIP-714).
var ClientMetricsKeys = &NamedKeys{Unknown: "Unknown client metrics configuration", keys: clientMetricsKeys, source: SourceClientMetrics,
	NoName: "Client metrics subscription name must not be empty", AlterNoName: "Subscription name can't be empty", NoLists: true, across: checkClientMetrics}

// Key returns the row of that name, or nil.
func (n *NamedKeys) Key(name string) *Key {
	for i := range n.keys {
		if n.keys[i].Name == name {
			return &n.keys[i]
		}
	}
	return nil
}

// Keys returns all rows by name.
func (n *NamedKeys) Keys() []*Key { return sorted(n.keys) }

// RequestError is the error of a value for which Kafka answers INVALID_REQUEST.
type RequestError struct{ text string }

func (e *RequestError) Error() string { return e.text }

// Check refuses values of one name. The error names the key, the value and what is
// allowed, and is the text for INVALID_CONFIG, or for INVALID_REQUEST if it is a
// RequestError.
func (n *NamedKeys) Check(b *Broker, values map[string]string) error {
	parsed := make(map[string]any, len(values))
	for _, name := range slices.Sorted(maps.Keys(values)) {
		k := n.Key(name)
		if k == nil {
			if n == ClientMetricsKeys {
				return &RequestError{n.Unknown + ": " + name}
			}
			return fmt.Errorf("%s: %s", n.Unknown, name)
		}
		value, err := k.parse(values[name])
		if err != nil {
			return err
		}
		parsed[name] = value
	}
	return n.across(b, parsed)
}

// Describe returns what is in force for a name with these overrides.
func (n *NamedKeys) Describe(b *Broker, overrides map[string]string) []Entry {
	entries := make([]Entry, 0, len(n.keys))
	for _, k := range n.Keys() {
		value, isSet := overrides[k.Name]
		if k.Internal && !isSet {
			continue
		}
		e := Entry{Key: k, Source: SourceDefault, Value: k.Default, ReadOnly: k.Standing == Refused}
		if isSet {
			e.Synonyms = append(e.Synonyms, Value{k.Name, k.described(value), n.source})
		}
		switch {
		case len(k.Synonyms) > 0 && BrokerKey(k.Synonyms[0].Name) != nil:
			e.Synonyms = append(e.Synonyms, b.chain(k.Synonyms[0].Name)...)
		case len(k.Synonyms) > 0: // a key without effect: what it is set to is no default of anything
			e.Synonyms = append(e.Synonyms, Value{k.Synonyms[0].Name, k.Default, SourceDefault})
		case n == GroupKeys:
			e.Synonyms = append(e.Synonyms, Value{k.Name, k.Default, SourceDefault})
		}
		if len(e.Synonyms) > 0 {
			e.Value, e.Source = k.described(e.Synonyms[0].Value), e.Synonyms[0].Source
		}
		entries = append(entries, e)
	}
	return entries
}

// integer is what is in force for a key of type int or long.
func (b *Broker) integer(name string) int64 {
	k := BrokerKey(name)
	value, ok := b.get(name)
	if !ok {
		value = k.Default
	}
	parsed, err := k.parse(value)
	if err != nil {
		panic("BUG: a value in force is not valid: " + err.Error())
	}
	return parsed.(int64)
}

// matchKeys are the client's properties that a subscription may match on.
var matchKeys = []string{"client_instance_id", "client_id", "client_software_name", "client_software_version", "client_source_address", "client_source_port"}

// checkClientMetrics holds Kafka's ClientMetricsConfigs.validateProperties.
func checkClientMetrics(_ *Broker, parsed map[string]any) error {
	if interval, ok := parsed["interval.ms"].(int64); ok && (interval < 100 || interval > 3_600_000) {
		return &RequestError{fmt.Sprintf("Invalid value %d for interval.ms, interval must be between 100 and 3600000 (1 hour)", interval)}
	}
	match, _ := parsed["match"].([]string)
	var checker boundedregex.Checker // one limit for the whole list
	for _, pattern := range match {
		name, expression, ok := strings.Cut(pattern, "=")
		if name, expression = strings.TrimSpace(name), strings.TrimSpace(expression); !ok || strings.Contains(expression, "=") {
			return fmt.Errorf("Illegal client matching pattern: %s", pattern) //nolint:staticcheck // Kafka's words
		}
		if !slices.Contains(matchKeys, name) {
			return fmt.Errorf("Illegal client matching pattern: %s", pattern) //nolint:staticcheck // Kafka's words
		}
		if err := checker.Check(expression); err != nil {
			if _, invalid := errors.AsType[*syntax.Error](err); !invalid { // a limit, which Kafka does not have
				return fmt.Errorf("the client matching patterns exceed a limit: %w", err)
			}
			return fmt.Errorf("Illegal client matching pattern: %s", pattern) //nolint:staticcheck // Kafka's words
		}
	}
	return nil
}

var groupKeys = []Key{
	{Name: "consumer.session.timeout.ms", Type: Int, Default: "45000", check: words(1), Synonyms: []Synonym{{Name: "group.consumer.session.timeout.ms"}},
		Doc: "Session timeout of the consumer group's members, in milliseconds."},
	{Name: "consumer.heartbeat.interval.ms", Type: Int, Default: "5000", check: words(1), Synonyms: []Synonym{{Name: "group.consumer.heartbeat.interval.ms"}},
		Doc: "Heartbeat interval of the consumer group's members, in milliseconds."},
	{Name: "consumer.assignment.interval.ms", Type: Int, Default: "1000", check: words(0), Synonyms: []Synonym{{Name: "group.consumer.assignment.interval.ms"}},
		Doc: "Minimum time between two target assignments of the consumer group, in milliseconds."},
	{Name: "consumer.assignor.offload.enable", Internal: true, Type: Boolean, Default: "true", Standing: NoEffect, Why: whyPlansAtOnce, Synonyms: []Synonym{{Name: "group.consumer.assignor.offload.enable"}},
		Doc: "Whether target assignments are computed in the background."},

	{Name: "share.session.timeout.ms", Type: Int, Default: "45000", check: words(1), Synonyms: []Synonym{{Name: "group.share.session.timeout.ms"}},
		Doc: "Session timeout of the share group's members, in milliseconds."},
	{Name: "share.heartbeat.interval.ms", Type: Int, Default: "5000", check: words(1), Synonyms: []Synonym{{Name: "group.share.heartbeat.interval.ms"}},
		Doc: "Heartbeat interval of the share group's members, in milliseconds."},
	{Name: "share.record.lock.duration.ms", Type: Int, Default: "30000", check: words(1000), Synonyms: []Synonym{{Name: "group.share.record.lock.duration.ms"}},
		Doc: "How long a record stays locked by the member that acquired it, in milliseconds."},
	{Name: "share.delivery.count.limit", Type: Int, Default: "5", check: words(2), Synonyms: []Synonym{{Name: "group.share.delivery.count.limit"}},
		Doc: "Maximum number of delivery attempts for a record."},
	{Name: "share.partition.max.record.locks", Type: Int, Default: "2000", check: words(100), Synonyms: []Synonym{{Name: "group.share.partition.max.record.locks"}},
		Doc: "Maximum number of acquired records per partition."},
	{Name: "share.auto.offset.reset", Type: String, Default: "latest", check: offsetResets,
		Doc: "Where the share group begins in a partition."},
	{Name: "share.isolation.level", Type: String, Default: "read_uncommitted", check: oneOf("read_committed", "read_uncommitted"),
		Doc: "Whether records of open transactions are delivered."},
	{Name: "share.renew.acknowledge.enable", Type: Boolean, Default: "true",
		Doc: "Whether members may renew their lock on a record."},
	{Name: "share.assignment.interval.ms", Type: Int, Default: "1000", check: words(0), Synonyms: []Synonym{{Name: "group.share.assignment.interval.ms"}},
		Doc: "Minimum time between two target assignments of the share group, in milliseconds."},
	{Name: "share.assignor.offload.enable", Internal: true, Type: Boolean, Default: "true", Standing: NoEffect, Why: whyPlansAtOnce, Synonyms: []Synonym{{Name: "group.share.assignor.offload.enable"}},
		Doc: "Whether target assignments of the share group are computed in the background."},
	{Name: "errors.deadletterqueue.topic.name", Type: String, Default: "",
		Doc: "Dead-letter topic for records that the share group cannot deliver."},
	{Name: "errors.deadletterqueue.copy.record.enable", Type: Boolean, Default: "false",
		Doc: "Whether the dead-letter topic gets a copy of the record."},

	{Name: "streams.session.timeout.ms", Type: Int, Default: "45000", check: words(1), Synonyms: []Synonym{{Name: "group.streams.session.timeout.ms"}},
		Doc: "Session timeout of the streams group's members, in milliseconds."},
	{Name: "streams.heartbeat.interval.ms", Type: Int, Default: "5000", check: words(1), Synonyms: []Synonym{{Name: "group.streams.heartbeat.interval.ms"}},
		Doc: "Heartbeat interval of the streams group's members, in milliseconds."},
	{Name: "streams.num.standby.replicas", Type: Int, Default: "0", check: words(0), Synonyms: []Synonym{{Name: "group.streams.num.standby.replicas"}},
		Doc: "Standby replicas of each task."},
	{Name: "streams.num.warmup.replicas", Internal: true, Type: Int, Default: "2", check: words(0), Standing: NoEffect, Why: whyNoWarmups, Synonyms: []Synonym{{Name: "group.streams.num.warmup.replicas"}},
		Doc: "Maximum number of warm-up replicas."},
	{Name: "streams.initial.rebalance.delay.ms", Type: Int, Default: "3000", check: words(0), Synonyms: []Synonym{{Name: "group.streams.initial.rebalance.delay.ms"}},
		Doc: "How long a new streams group waits for more members, in milliseconds."},
	{Name: "streams.assignment.interval.ms", Type: Int, Default: "1000", check: words(0), Synonyms: []Synonym{{Name: "group.streams.assignment.interval.ms"}},
		Doc: "Minimum time between two target assignments of the streams group, in milliseconds."},
	{Name: "streams.assignor.name", Type: String, Default: "sticky", Synonyms: []Synonym{{Name: "group.streams.assignors"}},
		Doc: "Assignor of the streams group."},
	{Name: "streams.assignor.offload.enable", Internal: true, Type: Boolean, Default: "true", Standing: NoEffect, Why: whyPlansAtOnce, Synonyms: []Synonym{{Name: "group.streams.assignor.offload.enable"}},
		Doc: "Whether target assignments of the streams group are computed in the background."},
	{Name: "streams.rack.aware.assignment.tags", Type: List, Default: "", Synonyms: []Synonym{{Name: "group.streams.rack.aware.assignment.tags"}},
		Doc: "Client tags that the members are expected to have."},
	{Name: "streams.task.offset.interval.ms", Internal: true, Type: Int, Default: "60000", check: words(1), Synonyms: []Synonym{{Name: "group.streams.task.offset.interval.ms"}},
		Doc: "How often clients report offsets of warm-up tasks, in milliseconds."},
	{Name: "streams.acceptable.recovery.lag", Internal: true, Type: Long, Default: "10000", check: atLeast(0), Synonyms: []Synonym{{Name: "group.streams.acceptable.recovery.lag"}},
		Doc: "Maximum lag at which a client counts as caught up, in offsets."},
}

var clientMetricsKeys = []Key{
	{Name: "interval.ms", Type: Int, Default: "300000", Doc: "How often clients push their metrics, in milliseconds."},
	{Name: "match", Type: List, Default: "", Doc: "Selects clients by property=regular expression. All entries must match."},
	{Name: "metrics", Type: List, Default: "", Doc: "Metric name prefixes; * selects all metrics."},
}
