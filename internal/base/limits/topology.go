package limits

// Topologies of streams groups, and the creation of their internal topics.
const (
	// Subtopologies is the maximum number of subtopologies of one topology. Deciding the partition
	// counts takes up to one pass over them for each, on the goroutine of the group's shard.
	Subtopologies = 2_000
	// TopologyEntries is the maximum number of topics, topic configs and copartition entries that
	// one topology lists. A topology of that size fills a record of the default max.message.bytes.
	TopologyEntries = 50_000
	// StreamsTasks is the maximum number of active tasks of one topology. Many subtopologies may read
	// the same topic, so the broker's partitions do not bound it.
	StreamsTasks = 100_000

	// StreamsTopicCreations is how many batches of internal topics are being created at once. Each
	// occupies an admin worker. Other groups try again with a later heartbeat.
	StreamsTopicCreations = 4
	// StreamsTopicAttempts is how many recent attempts to create internal topics are remembered, one
	// for each group and principal. A forgotten one is retried early.
	StreamsTopicAttempts = 1_000
	// StreamsTopicCreationMs is how long one attempt waits for its topics, which is the default of
	// request.timeout.ms that Kafka uses for it.
	StreamsTopicCreationMs = 30_000
	// StreamsRefusalBytes is the maximum length of one topic's reason in a heartbeat's status. The
	// reason can quote a config value of the client.
	StreamsRefusalBytes = 1_000
)
