// Package broker is the data plane. It dispatches the requests of all connections to their handlers, and
// serves Produce, Fetch and the offset lookups from the partitions of the log store. Each API key has a
// file, NN_name.go. docs/compatibility.md lists what is left out on purpose.
//
// The packages below it do the rest:
//
//   - coordinators serves groups and transactions, and describe the cluster's metadata.
//   - sharefetch serves the consumers of share groups.
//   - observer decides which topics this broker serves, and publishes them in the catalog of
//     served. Requests read the catalog without a lock.
//   - purgatory keeps the fetches that wait, and fetchreply writes their responses.
//
// Topics, users and settings change through resources, which package admin writes and the reconcilers
// act on. Produce and Fetch never wait for the resource store.
//
// # Goroutines
//
// The event loops of netio call OnOpen, OnFrame, OnFramesEnd and OnClose. A handler of the class Inline
// or TwoPhase starts there and must not block. One of the class Pool runs on Options.Pool or
// Options.DataPool.
//
// A connection's requests take effect in the order of their arrival (request_order.go). A Produce that
// has to wait continues on the goroutine of its connection's queue, which lives while the queue has
// entries (produce_queue.go). A Fetch that has to wait for records is parked without a goroutine, and one
// that has to wait for the disk continues on a cold worker (data.go).
//
// The broker also runs the observer, the coordinators' shards, and the timers and workers of dataPart.
// They end with Close.
//
// # Locks
//
// The order of all locks is in docs/dev/architecture.md, under "Lock order".
package broker
