package telemetry

import (
	"fmt"
	"hash/crc32"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"kaas/internal/boundedregex"
	"kaas/internal/clock"
	"kaas/meta"
	"kaas/meta/config"
)

// telemetryMatchRounds bounds the matching of one expression against one client, in units of
// limits.RegexUninterruptedSteps. Beyond it the expression does not match.
const telemetryMatchRounds = 2

// defaultIntervalMs is the interval without a subscription, and the longest one, as in Kafka.
const defaultIntervalMs = 300_000

// subscriptionSet is the compiled form of all subscriptions. Immutable.
type subscriptionSet struct {
	source meta.NamedConfigs
	rules  []rule
}

type rule struct {
	config.Subscription
	patterns map[string]*boundedregex.Pattern
}

type subscriptionCache struct {
	last atomic.Pointer[subscriptionSet]
}

// current compiles the subscriptions when they have changed.
func (c *subscriptionCache) current(source meta.NamedConfigs, logger *slog.Logger) *subscriptionSet {
	if last := c.last.Load(); last != nil && maps.EqualFunc(last.source, source, maps.Equal) {
		return last
	}
	set := &subscriptionSet{source: source}
	for name, values := range source {
		r, err := compile(values)
		if err != nil {
			logger.Warn("a client metrics subscription is ignored", "name", name, "error", err)
			continue
		}
		set.rules = append(set.rules, r)
	}
	c.last.Store(set)
	return set
}

func compile(values map[string]string) (r rule, err error) {
	if r.Subscription, err = config.ParseSubscription(values); err != nil {
		return rule{}, err
	}
	r.patterns = map[string]*boundedregex.Pattern{}
	for property, expression := range r.Match {
		if r.patterns[property], err = boundedregex.Compile(expression); err != nil {
			return rule{}, err
		}
	}
	return r, nil
}

func (r *rule) matches(id meta.UUID, c *client) bool {
	for property, pattern := range r.patterns {
		rounds := 0
		matches, done := pattern.MatchUntil(c.property(property, id), func() bool {
			rounds++
			return rounds > telemetryMatchRounds
		})
		if !matches || !done {
			return false
		}
	}
	return true
}

// subscription is what one instance is asked for. Immutable.
type subscription struct {
	of         *subscriptionSet
	id         int32
	metrics    []string // sorted
	intervalMs int32
}

// match joins the subscriptions that match a client: all their metrics at the shortest interval.
func (set *subscriptionSet) match(id meta.UUID, c *client) *subscription {
	s := &subscription{of: set, intervalMs: defaultIntervalMs}
	for i := range set.rules {
		if r := &set.rules[i]; r.matches(id, c) {
			s.metrics, s.intervalMs = append(s.metrics, r.Metrics...), min(s.intervalMs, r.IntervalMs)
		}
	}
	slices.Sort(s.metrics)
	if s.metrics = slices.Compact(s.metrics); slices.Contains(s.metrics, "*") {
		s.metrics = []string{"*"}
	}
	s.id = int32(crc32.ChecksumIEEE(fmt.Appendf(nil, "%s %d %q", id, s.intervalMs, s.metrics)))
	return s
}

func (s *subscription) interval() time.Duration {
	return clock.FromMillis(s.intervalMs)
}

func (s *subscription) wants(metric string) bool {
	return slices.ContainsFunc(s.metrics, func(prefix string) bool { return prefix == "*" || strings.HasPrefix(metric, prefix) })
}
