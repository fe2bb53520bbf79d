// Package kube has the reconcilers, which validate resources and make their status follow their
// spec. They use only a meta.ResourceStore, so standalone and cluster mode share them. Reconcilers
// starts them all.
//
// A reconciler decides a topic's id, partition count and effective configuration, and writes them
// to the status. The broker's observer then creates the partitions.
//
// The stores are filestore for files and apistore for an API server. This package has only that of
// dev mode, which refuses every write, and links no Kubernetes client.
//
// Each reconciler has one goroutine, which owns all of its state and ends with Close.
package kube
