// Package client connects to a Kubernetes API server, from a kubeconfig file or from inside a
// pod. All components of a process share one Client, so that they share its connections and its
// count of requests.
package client
