package limits

// Bounds of request dispatch (codec, broker).
const (
	// InlineBodyBytes is the largest body of a reading request (Metadata,
	// FindCoordinator, DescribeTopicPartitions) that is handled on the event loop:
	// some thousand names, about a millisecond.
	InlineBodyBytes = 64 << 10

	// RefusedThrottleMs is how long a refused client is asked to wait. Kafka's
	// clients stop sending on the connection for that time (KIP-219).
	RefusedThrottleMs = 100
)

// Topics that are made when they are first used.
const (
	// AutoCreateWaitMs is how long a Metadata or FindCoordinator request waits for a topic that it
	// creates.
	//
	// It is below the shortest request timeout that clients use.
	AutoCreateWaitMs = 5_000

	// AutoCreateTopicsPerRequest is the maximum number of topics that one Metadata request creates.
	AutoCreateTopicsPerRequest = 100
)

// The observer of topic resources.
const (

	// ObserverEnsureWorkers open partitions at a time; each waits for a few syncs.
	// With 4 or 16 of them 1,000 topics were not made sooner, and who produced meanwhile
	// waited twice to three times as long (docs/dev/admin.md).
	ObserverEnsureWorkers = 2
)
