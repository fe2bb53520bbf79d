// Package tiering connects a broker's partitions with the bucket. Cache serves the batches of remote
// segments from local files, and Poller tells partitions which of their segments a committed cut has.
// docs/dev/tiering.md describes both.
//
// A Cache owns one goroutine that schedules, and one for each running download. Its one lock is a
// leaf, is never held across a system call, and is not taken by reads of local segments.
package tiering
