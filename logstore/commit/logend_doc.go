package commit

// MERGED logend keeps the end of a log: how far it is appended, visible and durable, who waits for
// that, and which of its files need a sync.
//
// # Invariants
//
//  1. stable <= high <= end, and synced <= durable <= end. Records between synced and durable are
//     on stable storage only in the journal. No offset goes back within a generation.
//  2. A recovery or a move begins a new generation of the files. A commit that began in an earlier
//     one changes nothing, whether it succeeds or fails.
//  3. After a failed sync, every sync of that generation fails. The kernel may have dropped the
//     dirty pages and reports that once, so the next fdatasync would succeed without writing them.
//  4. The journal commits nothing while a file of the log has no durable name.
//
// # Locks
//
// An End uses the append lock of its log, so that an append takes only one. The caller holds it
// for the methods annotated with it. The offsets are read without a lock. All other methods take
// the lock themselves, and none holds it across I/O.
// docs/dev/architecture.md has the lock order.
