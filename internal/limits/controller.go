package limits

import "time"

// Bounds of the controller and of the brokers' Leases in cluster mode.
const (
	// BrokerMinSession is the least broker.session.timeout.ms that takes effect. Leases count in whole seconds.
	BrokerMinSession = time.Second
	// BrokerMinHeartbeat is the least broker.heartbeat.interval.ms that takes effect.
	BrokerMinHeartbeat = 50 * time.Millisecond

	// ActivityKept is how long a broker's Lease keeps its failovers, takeovers and moves.
	ActivityKept = 5 * time.Minute

	// ControllerGrace is how long the controller waits for a broker that it has never seen renew its Lease, or
	// that it found stopped.
	//
	// The brokers of a restarted cluster do not come back at the same moment.
	ControllerGrace = 10 * time.Second
	// ControllerForgetStopped is how long a stopped broker without partitions keeps its directory.
	ControllerForgetStopped = 10 * time.Minute

	// PlacementRefresh is how often an unchanged report is written again, in case it was deleted.
	PlacementRefresh = time.Minute

	// TopicVolumes is the maximum number of names in a topic's spec.storage.volumes.
	TopicVolumes = 64
	// VolumeNameBytes is the longest name in a topic's spec.storage.volumes.
	VolumeNameBytes = 255
)
