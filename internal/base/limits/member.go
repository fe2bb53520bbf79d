package limits

import "time"

// The start and the end of an incarnation.
const (
	// VolumeHangTimeout is how long a read of the fence may hang, while other brokers can use the volume, before a
	// broker ends its incarnation. They have taken over its partitions by then, and it cannot read that.
	VolumeHangTimeout = 8 * time.Second
	// HandOverTimeout is the part of StopTimeout in which a stopping broker moves its partitions away.
	HandOverTimeout = 12 * time.Second
)
