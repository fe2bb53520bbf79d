// Package storetest is the contract of meta.ResourceStore as a test suite. Every store that accepts
// writes runs it:
//
//	func TestStoreContract(t *testing.T) {
//		storetest.Run(t, func(t *testing.T) meta.ResourceStore { return newEmptyStore(t) })
//	}
//
// The suite allows what a store over a Kubernetes API server needs. Get, List and watches may lag
// behind a write. Revisions are opaque, and stale ones come from earlier writes. Create may drop a
// status, a Secret may move stringData to data, and timestamps may have whole seconds.
//
// Faults that only one store can inject, such as a slow watcher or an expired history, belong in
// that store's own tests.
package storetest
