package limits

import "time"

// One connection, outbound.
const (
	// OutboundBytes is the size of unsent responses above which the broker stops reading from a
	// connection.
	OutboundBytes = 8 << 20
	// NetInFlightPerConnection is the default maximum of requests on one connection that were read and
	// not yet answered.
	NetInFlightPerConnection = 1_000
	// NetSendfileBytes: a file range of this size leaves by sendfile, without a copy; smaller ones are gathered from their
	// mappings into one call. So is all of a reply below NetSendfileReplyBytes, which would be up to five calls.
	NetSendfileBytes      = 48 << 10
	NetSendfileReplyBytes = 96 << 10
	// NetOutboundStallMs is how long a client may leave responses unread before its connection is
	// closed, if connections.max.idle.ms is disabled.
	//
	// A paused consumer legitimately leaves its responses unread for max.poll.interval.ms (5 minutes),
	// so this is longer.
	NetOutboundStallMs = 600_000
)

// NetHalfClosedMs is how long the broker keeps answering a client that has shut down its sending
// side. Requests with acks=0 that have arrived are appended even after that.
//
// Such a client looks the same as one that has closed, whose requests would otherwise wait for
// their full timeout. A consumer's fetch waits half a second, a commit some milliseconds.
const NetHalfClosedMs = 5_000

// TLS connections.
const (
	// NetHandshakes is the number of TLS handshakes that may be in progress. Each has a goroutine and
	// about 40 KiB of state.
	NetHandshakes = 2_048
	// NetHandshakeTimeout is how long one handshake may wait for its client in total.
	NetHandshakeTimeout = 10 * time.Second
)
