// Package tier keeps what a log knows of its segments in a bucket: which are only there, which local
// ones may be evicted, and for how long one has been due. It writes no file and takes no lock.
//
// A tiered log is its remote segments, followed by its local ones. The two lists are published apart and
// read without a lock. An eviction publishes the longer remote list first, so a reader that loads the
// local list first misses no segment, and ignores the remote ones that it has locally. Retention moves
// the log start before it shortens either list.
package tier
