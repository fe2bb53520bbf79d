package config

import "strings"

// Subscription is the configuration of one client metrics subscription.
type Subscription struct {
	Metrics    []string // prefixes of names, or "*"
	IntervalMs int32
	Match      map[string]string // regular expressions by property of the client
}

// ParseSubscription checks and parses the values of a subscription, and adds the defaults.
func ParseSubscription(values map[string]string) (Subscription, error) {
	if err := ClientMetricsKeys.Check(nil, values); err != nil {
		return Subscription{}, err
	}
	k := ClientMetricsKeys.Key("interval.ms")
	text, ok := values[k.Name]
	if !ok {
		text = k.Default
	}
	interval, err := k.parse(text)
	if err != nil {
		return Subscription{}, err
	}
	s := Subscription{Metrics: splitList(values["metrics"]), IntervalMs: int32(interval.(int64)), Match: map[string]string{}}
	for _, pattern := range splitList(values["match"]) {
		property, expression, _ := strings.Cut(pattern, "=")
		s.Match[strings.TrimSpace(property)] = strings.TrimSpace(expression) // the last one wins, as in Kafka
	}
	return s, nil
}
