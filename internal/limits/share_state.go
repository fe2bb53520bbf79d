package limits

import "time"

// The share coordinator.
const (
	// ShareStateRetryMax is the longest wait for a retry, which a failover adds to an acknowledgement.
	ShareStateRetryMax = 200 * time.Millisecond
)
