package limits

import "time"

// The assignment log and the shared volume.
const (
	// AssignmentPoll is how often a broker reads the head of the log. It bounds how long brokers
	// disagree about leaders.
	AssignmentPoll = 50 * time.Millisecond
	// AssignmentHurriedPoll replaces it while a broker waits for a partition.
	AssignmentHurriedPoll = 3 * time.Millisecond
	// AssignmentTopicPartitions bounds the memory that one topic of an entry can ask for.
	AssignmentTopicPartitions = 1 << 24
	// AssignmentListInterval is how often a broker lists the log for entries that its head lacks.
	AssignmentListInterval = time.Second
	// AssignmentSnapshotInterval is the number of entries between snapshots, which a start reads at
	// most. The directory holds up to twice as many. Brokers of one cluster must agree on it.
	AssignmentSnapshotInterval = 128
	// AssignmentEntryBytes bounds an entry. A partition takes about 13 bytes, and a topic 100.
	AssignmentEntryBytes = 256 << 20
	// AssignmentBatch is the most updates that share one entry.
	AssignmentBatch = 256
	// AssignmentReserveFiles entries of up to AssignmentReserveFileBytes fit on a full volume.
	AssignmentReserveFiles     = 32
	AssignmentReserveFileBytes = 8 << 10
	// AssignmentCloseWait is how long a stop waits for a call on a volume that hangs.
	AssignmentCloseWait = 2 * time.Second
	// AssignmentWarningInterval limits the warnings about a volume that fails or is missing.
	AssignmentWarningInterval = 10 * time.Second

	// VolumeRetry is how often a start looks for a volume that is missing or being migrated.
	VolumeRetry = 200 * time.Millisecond
	// VolumeLockWait is how long a start waits for the lock of a plain log directory. A broker that
	// migrates it marks it within that time, so any other holder is a standalone broker.
	VolumeLockWait = 3 * time.Second
	// MigrationHeartbeat is how often a migrating broker shows that it is alive on a network volume,
	// and MigrationTimeout how long the others wait for that before they take over.
	MigrationHeartbeat = 500 * time.Millisecond
	MigrationTimeout   = 15 * time.Second
)
