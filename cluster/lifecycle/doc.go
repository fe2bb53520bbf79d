// Package lifecycle deletes, trashes and restores topics in cluster mode. It makes every change of
// a topic's phase in the assignment log, and does this broker's share of what a phase asks for. Package
// trash has the rules of expiry and requests; store.go and client.go are a cluster's side of them.
//
// Every broker runs a Manager. A Manager compares the log with its resource cache, its log store
// and its group coordinators, and keeps nothing that a restart would need. So any step may be
// repeated, or finished by another broker.
//
// docs/dev/formats/trash.md lists the steps.
//
// # Goroutines and locks
//
// One goroutine changes phases and may wait for the API server. Another one handles partitions and
// committed offsets and may wait for a coordinator. A third does the controller's upkeep and may wait
// for a directory that a dead node has used. Manager.mu is a leaf.
package lifecycle
