// Package segment is one .log file of a partition with its indexes: when it is open and mapped and who closes it, lookups by
// offset and by time, reads that hand out its bytes, and what is written beside it. docs/dev/formats has the bytes.
//
// It is not a log: which segments there are, what may be seen of them and what is appended is the partition's (logstore), and it
// decides neither when a segment is sealed nor when it is deleted.
//
// Env.StartAhead starts its one goroutine, which allocates space behind segments that grow fast. A segment whose last reference went away waits in its Env until Bury, which blocks.
//
// # Locks
//
// Log.mu in the comments is the append lock of the partition.Log that the segment belongs to: whoever calls a method that
// names it holds it. Segment.mu is held while files are opened, mapped and read, and Read takes it only for what
// is not open or mapped yet. Segment.aheadMu is held while the file system allocates, and nobody who appends or
// reads takes it. docs/dev/architecture.md has the lock order.
package segment
