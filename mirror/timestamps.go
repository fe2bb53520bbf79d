package mirror

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	timestampDifferenceKey = "message.timestamp.difference.max.ms"
	noTimestampLimit       = "9223372036854775807"
)

// setTimestampLimits gives values the limits that are in force at the source.
//
// Kafka before 3.6 has only the key for the difference. From 3.6 to 3.9, that applies in each
// direction whose own key sets no limit. Kafka 4 and kaas have only those two, and by default refuse
// a timestamp that is more than an hour ahead, which the earlier ones accept.
func setTimestampLimits(values map[string]string, entries []kmsg.DescribeConfigsResponseResourceConfig) {
	limit := func(key string) string {
		for _, e := range entries {
			if e.Name == key && e.Value != nil && *e.Value != noTimestampLimit {
				return *e.Value
			}
		}
		return ""
	}
	delete(values, timestampDifferenceKey)
	for _, key := range []string{"message.timestamp.before.max.ms", "message.timestamp.after.max.ms"} {
		values[key] = cmp.Or(limit(key), limit(timestampDifferenceKey), noTimestampLimit)
	}
}
