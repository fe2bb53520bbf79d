// Package partition owns the log of one partition on a volume: its locks, its segments, its
// producers and leader epochs, and whether it is online. It appends, commits and reads. It also validates
// records before an append, and has the store's background work: the [Janitor] and the [Retrier].
//
// Retention, compaction, tiering, mirroring and recovery are packages of their own. They read a
// Log at any time, and take none of its locks themselves. To change its segments or its files, they
// need one of these handles:
//
//   - An [Edit] changes the segment list or the log start, and renames or replaces files.
//   - A [Checkpoint] writes the files that a recovery could derive from the segments: indexes,
//     producer snapshots and leader epochs.
//   - An [Exclusive] is both. It can replace the whole [State] of the log.
//
// There is one edit and one checkpoint at a time. Their methods take the append lock for as long as
// they need it, and keep the list, the sizes, the epochs and the memory counts in agreement. Reads
// go on meanwhile. So do appends, unless [Edit.LockAppends] holds them up or [Log.Pause] refuses them.
//
// # Invariants
//
//  1. An open log has at least one segment. The last one is active, and the others are sealed.
//     Only the log's segment.Writer appends to it, under the append lock.
//  2. A published segment list never changes. It holds one reference to each of its segments, and
//     a reader takes another one. If that fails, the reader loads the list again.
//  3. Outside an Edit the list only grows at its end, by a roll, or is emptied by Close.
//  4. After a failed sync the log is offline until a recovery has read its directory again.
//
// Package commit has the invariants of the watermarks, and docs/dev/architecture.md the lock order.
// checklocks verifies that annotated fields are used under their lock. It counts the fields of a
// struct by lines, so declare one field per line.
package partition
