package limits

import "time"

// Bounds of the controller and of the brokers' Leases in cluster mode.
const (
	// BrokerMinSession is the least broker.session.timeout.ms that takes effect. Leases count in whole seconds.
	BrokerMinSession = time.Second
	// BrokerMinHeartbeat is the least broker.heartbeat.interval.ms that takes effect.
	BrokerMinHeartbeat = 50 * time.Millisecond
	// BrokerFenceAge is how long a broker renews its Leases after its last good read of the fence.
	//
	// A broker that is cut from the volume then loses its partitions like one that has crashed.
	BrokerFenceAge = 3 * time.Second
	// BrokerLeaseReleaseTimeout is how long a stopping broker waits for the API server to release a Lease.
	BrokerLeaseReleaseTimeout = time.Second
	// BrokerLeaseListTimeout is how long a starting broker waits for the API server to list the brokers' Leases.
	BrokerLeaseListTimeout = 2 * time.Second

	// ActivityInterval is the shortest time between two Events of one broker about failovers, takeovers or moves.
	//
	// What happens in between is added up.
	ActivityInterval = 5 * time.Second
	// ActivitiesPerKind is how many failovers, takeovers or moves a broker's Lease keeps for an operator that is away.
	ActivitiesPerKind = 3
	// ActivityKept is how long the Lease keeps them.
	ActivityKept = 5 * time.Minute

	// ControllerGrace is how long the controller waits for a broker that it has never seen renew its Lease, or
	// that it found stopped.
	//
	// The brokers of a restarted cluster do not come back at the same moment.
	ControllerGrace = 10 * time.Second
	// ControllerForgetStopped is how long a stopped broker without partitions keeps its directory.
	ControllerForgetStopped = 10 * time.Minute
	// ControllerRetry is the controller's wait after a failed append.
	ControllerRetry = 250 * time.Millisecond
	// ControllerCleanUpInterval is the pause between two clean-ups of dead brokers' directories.
	ControllerCleanUpInterval = 5 * time.Second
	// ControllerSizesInterval is how often the controller reads the brokers' reports of partition sizes.
	ControllerSizesInterval = 30 * time.Second

	// BalanceInterval is the shortest time between two rounds of balancing.
	BalanceInterval = time.Second
	// BalanceMovesPerBroker is how many partitions may be moving to or from one broker before balancing adds no more.
	BalanceMovesPerBroker = 32
	// BalanceBytesPercent is how far a broker's bytes must exceed the mean before partitions are exchanged.
	BalanceBytesPercent = 25
	// BalanceMinBytes is the least difference between two brokers for which partitions are exchanged.
	BalanceMinBytes = 1 << 30

	// PlacementInterval is the shortest time between two reports of the controller to the operator.
	PlacementInterval = time.Second
	// PlacementRefresh is how often an unchanged report is written again, in case it was deleted.
	PlacementRefresh = time.Minute
	// PlacementTopicBytes bounds the part of that report that lists topics by volume. Further topics are left out.
	//
	// The annotations of an object may have 256 KiB.
	PlacementTopicBytes = 200 << 10

	// TopicVolumes is the maximum number of names in a topic's spec.storage.volumes.
	TopicVolumes = 64
	// VolumeNameBytes is the longest name in a topic's spec.storage.volumes.
	VolumeNameBytes = 255
)
