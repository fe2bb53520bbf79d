package limits

import "time"

// Bounds of the operator.
const (
	// OperatorRequestTimeout is the time limit of a request for an Event, a KafkaCluster or an access review.
	OperatorRequestTimeout = 10 * time.Second
)
