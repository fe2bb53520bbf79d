// Package meta describes the cluster: the resources as users write them, the table of their kinds,
// the immutable Image that readers load atomically, and the interfaces through which resources are
// stored (ResourceStore) and topics are created on demand (TopicCreator).
//
// It does no I/O and starts no goroutine. The stores and the reconcilers are in kube.
//
// Ownership: an Image and everything reachable from it is immutable from the
// moment it is handed to Images.Store. Objects that a ResourceStore returns
// belong to the caller, who may change them; objects given to a store are
// copied by it.
//
// Lock order: Images.mu is a leaf.
package meta
