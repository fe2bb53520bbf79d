package limits

import "time"

// Requests between brokers.
const (
	// PeerMessageBytes is the largest request or response. The largest ones name the partitions of one
	// transaction, whose record has at most TxnRecordBytes.
	PeerMessageBytes = 16 << 20
	// PeerTimeout bounds a handshake, a write and a request. A broker that has died is noticed earlier,
	// from the assignment.
	PeerTimeout = 5 * time.Second
)
