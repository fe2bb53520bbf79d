package group

import (
	"math"

	"kaas/coord/group/assignor"
)

// DefaultConfig returns Kafka's defaults; the two ports are left to the caller.
func DefaultConfig() Config {
	return Config{
		MinSessionTimeoutMs: 6_000, MaxSessionTimeoutMs: 1_800_000, InitialRebalanceDelayMs: 3_000,
		MaxSize: 1<<31 - 1, OffsetMetadataMaxChars: 4_096, OffsetCommitTimeoutMs: 5_000,
		OffsetsRetentionMs: 10_080 * 60_000, RetentionCheckIntervalMs: 600_000,
		ConsumerSessionTimeoutMs: 45_000, ConsumerHeartbeatIntervalMs: 5_000, ConsumerMaxSize: 1<<31 - 1, ConsumerAssignmentIntervalMs: 1_000,
		ConsumerSessionTimeout: Bounds{45_000, 60_000}, ConsumerHeartbeatInterval: Bounds{5_000, 15_000}, ConsumerAssignmentInterval: Bounds{0, 15_000},
		RegexRefreshIntervalMs: 600_000, ConsumerAssignors: []string{assignor.NameUniform, assignor.NameRange}, ConsumerMigrationPolicy: migrateBoth,
		Streams: defaultStreamsConfig(),
		Share: ShareConfig{
			SessionTimeoutMs: 45_000, HeartbeatIntervalMs: 5_000, AssignmentIntervalMs: 1_000, MaxSize: 200, StateTimeoutMs: 30_000,
			SessionTimeout: Bounds{45_000, 60_000}, HeartbeatInterval: Bounds{5_000, 15_000}, AssignmentInterval: Bounds{0, 15_000},
		},
	}
}

func defaultStreamsConfig() StreamsConfig {
	return StreamsConfig{
		SessionTimeoutMs: 45_000, HeartbeatIntervalMs: 5_000, AssignmentIntervalMs: 1_000,
		SessionTimeout: Bounds{45_000, 60_000}, HeartbeatInterval: Bounds{5_000, 15_000}, AssignmentInterval: Bounds{0, 15_000},
		MaxSize: math.MaxInt32, InitialRebalanceDelayMs: 3_000, MaxStandbyReplicas: 2,
		TaskOffsetIntervalMs: 60_000, MinTaskOffsetIntervalMs: 15_000, AcceptableRecoveryLag: 10_000,
	}
}
