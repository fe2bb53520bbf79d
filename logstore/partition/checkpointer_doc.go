package partition

// MERGED checkpointer writes the files that let a recovery begin late: the indexes, the producer
// snapshots, the leader epochs and the log start. It then moves the log's recovery point.
//
// A recovery trusts these files, so each is written only after what it describes is durable:
//
//   - A snapshot says that the records before it were committed, and that the transaction index
//     has their aborted transactions. No recovery looks at those records again.
//   - The recovery point says that the segments, indexes and epochs below it are durable, with
//     their names.
//
// The janitor calls [WriteSeals] after each roll, and [Advance] at each checkpoint interval. A stop
// and a handover call [Finish]. docs/dev/formats/operations.md says what a crash in between leaves.
//
// # Inner snapshots
//
// A broker that takes a partition over trusts its files up to the newest snapshot, and reads and
// copies the records behind it. To keep those few, a log with a fence also gets snapshots inside
// its active segment. Each snapshot of such a log gets its name only when the records, indexes and
// epochs below it are durable in the partition's own directory.
