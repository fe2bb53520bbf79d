package limits

import "time"

// Reads of remote segments. docs/dev/tiering.md explains how they work together.
const (
	// CacheBlocks is the most blocks in the cache. Each holds a descriptor, a map and an index of
	// about 8 KiB. The cache also takes at most one in CacheOpenFilesShare of the open file limit.
	CacheBlocks         = 8_192
	CacheOpenFilesShare = 8
	// CacheIndexBytes is the distance between a block's index entries. A read passes at most a few
	// hundred batch headers behind one, which takes about a microsecond.
	CacheIndexBytes = 16 << 10
	// CacheTableRows bounds the block tables in memory, at 40 bytes a row. A table counts as
	// CacheTableOverheadRows more. It is enough for 2,000 readers of 1 GiB segments.
	CacheTableRows         = 300_000
	CacheTableOverheadRows = 16
	// CacheWaiting bounds the downloads that are queued, and the failed ones that are remembered.
	CacheWaiting = 20_000
	// CacheKeepFreeBytes stay free for producers when the cache is in a log directory.
	CacheKeepFreeBytes = 1 << 30

	// CacheDownloads is the number of requests at once. Prefetching uses at most CachePrefetches of
	// them, so a reader that waits always finds one.
	CacheDownloads  = 24
	CachePrefetches = 16
	// CacheFirstDepth is how many blocks are prefetched for a sequential reader. Each time that it has
	// to wait all the same, the depth grows by the factor CacheDepthGrowth, up to CachePrefetches.
	CacheFirstDepth  = 2
	CacheDepthGrowth = 4
	// CacheSequentialShare: a reader that has read one in this many bytes of its first block is
	// sequential. A look at a few records prefetches nothing.
	CacheSequentialShare = 8
	// CacheCPUShare: one in this many CPUs writes and indexes blocks. More downloads would only
	// lengthen the run queues in which event loops wait.
	CacheCPUShare = 4
	// CacheReloads is how many blocks are read back into the page cache at once.
	CacheReloads = 2
	// CacheResident is how long a block that was just written or read back counts as being in the page
	// cache. Without it, a reader could make no progress under memory pressure.
	CacheResident = time.Second

	// CacheFinished is how long a block stays reserved after a read to its end. A fetch may drop what
	// it has read and repeat the read at once.
	CacheFinished = 200 * time.Millisecond
	// CacheIdle is how long a block stays reserved without a read while others wait for room. It is
	// several times a consumer's default fetch.max.wait.ms.
	CacheIdle = 2 * time.Second
	// CacheTurn is how long a slow reader may keep a block while others wait for room.
	CacheTurn = 15 * time.Second
	// CacheAbandoned is how long a block stays reserved without a read while nobody waits.
	CacheAbandoned = 30 * time.Second
	// CacheUnused is when an unused block, table or failure is dropped, to give disk and memory back.
	CacheUnused = 10 * time.Minute
	// CacheSweep is how often the readers of queued downloads are woken to ask again. A download that
	// nobody has asked for during CacheUnwanted leaves the queue.
	CacheSweep    = time.Second
	CacheUnwanted = 5 * time.Second
	// CacheTick is how often reservations are looked at while the cache is in use.
	CacheTick = 50 * time.Millisecond

	// CacheRetryFirst is the pause after a failed download. It doubles up to CacheRetryMax.
	CacheRetryFirst = 100 * time.Millisecond
	CacheRetryMax   = 10 * time.Second
	// CacheLogInterval spaces the lines about a failure that all downloads share.
	CacheLogInterval = time.Minute

	// TierPollIntervals: a broker without the archiver asks the bucket for the newest cut once in this
	// many object.storage.interval.ms. TierOfferInterval is how often, at most, it hands that cut to its
	// partitions, which costs no request.
	TierPollIntervals = 3
	TierOfferInterval = time.Second
	// TierConfirmPartitions look for the objects of their due segments at once, each with up to
	// TierConfirmRequests. After TierConfirmTime a partition evicts what it has seen, while that is
	// fresh, and lets the others have a turn.
	TierConfirmPartitions = 4
	TierConfirmRequests   = 16
	TierConfirmTime       = 30 * time.Second

	// RemoteLookups bounds the partitions of ListOffsets requests that may wait for a download, with
	// a goroutine each. RemoteLookupWorkers of them read and decode at once.
	RemoteLookups       = 10_000
	RemoteLookupWorkers = 8
	// LagRemoteWait is how long the search for a group's oldest unread record waits for the bucket.
	LagRemoteWait = 30 * time.Second
)
