// Package client connects to a Kubernetes API server, from a kubeconfig file or from inside a
// pod. All components of a process share one Client, so that they share its connections and its
// count of requests. The package also has a small client for Leases, and the leader election that
// is built on it.
package client
