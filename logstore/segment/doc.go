// Package segment reads and writes the segments of a log. A segment is one .log file with its
// indexes; docs/dev/formats has the bytes. Package partition decides when one is sealed or deleted.
//
//   - A [Segment] serves reads as [Slice] values, and is synced. It has an [Index] for offsets and
//     times, and a [TxnIndex] for aborted transactions.
//   - The [Writer] of a log appends to its active segment, and seals that at a roll. It can put small
//     appends into a [Tail] in memory.
//   - The [Cache] of a store opens, maps and closes the files of all its segments.
//   - [Deletions] keeps the files of deleted segments for a time, and the [Reclaimer] removes them.
//
// # Locks
//
// The append lock in the comments is that of the partition.Log to which a segment belongs.
// Segment.mu is held while files are opened, mapped and read, and a read takes it only for what is
// not open or mapped yet. Preallocation.mu is held while the file system allocates, and no append
// or read takes it. docs/dev/architecture.md has the lock order.
package segment
