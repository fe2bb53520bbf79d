package limits

import "time"

const (
	// VolumeCheckTimeout is how long kaas doctor volume waits for one check. A volume that is slower cannot serve a broker.
	VolumeCheckTimeout = 30 * time.Second

	// VolumeCheckFreeBytes must be free for kaas doctor volume to pass. A broker needs room for its commit journal and its
	// checkpoints before it stores a record.
	VolumeCheckFreeBytes = 64 << 20

	// VolumeCheckSlowSync is the time of a small durable write above which kaas doctor volume warns. Every produce with acks=all
	// waits for one.
	VolumeCheckSlowSync = 50 * time.Millisecond
)
