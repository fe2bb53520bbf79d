package limits

// Share partitions.
const (
	// ShareLockOvershoot is how many offsets a share partition tracks beyond its limit on record locks.
	// Consumers acquire whole batches, and a compacted batch can span two billion offsets, each of which
	// a client may acknowledge differently. The rest of a longer batch is acquired by a later fetch.
	ShareLockOvershoot = 1 << 15
	// ShareIdleRanges is the capacity of the buffers that a share partition keeps while no record is in
	// flight. Larger ones are freed.
	ShareIdleRanges = 256
)
