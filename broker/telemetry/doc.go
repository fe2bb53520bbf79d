// Package telemetry asks clients for their metrics and shows the values on /metrics (KIP-714).
//
// Each broker keeps the client instances that talk to it, in memory only. A subscription id follows
// from the subscriptions and the instance id, so a client may go on with another broker, or with one
// that has restarted, without asking again.
//
// Requests run on a pool of their own. They share their connections with produce and fetch, whose
// responses wait behind them, so they must not queue behind admin requests. Service.mu is a leaf. It
// is never taken on an event loop, nor held during matching or decoding.
package telemetry
