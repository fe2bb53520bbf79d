package limits

// Topologies of streams groups, and the creation of their internal topics.
const (
	// TopologyEntries is the maximum number of topics, topic configs and copartition entries that
	// one topology lists. A topology of that size fills a record of the default max.message.bytes.
	TopologyEntries = 50_000
	// StreamsTasks is the maximum number of active tasks of one topology. Many subtopologies may read
	// the same topic, so the broker's partitions do not bound it.
	StreamsTasks = 100_000
)
