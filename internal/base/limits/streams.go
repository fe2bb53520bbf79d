package limits

// What a member of a streams group may send, beside its topology.
const (
	// StreamsNameBytes is the longest subtopology id and the longest host of an endpoint. The id is
	// compared once for each task, and the host is sent to every member. Kafka Streams numbers its
	// subtopologies, and a DNS name has at most 253 bytes.
	StreamsNameBytes = 255
	// StreamsClientTags is the maximum number of client tags of a member. Kafka Streams uses at most 5
	// for the assignment.
	StreamsClientTags = 1_000
	// StreamsReportedTasks is the maximum number of tasks that a heartbeat lists as owned, and of its
	// task offsets and end offsets. The shard sorts them. A member may have each task in two roles for a moment.
	StreamsReportedTasks = 2 * StreamsTasks
	// StreamsTaskOffsetBytes of memory hold a member's task offsets, and as many its end offsets: about
	// 25,000 tasks. The rest is dropped, because the offsets only help to choose among members.
	StreamsTaskOffsetBytes = 1 << 20
	// StreamsSharedOffsetBytes, divided by the broker's group members, lowers that: with 1,000 a member keeps
	// 200 tasks. Earlier members keep their larger share, so a million hold 13 times this for each list.
	StreamsSharedOffsetBytes = 8 << 20
)
