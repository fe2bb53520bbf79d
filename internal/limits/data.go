package limits

import "time"

// Bounds of produce and fetch (broker).
const (
	// FetchPartitions is the maximum number of partitions in one Fetch request or fetch session.
	//
	// Kafka's largest clusters have about 10,000 partitions per broker, and a replica fetches all of
	// them in one request.
	FetchPartitions = 100_000
	// ProducePartitions is the maximum number of partitions in one Produce request.
	//
	// All are appended on the event loop, to keep the connection's order. A client's default request
	// of 1 MiB holds at most 15,000 empty batches.
	ProducePartitions = 20_000
	// ProduceTimeoutFloor is the shortest timeout of a Produce request with acks=all. A shorter one is
	// raised to it.
	//
	// In Kafka the timeout bounds only the wait for replicas, never the flush, so timeout.ms=0 works
	// there on a topic without followers.
	ProduceTimeoutFloor = time.Second
	// ListOffsetsCommitWait is how long an offset lookup waits for the commit of what was appended before it. A commit
	// takes milliseconds; on a disk that has stalled the lookup answers what is visible.
	ListOffsetsCommitWait = time.Second
	// TxnMarkerOrderWait is how long a request waits for the markers of a transaction that its
	// connection has ended. They take one commit, unless a volume or another broker has stalled.
	TxnMarkerOrderWait = 5 * time.Second
)
