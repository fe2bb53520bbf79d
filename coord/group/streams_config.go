package group

import (
	"math"
	"strconv"
	"strings"

	"kaas/coord/group/grouplog"
)

// StreamsConfig holds the broker's keys group.streams.*. A group overrides them with its keys streams.*.
type StreamsConfig struct {
	SessionTimeoutMs, HeartbeatIntervalMs, AssignmentIntervalMs int32
	// The bounds of a group's own values.
	SessionTimeout, HeartbeatInterval, AssignmentInterval Bounds

	MaxSize                                       int32
	InitialRebalanceDelayMs                       int32
	StandbyReplicas, MaxStandbyReplicas           int32
	TaskOffsetIntervalMs, MinTaskOffsetIntervalMs int32
	AcceptableRecoveryLag                         int64
	RackAwareTags                                 []string
}

// streamsOf returns the configuration with the group's own values.
func (c *Config) streamsOf(groupID string) StreamsConfig {
	s := c.Streams
	if c.GroupConfig == nil {
		return s
	}
	own := c.GroupConfig(groupID)
	if len(own) == 0 {
		return s
	}
	override := func(value *int32, key string, bounds Bounds) { *value = c.ofGroup(groupID, key, *value, bounds) }
	override(&s.SessionTimeoutMs, "streams.session.timeout.ms", s.SessionTimeout)
	override(&s.HeartbeatIntervalMs, "streams.heartbeat.interval.ms", s.HeartbeatInterval)
	override(&s.AssignmentIntervalMs, "streams.assignment.interval.ms", s.AssignmentInterval)
	override(&s.InitialRebalanceDelayMs, "streams.initial.rebalance.delay.ms", Bounds{0, math.MaxInt32})
	override(&s.StandbyReplicas, "streams.num.standby.replicas", Bounds{0, s.MaxStandbyReplicas})
	override(&s.TaskOffsetIntervalMs, "streams.task.offset.interval.ms", Bounds{s.MinTaskOffsetIntervalMs, math.MaxInt32})
	if lag, err := strconv.ParseInt(strings.TrimSpace(own["streams.acceptable.recovery.lag"]), 10, 64); err == nil {
		s.AcceptableRecoveryLag = lag
	}
	if list, ok := own["streams.rack.aware.assignment.tags"]; ok {
		s.RackAwareTags = nil
		for tag := range strings.SplitSeq(list, ",") {
			if tag = strings.TrimSpace(tag); tag != "" {
				s.RackAwareTags = append(s.RackAwareTags, tag)
			}
		}
	}
	return s
}

// assignmentConfigs are the values whose change raises the group epoch, as its record has them.
func (s *StreamsConfig) assignmentConfigs() []grouplog.Pair {
	pairs := []grouplog.Pair{{Key: "num.standby.replicas", Value: strconv.Itoa(int(s.StandbyReplicas))}}
	if len(s.RackAwareTags) > 0 {
		pairs = append(pairs, grouplog.Pair{Key: "rack.aware.assignment.tags", Value: strings.Join(s.RackAwareTags, ",")})
	}
	return pairs
}
