package limits

import "time"

const (
	// FenceIdleInterval is how often a store without commits reads its fence. It bounds how long a deposed broker goes on
	// serving reads, and answering writes that wait for no commit.
	FenceIdleInterval = 250 * time.Millisecond

	// TakeoverTailBytes is how much a partition on a shared volume may grow before its producer state and indexes are written
	// again. A takeover reads and copies what follows them.
	TakeoverTailBytes = 16 << 20

	// TakeoverShortTailBytes replaces TakeoverTailBytes while the tails of a store add up to more than TakeoverTailsBytes. A
	// snapshot takes five syncs or more, so more frequent ones would undo what the commit journal saves.
	TakeoverShortTailBytes = 4 << 20
	TakeoverTailsBytes     = 128 << 20

	// TakeoverTailInterval is how often the partitions are compared with TakeoverTailBytes. It bounds the rate of snapshots of a
	// fast partition.
	TakeoverTailInterval = 500 * time.Millisecond

	// HeapIndexSweepBytes of index files may be read into the heap, as on a network volume, before the segments that nobody has
	// read since the last time are closed. Idle indexes therefore hold about twice as much.
	HeapIndexSweepBytes = 32 << 20

	// NetworkFetchBytes is the most record bytes in one Fetch response from a network volume, unless its first batch is larger.
	// These responses are copies in memory.
	NetworkFetchBytes = 8 << 20
)
