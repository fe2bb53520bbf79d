// Package codec is the Kafka protocol between a frame and a handler: request and response headers,
// the registry of API keys, the pooled [Request] that carries one request through the broker, and
// the [OrderGate] that keeps a connection's requests in order. For Produce and Fetch it has views
// that read the body in place, without allocating.
//
// Package netio moves the frames, and codec/batch reads record batches.
//
// Message bodies are kmsg's. What codec adds is what a peer must not be able to
// do: a header that is cut off, an array longer than the frame that carries it, or
// a decoder panic is an error of that one connection.
//
// Only an OrderGate starts goroutines, for bounded waits. A [Request] has exactly one owner at a
// time: the event loop that parsed it, then its handler, until the handler
// calls one of Respond, Finish and Fail. A [Registry] is immutable once built
// and read without a lock.
//
// Locks: none.
package codec
