// Package backup copies the log directories of a running broker or cluster into a directory or a bucket,
// once or continuously, and restores such a copy as plain log directories. It only reads the brokers'
// files, and writes only layout.BucketName.
//
// docs/dev/formats/backup.md has the format and explains why a backup is consistent.
// docs/dev/object-storage.md explains the archiver.
//
// # Goroutines and locks
//
// Partitions are read and written by a bounded number of goroutines, each partition by one at a
// time. An archiver's rounds run on one goroutine. Its jobs run beside them, share only immutable values,
// and hand their results to a round. All locks are leaves, except that
// localJournal.mu is held while its journal.Follower polls.
package backup
