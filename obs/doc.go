// Package obs is what an operator sees of a running kaas: the logger, the metrics registry, the
// labels of CPU samples, and the state behind /healthz and /readyz.
//
// Package server serves the HTTP handlers. There is no global state: each broker has its own
// logger, Registry and Health.
//
// Goroutines: none. Locks: Health.mu and Limited's atomics, each held for a
// few instructions; neither is held while calling out.
package obs
