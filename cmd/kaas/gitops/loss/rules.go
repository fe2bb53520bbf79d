package loss

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"kaas/meta"
	"kaas/meta/config"
)

// The topic keys that decide whether records are deleted.
const (
	keyPolicy         = "cleanup.policy"
	keyRetentionMs    = "retention.ms"
	keyRetentionBytes = "retention.bytes"
	keyTombstonesMs   = "delete.retention.ms"
	keyMinLagMs       = "min.compaction.lag.ms"
	keyTiered         = "remote.storage.enable"
	keyDeleteRemote   = "remote.log.delete.on.disable"
)

var (
	// inheritedKeys have a default at the broker.
	inheritedKeys = []string{keyPolicy, keyRetentionMs, keyRetentionBytes, keyTombstonesMs, keyMinLagMs}
	topicKeys     = append([]string{keyTiered, keyDeleteRemote}, inheritedKeys...)
	// dynamicKeys are the broker keys with which a KafkaBrokerConfig sets those defaults.
	dynamicKeys = func() (keys []string) {
		for _, key := range inheritedKeys {
			keys = append(keys, dynamicKey(key))
		}
		return keys
	}()
)

// dynamicKey returns the first synonym of a topic key. No other can change while a broker runs.
func dynamicKey(topicKey string) string { return config.TopicKey(topicKey).Synonyms[0].Name }

// extremes are the values that delete the least and the most. They stand in for an unknown default.
var extremes = map[string]struct{ least, most string }{
	keyPolicy:         {"", "compact,delete"},
	keyRetentionMs:    {"-1", "0"},
	keyRetentionBytes: {"-1", "0"},
	keyTombstonesMs:   {strconv.FormatInt(unlimited, 10), "0"},
	keyMinLagMs:       {strconv.FormatInt(unlimited, 10), "0"},
}

const unlimited = math.MaxInt64

// side is a topic on one broker in one state.
type side struct {
	topic  *topic
	broker brokerView
	config config.Topic
}

func (s *side) unknown(key string) bool {
	_, set := s.topic.overrides[key]
	return !set && s.broker.unknown[key]
}

// off reports whether a refused spec keeps retention and compaction off. A KafkaBrokerConfig with
// unresolved fields does so only for the keys that the topic inherits.
func (s *side) off(key string) bool {
	_, own := s.topic.overrides[key]
	for _, l := range []layer{s.broker.own, s.broker.all} {
		if l.suspended && (!own || len(l.resource.Spec.Unresolved) == 0) {
			return true
		}
	}
	return s.topic.suspended
}

// limit returns the value of a key that keeps records, with one notation for no limit.
func (s *side) limit(key string) int64 {
	value, applies := int64(0), s.config.CleanupCompact
	switch key {
	case keyRetentionMs:
		value, applies = s.config.RetentionMs, s.config.CleanupDelete
	case keyRetentionBytes:
		value, applies = s.config.RetentionBytes, s.config.CleanupDelete
	case keyMinLagMs:
		value = s.config.MinCompactionLagMs
	case keyTombstonesMs:
		value, applies = s.config.DeleteRetentionMs, s.limit(keyMinLagMs) != unlimited
	}
	if !applies || value < 0 || key != keyTombstonesMs && s.off(key) {
		return unlimited
	}
	return value
}

func (s *side) show(key string) string {
	switch value := s.limit(key); {
	case s.unknown(key):
		return "an unknown default"
	case value == unlimited:
		return "unlimited"
	case key == keyRetentionBytes:
		return inUnits(value, sizeUnits)
	default:
		return inUnits(value, timeUnits)
	}
}

// change is a topic on one broker in both states.
type change struct {
	name     string
	was, now side
}

func newChange(name string, old, next *topic, broker brokerChange) *change {
	c := &change{name: name, was: side{topic: old, broker: broker.was}, now: side{topic: next, broker: broker.now}}
	before, after := map[string]string{}, map[string]string{}
	maps.Copy(before, old.overrides)
	maps.Copy(after, next.overrides)
	for key, extreme := range extremes {
		if c.was.unknown(key) {
			before[key] = extreme.least
		}
		if c.now.unknown(key) {
			after[key] = extreme.most
		}
		if c.was.unknown(key) && c.now.unknown(key) { // whatever it is, it stays
			before[key] = extreme.most
		}
	}
	// A configuration that does not parse stays zero, and so deletes nothing. The broker does the same.
	c.was.config, _ = config.ParseTopic(broker.was.config, before)
	c.now.config, _ = config.ParseTopic(broker.now.config, after)
	return c
}

// finding is a loss before its cause is known.
type finding struct {
	reason string
	keys   []string // those that may have caused it, the likeliest first
	extent extent
}

