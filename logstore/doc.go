// Package logstore keeps partitions on disk in Apache Kafka's layout. The bytes that a client sends
// are the bytes on disk and the bytes that a consumer receives. The store only patches the base
// offset, the leader epoch and, for LogAppendTime, the timestamps. docs/dev/formats has the formats
// and what a crash leaves.
//
// It knows no request, quota, resource or bucket, and does not decide who leads a partition. It is
// given its topics by Ensure and Delete, and reads remote segments through Options.Remote.
//
// This package has what concerns a whole store: the map of partitions, the log directories with
// their checkpoint files and probes, the start and the stop, the schedule of the background work, and
// the handover of a partition to another broker or to the trash. A Partition embeds its log.
//
// These packages work on a log:
//
//	partition     owns it: appends, reads, rolls and checkpoints; begin here
//	commit        makes appends durable, and answers those who wait for that
//	retention     deletes old records, by time, by size and for DeleteRecords
//	compaction    keeps the newest record of each key
//	tier, remote  evict segments that the bucket has, and read them there
//	mirrored      writes copies of another cluster's partitions
//	recovery      decides what a directory holds after a stop or a crash, and repairs it
//	reopen        gives the result of a recovery to a log, at a start or after a failed disk
//	dirmove       moves it to another log directory
//	takeover      copies it from the directory of a dead broker
//	scrub         verifies its sealed segments
//
// These are its parts and its files:
//
//	segment       one segment, with its buffered appends, descriptors and maps
//	producer      the state of idempotent and transactional producers
//	logfile       reads the batches of a .log file
//	index         the offset, time and transaction indexes
//	checkpoint    the small files with offsets, leader epochs and ids
//	journal       the commit journal
//	remotelog     the list of remote segments
//	volume        a log directory as a whole, and the fence of a shared volume
//	layout        the names of files, and the configuration of a partition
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
