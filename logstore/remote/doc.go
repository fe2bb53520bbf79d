// Package remote is the list of a log's segments that are only in the bucket, and reads them. It
// writes no file and takes no lock. Package tier moves segments there.
//
// A tiered log is its remote segments, followed by its local ones. The two lists are published
// apart and read without a lock. An eviction publishes the longer remote list first. So a reader
// that loads the local list first misses no segment, and ignores the remote ones that it has
// locally. Retention moves the log start before it shortens either list.
package remote
