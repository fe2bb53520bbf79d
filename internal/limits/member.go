package limits

import "time"

// The start and the end of an incarnation.
const (
	// VolumeHangTimeout is how long a read of the fence may hang before a broker logs it, and looks
	// in the Leases whether it has been declared dead.
	VolumeHangTimeout = 8 * time.Second
	// HandOverTimeout is the part of StopTimeout in which a stopping broker moves its partitions away.
	HandOverTimeout = 12 * time.Second
)
