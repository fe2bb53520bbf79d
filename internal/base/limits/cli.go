package limits

import "time"

// Bounds of the client commands.
const (
	// ClientTimeout is the default of --timeout. It outlasts the takeover of a dead broker's partitions.
	ClientTimeout = 30 * time.Second
	// ClientShareRecords is how many records kaas consume acquires at once in a share group, as Java's consumer does.
	ClientShareRecords = 500
	// ClientConnectTimeout is how long a command waits for its first response, so that a wrong address is reported quickly.
	ClientConnectTimeout = 10 * time.Second
	// ClientCompletionTimeout is how long a shell waits for topic and group names.
	ClientCompletionTimeout = time.Second
	// ClientAutoCreateWait is how long produce waits for a broker to auto-create its topic.
	ClientAutoCreateWait = 2 * time.Second
	// ClientCommitInterval is how often consume commits offsets and checks an idle topic.
	ClientCommitInterval = 5 * time.Second
	// ClientBatchBytes keeps a produce request below Kafka's default socket.request.max.bytes.
	ClientBatchBytes = 96 << 20
	// ClientBufferBytes is what produce buffers beyond one batch before it stops reading.
	ClientBufferBytes = 32 << 20
	// ClientDetailsTimeout is how long a list waits for the sizes of its topics or the lag of its groups.
	ClientDetailsTimeout = 10 * time.Second
	// ClientDecodeBytes is the largest key or value that consume decodes, or reads in a filter.
	ClientDecodeBytes = 16 << 20
	// ClientMergeBytes is how much consume holds back to merge partitions by time before it pauses
	// those that are ahead. At four times as much it gives up the order.
	ClientMergeBytes = 64 << 20
	// ClientSecretBytes is the longest password or token that is read from a file.
	ClientSecretBytes = 64 << 10
	// ValidateTimeout is how long kaas validate may take to reconcile the manifests.
	ValidateTimeout = 5 * time.Minute
)
