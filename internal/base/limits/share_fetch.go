package limits

import "time"

// Bounds of ShareFetch and ShareAcknowledge. Share sessions have the bounds on partitions of fetch sessions.
const (
	// SharePartitions bounds the share partitions that a broker has in memory, at about 1 KiB each without
	// records in flight. A fetch of one more gets REPLICA_NOT_AVAILABLE, which clients retry.
	SharePartitions = 200_000
	// SharePartitionIdle is how long a share partition without fetches and locks stays in memory.
	SharePartitionIdle = 5 * time.Minute
	// ShareSessionLimitWait bounds the delay of SHARE_SESSION_LIMIT_REACHED. Clients ask again at once, so
	// the refusal waits for the request's max_wait_ms, but it must not hold memory for weeks.
	ShareSessionLimitWait = 2 * time.Second
	// ShareFetchPartitionBytes is the memory that a request is charged for each partition of its session.
	ShareFetchPartitionBytes = 512
	// ShareFetchRanges ends a response once it has so many ranges of acquired records, of 19 bytes each.
	ShareFetchRanges = 10_000
	// ShareReadBytes is the smallest read of the log. A read is sized by the records that the last one met.
	ShareReadBytes = 32 << 10
	// ShareReadRounds is how often a fetch reads one partition in a row while it finds only aborted records,
	// before it lets other work run.
	ShareReadRounds = 4

	// DeadLetterWriters is the number of share partitions that read and write dead letters at once.
	DeadLetterWriters = 4
	// DeadLetterBatchBytes bounds a batch of dead letters. One record may be larger.
	DeadLetterBatchBytes = 1 << 20
	// DeadLetterAttempts is how often a batch is written before its records are given up, as in Kafka. The pause
	// begins at DeadLetterBackoff and doubles, so the attempts outlast a failover. Each has DeadLetterTimeout.
	DeadLetterAttempts = 9
	DeadLetterBackoff  = 125 * time.Millisecond
	DeadLetterTimeout  = 30 * time.Second
)
