package segment

// MERGED tail keeps the newest bytes of a log in pooled memory.
//
// # The problem
//
// A small batch costs less to copy than to write. Written at once, it takes one system call on an
// event loop, a second to get into the journal's block, and on a network volume one more for each
// reader. The first of these also blocks for as long as the volume is frozen. But a producer with
// acks=all is promised nothing before the commit, and afterwards the journal has its bytes. So the
// log's file can get them later, many batches at a time, from a goroutine that may block.
//
// # Invariants
//
// A byte is buffered while it is in memory and not yet in the log's file.
//
//  1. The file is a prefix of the log. Bytes reach it in order and without holes, so a write that
//     bypasses the memory first writes what is buffered.
//  2. An append is buffered only if neither its producer nor a consumer hears of it before its
//     commit. So a killed process loses no byte that it would have kept without this package,
//     except those that nobody was told about.
//  3. Only the active segment has buffered bytes. A roll writes them first.
//  4. A sync counts only for the bytes that were in the file when it began. So the journal keeps
//     every committed byte that is buffered, and no recovery point passes one.
//  5. A buffered byte stays in memory and readable until it is in the file, also if the volume is
//     full. It is dropped only with its segment, when that is deleted or the log is closed or
//     recovered.
//  6. A byte is buffered for at most about MaxTailAge while the volume takes writes.
//  7. The bytes of a chunk never change while somebody can read them. Readers take no lock.
//  8. Every chunk is counted in the memory budget. An idle log has none.
//
// # Steps
//
//  1. An append copies its batches to the end of the log's one chunk, and queues the Buffer with
//     the Writer of its log directory.
//  2. If they do not fit, a new chunk takes over what is still needed: the bytes that are buffered,
//     not committed, or about to be read. The tail is thus contiguous, so one write or one slice
//     covers it. Readers keep the old chunk for as long as they copy from it.
//  3. The Writer writes a buffer when it has flushBytes, and in any case once in MaxTailAge. It takes
//     the chunk from a log that was idle for that long, and from any log while memory is short.
//     Several workers write different buffers at a time.
//  4. An append that gets no memory writes to the file, on a goroutine that may wait for it.
//
// # Locks
//
// docs/dev/architecture.md has the lock order.
//
// Only writeMu is held while the file is written. Append does not take it.
