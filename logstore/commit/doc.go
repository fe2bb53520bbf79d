// Package commit makes appends durable, and tells those who wait for that. It has three parts:
//
//   - Each log has an [End], with its watermarks, its waiters and the syncs of its files (end*.go).
//   - Each log directory has a [Pipeline], which commits its logs together. It owns the journal
//     (journal_*.go) and the write-back, and sees a log through the interface [Log].
//   - The store has one [Committer], whose queues and goroutines run the commits of all pipelines.
//
// A pipeline's decisions do no I/O and read no clock, so tests run them against a simulated volume:
// what the volume can do (model.go), whether a commit uses the journal (route.go), when a round starts
// (spacing_*.go), and the pace of the write-back and the size of the journal (writeback_pace.go).
//
// # The problem
//
// A rented volume charges for bytes, for operations and for each round trip, and serves all of them
// from one queue. A sync of a log's file costs all three: it writes the data, and then waits for a
// commit of the file system's own journal. On ext4 that commit also carries the inode of every file
// that was appended to since the last one, and appends wait while it is written. So with many logs
// there must be few of those commits. A journal of our own commits any number of logs with one
// write, but their bytes must later be written again, and a producer waits behind whatever such
// work is in the queue.
//
// # Invariants
//
//  1. A log's records are acknowledged only after they are durable, in a block of the journal or in
//     its own files, and after the fence has been confirmed.
//  2. A log has one commit in progress, and that begins where the previous one ended.
//  3. An entry holds exactly the bytes at its position in a file whose name is durable, so a start
//     may replay it at any time. Before those bytes change, Forget cancels it. A block that was
//     prepared before a Forget or a recovery is never written (takeTurn).
//  4. A half of the journal is reused only when no log Needs it.
//  5. After a failed write or sync, no later sync of that file counts. The log goes offline, and is
//     restored from the journal. A journal whose write failed is removed before its logs serve again.
//  6. The model affects only speed. Any estimate and any order of background work keep 1 to 5.
//  7. One block is written at a time, and only when it is completely filled. So a start never
//     finds a valid block after a missing one.
//
// # Steps
//
//  1. An append goes to the log's tail in memory (segment.Tail, free_space.go) or to the page cache, and
//     queues its log (Member.Appended).
//  2. A round takes all queued logs. It first waits for the producers that were just answered, if
//     they come back faster than a write takes. While all producers send on without waiting for
//     answers, rounds are spaced (spacing.go).
//  3. The round copies small commits into a block, writes that durably, publishes the watermarks and
//     tells the waiters, whose event loops respond (round.go). Workers fill a large block, and the
//     round's next one while it is written. They also publish and tell for a block of many logs (block.go).
//  4. Commits that would cost more to write twice than to sync go to the logs' own files (waves.go).
//     On a fast volume each is synced by a worker. On a slow one they form a wave, which writes all
//     files out and then syncs them with one commit of the file system, which also covers the names
//     of new files. Journaled logs that have a new file form waves of their own, if there are many
//     logs.
//  5. A journaled log that has a slice of unwritten bytes is written out, without a sync. A slice is
//     what the volume takes in a few times its latency, and one is in the queue at a time.
//  6. When a half is full, the rounds go on with the other. The rest of the full half's bytes are
//     written out slice by slice, and only then are its logs synced (writeback.go). If that falls
//     behind, it takes more of the volume, and the active half is extended (journal_halves.go).
//     If no space is left even so, commits take step 4.
//  7. The free half grows until a turn is rare for the number of logs.
//
// Reads of a backlog are cut into slices too, and take turns with the write-back (read_queue.go).
// Indexes and other small files are written in batches (chores.go). The model times all of this.
//
// # Goroutines and locks
//
// Rounds, waves and rolls each have a goroutine of the Committer. The worker (steps 6
// and 7, and the journal's creation and removal) and step 5 have one each while they have work.
// The round waits for the workers of a block, so its turn covers those that fill and publish.
//
// No lock is taken under Pipeline.mu, meter.mu or Committer.mu.
// docs/dev/architecture.md has the lock order.
package commit
