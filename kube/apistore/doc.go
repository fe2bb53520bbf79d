// Package apistore is the meta.ResourceStore of cluster mode: custom resources in a Kubernetes
// API server.
//
// Get and all writes go to the API server, so a read-modify-write never starts from a stale
// object. List and Watch are served from a cache that client-go's reflectors fill, one for each
// kind and namespace, started on first use. List waits until the cache has everything that this
// store has written or read, and fails with meta.ErrUnavailable while a reflector cannot list or
// watch. Open watches stay open during an outage and get the difference afterwards.
//
// A team cannot make List fail or fill the memory with refused resources. The cache leaves out a
// watched namespace that may not be read, and part of a large backlog; see [Store.ListSeen].
//
// An object belongs to the store if its label kaas.io/cluster fits and it has no
// deletionTimestamp, unless its namespace may not use its name (see refused.go). All others do not
// exist for the store and are never written.
//
// In the store, an object of the cluster's own namespace has its plain name, and any other is
// called namespace/name. Create may choose another name than the one it was given; see names.go.
//
// The locks of this package are leaves.
package apistore
