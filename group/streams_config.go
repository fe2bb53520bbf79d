package group

import "math"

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

func defaultStreamsConfig() StreamsConfig {
	return StreamsConfig{
		SessionTimeoutMs: 45_000, HeartbeatIntervalMs: 5_000, AssignmentIntervalMs: 1_000,
		SessionTimeout: Bounds{45_000, 60_000}, HeartbeatInterval: Bounds{5_000, 15_000}, AssignmentInterval: Bounds{0, 15_000},
		MaxSize: math.MaxInt32, InitialRebalanceDelayMs: 3_000, MaxStandbyReplicas: 2,
		TaskOffsetIntervalMs: 60_000, MinTaskOffsetIntervalMs: 15_000, AcceptableRecoveryLag: 10_000,
	}
}
