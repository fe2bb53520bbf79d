// Package harness runs the built kaas binary for end-to-end tests.
//
// A [Broker] is one broker with its configuration, addresses and log directory. A test may stop it
// and start it again. A [Cluster] is an operator and brokers that share a volume and a namespace of
// a Kubernetes API server. When a test ends, its processes are killed. If it has failed, their logs
// are printed.
//
// The package shares no code with the broker, so a test cannot agree with a bug by sharing it.
//
// Each process has one goroutine that waits for its exit. There are no locks: a test must not start
// a broker while another goroutine stops it or reads its log.
package harness
