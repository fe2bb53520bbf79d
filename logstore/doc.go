// Package logstore keeps partitions on disk in Apache Kafka's layout. The bytes that a client sends
// are the bytes on disk and the bytes that a consumer receives. The store only patches the base
// offset, the leader epoch and, for LogAppendTime, the timestamps. docs/dev/formats has the formats
// and what a crash leaves.
//
// It knows no request, quota, resource or bucket, and does not decide who leads a partition. It is
// given its topics by Ensure and Delete, and reads remote segments through Options.Remote.
//
// This package has what concerns a whole store: the map of partitions, the log directories with
// their checkpoint files, the start and the stop, and the schedule of the background work. A
// Partition embeds its log. These packages do the work on one:
//
//	locallog      owns one log, and appends, commits and reads; begin here
//	checkpointer  writes indexes, producer snapshots and leader epochs
//	trim          retention and DeleteRecords
//	compaction    keeps the newest record of each key
//	tier, remote  evict segments that the bucket has, and read them there
//	mirrored      copies of another cluster's partitions
//	reopen        recovery at a start and after a failed disk
//	dirmove       moves between log directories
//	handover      lets a directory leave for another broker or the trash
//	scrub         verifies sealed segments
//
// The tests in this package combine several of them, or inject faults into a whole store.
//
// # Goroutines
//
// Append, Read and WhenCommitted run on the caller's goroutine. A Store owns all others:
//
//   - For each log directory: the commit pipeline with its flush workers, the writer of buffered
//     appends, the probe that tries a write, and one that removes large files.
//   - For the store: the janitor, which has one each for checkpoints and for closing idle segments,
//     the cleaner threads, and one that preallocates space. With a fence, also its timers.
//   - For a partition: one while it is offline or being moved, and one while its waiters wait for
//     a blocked append.
//
// docs/dev/architecture.md has the lock order.
package logstore
