// Package operator is the process that writes the status of kaas' resources in Kubernetes. It runs
// the reconcilers of a standalone broker against the API server, records Events, and keeps the
// KafkaCluster up to date. It touches no file and uses no finalizer.
//
// # Terms
//
// Operators elect a leader through a Lease. Each term of leadership starts with new caches and new
// reconcilers, and all state is in the API server, so a process may be killed at any point.
//
// Two things keep operators from undoing each other's work. A term's client refuses to write once
// the last renewal is too old, which is before a standby may take over. And each status write names
// the resource version that it is based on, so a write that was delayed on its way cannot replace
// a topic id that a successor has assigned.
//
// # Goroutines and locks
//
// Run's goroutine starts and stops the terms. The prerequisite check, the elector, each reconciler,
// each Event writer and the KafkaCluster controller have their own. All mutexes are leaves.
package operator
