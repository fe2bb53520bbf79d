// Package kaastest runs a kaas broker inside a Go test.
//
//	func TestOrders(t *testing.T) {
//		broker := kaastest.Start(t, kaastest.WithTopic("orders", 3))
//		client, err := kgo.NewClient(kgo.SeedBrokers(broker.Address()))
//		...
//	}
//
// It is the real broker, as kaas broker --ephemeral runs it: it serves every request, does not sync,
// and has no initial rebalance delay. It listens on a free loopback port and keeps its data in a
// temporary directory. Brokers can run in parallel, so each has at most three event loops by default.
//
// A broker leaves no goroutine, descriptor or file behind. It changes nothing in the process, such
// as GOMAXPROCS, signal handlers or the default logger, and it reads no KAFKA_ variable.
//
// The broker needs Linux. On other systems the package compiles, and Start fails.
// docs/in-tests.md says how to add this module to yours.
package kaastest
