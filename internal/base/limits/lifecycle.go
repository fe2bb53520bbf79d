package limits

import "time"

// Bounds of the removal and restore of topics in cluster mode.
const (
	// RemovalShardWait is how long the reuse of a topic's name, or its restore, waits for group
	// coordinators that do not answer. It is longer than a failover.
	RemovalShardWait = 30 * time.Second
	// RemovalTombstoneAge is how long the assignment log keeps the id of a deleted topic, so that a
	// broker whose watch lags does not add it again.
	RemovalTombstoneAge = 10 * time.Minute
	// RemovalBatch is the most topics that one append to the assignment log removes or restores.
	RemovalBatch = 1000
	// RemovalMarkers is the most transaction markers that the log keeps for one topic in the trash. Beyond
	// it, a restored partition whose holder died may have an open transaction.
	RemovalMarkers = 10_000
	// RemovalRetryMin is the first wait before a step of a removal is tried again. It doubles up to TrashPoll.
	RemovalRetryMin = 10 * time.Millisecond
)
