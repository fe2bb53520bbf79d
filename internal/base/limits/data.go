package limits

import "time"

// Bounds of produce and fetch (broker).
const (
	// FetchPartitions is the maximum number of partitions in one Fetch request or fetch session.
	//
	// Kafka's largest clusters have about 10,000 partitions per broker, and a replica fetches all of
	// them in one request.
	FetchPartitions = 100_000
	// FetchInlinePartitions is how many partitions are read on an event loop, at some microseconds each; a fetch of more
	// goes to the cold workers.
	FetchInlinePartitions = 1_000
	// FetchSessionPartitions is the maximum number of partitions in all fetch sessions together. Above
	// it, clients fetch without a session.
	//
	// Each takes about 200 bytes.
	FetchSessionPartitions = 1_000_000
	// FetchSessionEvictAfter is how long a session is safe from being replaced by another one. Kafka:
	// MIN_INCREMENTAL_FETCH_SESSION_EVICTION_MS.
	FetchSessionEvictAfter = 2 * time.Minute
	// FetchAnswerBytes is the usual maximum of record bytes in one Fetch response. A response is
	// larger if a single partition, min_bytes or a fetch of many partitions needs more, or if the
	// socket's send buffer takes more at once.
	//
	// Lagging consumers fetch again. Larger responses cost more CPU time per byte.
	FetchAnswerBytes = 1 << 20
	// FetchAnswerPartitionBytes for each partition of a fetch may be in its answer, where that is more, up to FetchWideAnswerBytes:
	// a partition costs each fetch about as much as sending a kilobyte does, with records or without.
	FetchAnswerPartitionBytes = 8 << 10
	FetchWideAnswerBytes      = 8 << 20
	// FetchPartitionsKept is the most partitions for which a finished fetch keeps its memory.
	FetchPartitionsKept = 2_048
	// PartitionsCompared: up to so many partitions of a request are compared with each other to find one that is named
	// twice, more are hashed.
	PartitionsCompared = 8
	// FetchInlineWakes is how many parked fetches are completed by the goroutine that moved the high watermark; the
	// rest goes to the completion workers, so that a partition with many readers doesn't hold up the next commit.
	FetchInlineWakes = 16
	// FetchCopyBytes: records up to this size are copied into the header buffer. Below about a page, one more
	// file range (pin, entry, iovec) costs more than the copy.
	FetchCopyBytes = 2_048
	// FetchWorkers complete woken fetches; FetchColdWorkers read what is not in memory. Their queues are chains
	// through the operations, so they are bounded by the requests under way.
	FetchWorkers     = 2
	FetchColdWorkers = 4
	// RecodeWorkers encode batches anew (compression.type). Each has at most one batch as it was sent, decompressed and encoded in memory.
	RecodeWorkers = 2
	// ProducePartitions is the maximum number of partitions in one Produce request.
	//
	// All are appended on the event loop, to keep the connection's order. A client's default request
	// of 1 MiB holds at most 15,000 empty batches.
	ProducePartitions = 20_000
	// ProducePartitionsKept is the most partitions for which a finished produce keeps its memory.
	ProducePartitionsKept = 2_048
	// ProduceNameBytesKept is the room for names of topics that a pooled produce keeps: 16 of the longest.
	ProduceNameBytesKept = 4 << 10
	// ProduceTimeoutFloor is the shortest timeout of a Produce request with acks=all. A shorter one is
	// raised to it.
	//
	// In Kafka the timeout bounds only the wait for replicas, never the flush, so timeout.ms=0 works
	// there on a topic without followers.
	ProduceTimeoutFloor = time.Second
	// OffsetsInlineBytes is the largest ListOffsets or OffsetForLeaderEpoch that is answered on an event loop; a larger
	// one (some 2,000 partitions) goes to the cold workers.
	OffsetsInlineBytes = 64 << 10
	// ListOffsetsLookups bounds the offset lookups that wait for or hold a cold worker.
	ListOffsetsLookups = 10_000
	// ListOffsetsCommitWait is how long an offset lookup waits for the commit of what was appended before it. A commit
	// takes milliseconds; on a disk that has stalled the lookup answers what is visible.
	ListOffsetsCommitWait = time.Second
)
