// Package kubeenv runs a Kubernetes control plane on a loopback address for tests and benchmarks:
// etcd, kube-apiserver with RBAC and the CustomResourceDefinitions of this repository, and on
// request kube-controller-manager. There is no kubelet, so no pod runs.
//
// The programs come from the directory that e2e/kubernetes/build prints. The package imports
// neither client-go nor any other package of kaas.
//
// Goroutines and locks: each child process has one goroutine that waits for its end. The methods
// of Env may be called concurrently, except KillAPIServer, StartAPIServer, StartComponent and Stop.
// A Proxy runs an HTTP server, and its mutex guards the set of open connections.
package kubeenv
