// Package group is Kafka's group coordinator as a state machine on coord. It has classic, consumer
// (KIP-848), share and streams groups, and committed offsets. It matches Kafka's
// GroupMetadataManager and OffsetMetadataManager.
//
// It does no I/O, and knows topics only from the image that it is given. The handlers in
// broker/coordinators decode, authorize, resolve topics and route to the shard. Package coord
// supplies the time and writes the records to the log.
//
// Each protocol is a type that implements the interface membership.
//
// # Durable and volatile
//
// A [Machine] holds all groups of one shard. What is durable is changed by Replay
// only: committed offsets, and for each group whether a metadata record exists.
// The course of a rebalance (who joins, who waits, deadlines) is volatile, as in
// Kafka: it is rebuilt from the metadata record when the shard is loaded, and
// members that the record does not know join again.
//
// A record of the group is written when a leader's assignment arrives, when a
// static member is replaced, and when the last member has gone. Heartbeats and
// joins write nothing.
//
// # Replies
//
// What a client may act upon after a crash (offsets committed or read, an
// assignment, a listing) is sent after the commit of everything that it was
// made from. Classic heartbeats, join answers and errors hold nothing durable and are
// sent at once. Requests that wait for a rebalance stand in the member that they
// belong to, at most one of each kind; a second one answers the first.
//
// A consumer, share or streams heartbeat waits for the records of its own group,
// other than offsets.
//
// # Goroutines
//
// None. A Machine belongs to the shard's goroutine of coord; every method takes
// that shard's [kaas/coord.Turn]. No locks.
package group