func (c *change) findings() (found []finding) {
	for _, key := range []string{keyRetentionMs, keyRetentionBytes} {
		if c.falls(key) {
			found = append(found, c.retention(key))
		}
	}
	// The coordinators and the registry read only the latest record of each key.
	if !isOwnTopic(c.name) {
		found = append(found, c.compaction()...)
	}
	deletesRemote := func(s *side) bool { return s.config.RemoteLogDeleteOnDisable && !s.topic.suspended }
	if c.was.topic.tiered() && deletesRemote(&c.now) && !deletesRemote(&c.was) {
		found = append(found, finding{
			reason: "tiering is turned off, which deletes the records that are only in the bucket",
			keys:   []string{keyTiered, keyDeleteRemote}, extent: extent{remote: true},
		})
	}
	return found
}

func isOwnTopic(name string) bool { return meta.IsInternalTopicName(name) || name == meta.SchemasTopic }

func (c *change) falls(key string) bool { return c.now.limit(key) < c.was.limit(key) }

func (c *change) fall(key string) finding {
	reason := fmt.Sprintf("%s falls from %s to %s", key, c.was.show(key), c.now.show(key))
	if c.was.unknown(key) || c.now.unknown(key) {
		reason = fmt.Sprintf("%s may fall, from %s to %s", key, c.was.show(key), c.now.show(key))
	}
	return finding{reason: reason, keys: []string{key}}
}

func (c *change) gain(policy, effect string) string {
	verb := "gains"
	if c.was.unknown(keyPolicy) || c.now.unknown(keyPolicy) {
		verb = "has an unknown default and may gain"
	}
	return fmt.Sprintf("%s %s %s, so %s", keyPolicy, verb, policy, effect)
}

func (c *change) retention(key string) finding {
	f := c.fall(key)
	effect := fmt.Sprintf("%s of %s applies", key, c.now.show(key))
	switch {
	case c.was.off(key):
		f.reason = "a refused spec no longer keeps retention off, so " + effect
	case !c.was.config.CleanupDelete:
		f.reason = c.gain("delete", effect)
		f.keys = []string{keyPolicy, key}
	}
	limit := c.now.limit(key)
	switch {
	case c.now.unknown(key):
	case key == keyRetentionMs:
		f.extent.maxAgeMs = &limit
	default:
		f.extent.maxBytes = &limit
	}
	return f
}

func (c *change) compaction() (found []finding) {
	const effect = "only the latest record of each key stays"
	if c.falls(keyMinLagMs) {
		f := c.fall(keyMinLagMs)
		switch {
		case c.was.off(keyMinLagMs):
			f.reason = "a refused spec no longer keeps compaction off, so " + effect
		case !c.was.config.CleanupCompact:
			f.reason = c.gain("compact", effect)
			f.keys = []string{keyPolicy, keyMinLagMs}
		}
		found = append(found, f)
	}
	if c.falls(keyTombstonesMs) && c.was.limit(keyMinLagMs) != unlimited {
		found = append(found, c.fall(keyTombstonesMs))
	}
	return found
}

// cause returns the resource with the highest precedence that changes one of the keys.
func (c *change) cause(keys []string) (meta.Kind, string) {
	for _, key := range keys {
		if changes(c.was.topic.settings, c.now.topic.settings, key) {
			break
		}
		for _, pair := range [][2]layer{{c.was.broker.own, c.now.broker.own}, {c.was.broker.all, c.now.broker.all}} {
			if len(config.TopicKey(key).Synonyms) == 0 || !changes(pair[0].settings, pair[1].settings, dynamicKey(key)) {
				continue
			}
			if pair[1].resource != nil {
				return meta.KindBrokerConfig, pair[1].resource.Metadata.Name
			}
			return meta.KindBrokerConfig, pair[0].resource.Metadata.Name
		}
		if slices.Contains(inheritedKeys, key) && changes(c.was.broker.static, c.now.broker.static, dynamicKey(key)) {
			return "file", "server.properties"
		}
	}
	return meta.KindTopic, c.now.topic.resource.Metadata.Name
}

func changes(was, now settings, key string) bool {
	before, had := was.overrides[key]
	after, has := now.overrides[key]
	return before != after || had != has || was.suspended != now.suspended
}

type unit struct {
	size int64
	name string // a final s goes in the singular, except in ms
}

var (
	timeUnits = []unit{{86_400_000, "days"}, {3_600_000, "hours"}, {60_000, "minutes"}, {1000, "seconds"}, {1, "ms"}}
	sizeUnits = []unit{{1 << 40, "TiB"}, {1 << 30, "GiB"}, {1 << 20, "MiB"}, {1 << 10, "KiB"}, {1, "bytes"}}
)

// inUnits writes a value in the largest unit that it reaches. If that rounds it, the exact value
// follows, so that two values never look the same.
func inUnits(value int64, units []unit) string {
	base := units[len(units)-1]
	for _, u := range units {
		switch {
		case value < u.size:
		case value == u.size && u.name != "ms":
			return "1 " + strings.TrimSuffix(u.name, "s")
		case value%u.size == 0:
			return fmt.Sprintf("%d %s", value/u.size, u.name)
		default:
			return fmt.Sprintf("%.1f %s (%d %s)", float64(value)/float64(u.size), u.name, value, base.name)
		}
	}
	return "0 " + base.name
}
