// Package driver sends prepared requests to a broker and checks the responses. Sending a request
// costs a write and nothing else, so the client is not the bottleneck of a measurement.
//
// Driver produces and consumes as fast as it can, Paced sends at intended times, and Storm keeps
// small requests in flight on many connections. Caller sends any other request. The scenarios use
// them, and so does `kaas bench frames`.
//
// RunRaw is the raw loop: the least that a server must do to answer these requests. It reads the
// socket, computes the CRC32C, appends to a file, and sends by sendfile or from a memory map. It
// relies on the fixed layout of the prepared requests, and serves no other client.
//
// A load owns one or two goroutines for each connection, and waits for them before it returns.
// Those of Polls and Deaf run until Close.
package driver
