package limits

import "time"

const (
	// AdminStoreWait is how long an admin request without a timeout of its own waits for the API
	// server before it gets REQUEST_TIMED_OUT. Kafka's clients give up after 30 s.
	AdminStoreWait = 25 * time.Second
	// AdminRemoteConflictRetries is how often a write to the API server is retried after a conflict.
	AdminRemoteConflictRetries = 100
)
