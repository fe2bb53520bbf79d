// Package journal reads and writes the commit journal of a log directory. Its two files, the halves,
// hold blocks of what many partitions have appended. One write of a block makes all of that durable
// before the partitions' own files are synced. docs/dev/formats/journal.md has the format.
//
// Package commit decides what goes into a [Journal], and when a half is reused. After a crash, [Load]
// returns the [Contents] to replay. [ReadSealed] does the same for the directory of another broker.
// An [UnwrittenError] describes the batches for which a replay has found no space.
//
// The package has no goroutine and no lock. A Journal belongs to one caller at a time.
package journal
