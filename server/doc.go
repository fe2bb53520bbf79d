// Package server assembles a broker from its components, starts them and stops them in reverse
// order. It decides nothing about the Kafka protocol.
//
// Server.Start lists the steps of a start. What differs between dev and standalone mode is behind
// the mode interface. Reconcilers run inside a standalone broker, and can also run without one.
//
// A process can run several Servers. They share what is in process.go, the buffer pools, and the Go
// and process metrics. A Server tunes its process, unless it is Embedded.
package server
