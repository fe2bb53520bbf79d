package limits

import "time"

// Bounds on what a blocked volume or a long log may take from the rest of the broker (docs/dev/storage.md).
const (
	// VolumeAppends is how many appends may be in progress in one log directory when log.dirs spans several file systems. Each
	// may hold a thread. Others wait, and are refused once none has returned for VolumeStalled.
	VolumeAppends = 32
	VolumeStalled = time.Second
	// Background work that all volumes share tries a partition's lock PartitionLockTries times, PartitionLockPause apart, and then
	// skips the partition.
	PartitionLockTries = 4
	PartitionLockPause = 100 * time.Microsecond
	// NetBacklogBytes is how many bytes of a connection's requests may wait for their append before it is not read any more.
	NetBacklogBytes = 2 << 20
	// LogWriteWait is how long a goroutine waits for its log line to be written. After that, lines are buffered up to
	// LogBufferBytes until the output takes them again, and further ones are dropped and counted.
	LogWriteWait   = 250 * time.Millisecond
	LogBufferBytes = 1 << 20
	// IdleSegmentOpens is how many segment files may be opened, plus one for each partition, before the sealed segments that
	// were not read in the meantime are closed.
	IdleSegmentOpens = 32
	// IdleSegmentPause is the time until that is done again if no more files are opened.
	IdleSegmentPause = time.Second
)
