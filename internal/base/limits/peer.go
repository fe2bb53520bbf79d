package limits

import "time"

// Requests between brokers.
const (
	// PeerMessageBytes is the largest request or response. The largest ones name the partitions of one
	// transaction, whose record has at most TxnRecordBytes.
	PeerMessageBytes = 16 << 20
	// PeerCalls is the number of unanswered requests on one connection. The sender refuses more.
	PeerCalls = 16_384
	// PeerQueuedBytes bounds what waits to be written to one connection.
	PeerQueuedBytes = 2 * PeerMessageBytes
	// PeerTimeout bounds a handshake, a write and a request. A broker that has died is noticed earlier,
	// from the assignment.
	PeerTimeout = 5 * time.Second
	// PeerHandshakes is the number of connections that may be unauthenticated at once.
	PeerHandshakes = 256
	// PeerAcceptPause is the wait after a failed accept, such as at the limit of open files.
	PeerAcceptPause = 100 * time.Millisecond
	// PeerMarkerRetryMaxMs is the longest wait before a transaction marker is sent again in a cluster.
	// read_committed consumers wait this much longer after a failover.
	PeerMarkerRetryMaxMs = 200
)
