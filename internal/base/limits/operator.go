package limits

import "time"

// Bounds of the operator.
const (
	// OperatorLeaseDuration is how long a standby operator waits for a leader that has stopped renewing.
	//
	// It is short because admin requests wait for the operator.
	OperatorLeaseDuration = 5 * time.Second
	// OperatorWriteWindow is how long the leader may write after it has sent a successful renewal.
	//
	// Standbys of earlier releases compare renewal times in whole seconds, so their wait can begin one second early.
	// The remaining half second is for writes that are on their way.
	OperatorWriteWindow = OperatorLeaseDuration - 1500*time.Millisecond
	// OperatorRetry is the interval of the leader's renewals, and the operator's shortest wait after a failure.
	OperatorRetry = time.Second
	// OperatorMaxRetry is the operator's longest wait after repeated failures.
	OperatorMaxRetry = 4 * time.Second
	// OperatorRequestTimeout is the time limit of a request for an Event, a KafkaCluster or an access review.
	OperatorRequestTimeout = 10 * time.Second
	// OperatorAccessReviews is how many access reviews run at once when the operator checks its RBAC rights.
	OperatorAccessReviews = 4
	// ClusterStatusDelay is how long the operator collects changes of Leases before it updates the KafkaCluster.
	ClusterStatusDelay = 100 * time.Millisecond
	// ClusterConfirmInterval is how often the operator writes a KafkaCluster's status that has not changed.
	ClusterConfirmInterval = 30 * time.Second
	// ClusterDropStopped is how long the KafkaCluster lists a broker that has stopped cleanly while others run.
	ClusterDropStopped = 15 * time.Second
	// ClusterDropSilent is how long the KafkaCluster lists a broker whose Lease has expired while others run.
	ClusterDropSilent = 5 * time.Minute

	// EventsPerSecond is the rate at which the operator writes Events of one type, Normal or Warning.
	//
	// It leaves the API server to the status writes when many resources arrive at once.
	EventsPerSecond = 10
	// EventQuietTime is how long no Ready condition must have changed before the operator writes a Normal Event.
	EventQuietTime = 500 * time.Millisecond
	// EventMaxDelay is the longest wait for such a pause before each Normal Event.
	EventMaxDelay = 5 * time.Second
	// PendingEvents is the maximum number of Events of one type that wait to be written. More are dropped.
	PendingEvents = 1000
	// RecentEvents is how many written Events the operator remembers, to count repetitions instead of adding Events.
	RecentEvents = 1000
	// EventMessageBytes is the longest message of an Event.
	EventMessageBytes = 1024
)
