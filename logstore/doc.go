// Package logstore keeps partitions on disk in Apache Kafka's own layout: segments (.log), sparse offset and time
// indexes (.index, .timeindex), aborted-transaction index (.txnindex), producer snapshots (.snapshot), checkpoints.
// The bytes that a client sent are the bytes on disk and the bytes that a consumer receives; the store patches base
// offset and leader epoch (and, for LogAppendTime, the time stamps) in place and never re-encodes. The formats, the
// crash procedure of each operation and what is assumed of disks stand in docs/dev/formats.
//
// The oldest segments of a tiered log may be only in a bucket (internal/tier, evict.go). The store knows no bucket: it is told which
// segments are archived, and reads them through Options.Remote.
//
// It is not a protocol layer: it knows no API key, no request, no client quota, and it does not decide who leads a
// partition. It is not a resource store: topics are given to it by Ensure and Delete.
//
// # Goroutines
//
// A Store owns them all: the cleaner threads (log.cleaner.threads), one for each partition that a failing disk took down, one
// for each that is being moved to another directory, those of each log directory's
// commit pipeline (internal/storage/commit) with a bounded set of flush workers,
// one that allocates space behind segments that grow fast (segment.Env.StartAhead), one background janitor
// (retention, eviction, index write-out, checkpoints, deletion of files), one for each directory whose large files are being removed (package reclaim), one for each log directory that asks it now and then whether it takes
// writes (package probe) and, during Open only, the recovery workers. Append,
// Read and WhenCommitted run on the caller's goroutine; a WhenCommitted that finds its partition waiting for the volume starts one.
// One more closes idle segments, and one for each log directory writes buffered appends (internal/storage/tail).
//
// # Lock order
//
// In each chain, a lock is taken before those to its right:
//
//	Partition.headMu → Partition.writeOutMu → commit.Pipeline.turn → logend.End.syncMu → Partition.mu
//	Partition.headMu → Partition.writeOutMu → logDir.checkpointMu → Store.mu → Partition.mu
//	Partition.writeOutMu → offlineFiles.closing → Store.lettingGo, Partition.mu
//	Partition.headMu → the locks of volume.Dir
//	Store.lettingGo → Partition.headMu (TryLock only) → Partition.mu
//	Partition.headMu → Partition.volumeMu → Partition.mu
//	Partition.mu → segment.Segment.mu → segment.Segment.aheadMu → the locks of package tail
//	Partition.mu → groupcommit.Committer.mu
//	Partition.mu → janitor.Janitor.mu
//	Partition.mu → producer.Pool.mu → Partition.mu of another partition (TryLock only)
//
// Partition.mu also guards the partition's logend.End, so that an append takes one lock.
//
// No lock is taken under compactor.mu, Committer.mu or Janitor.mu. A partition or segment that is not
// shared yet may be locked at any point, because nobody else can hold its locks.
//
// No lock that Append, Read or a watermark needs is held across fsync, fdatasync or a rename.
// Listener and Waiter callbacks run with no lock held.
//
// checklocks verifies that annotated fields are used under their lock; it does not verify the order.
// It counts the fields of a struct by lines, so declare one field per line above an annotated one.
package logstore
