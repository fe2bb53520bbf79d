// Package backup copies the log directories of a running broker or cluster, and restores such a
// copy as plain log directories. It only reads the brokers' files.
//
// docs/dev/formats/backup.md has the format and explains why a backup is consistent.
//
// # Goroutines and locks
//
// Partitions are read and written by a bounded number of goroutines, each partition by one at a
// time. The locks of store, meter and cut are leaves.
package backup
