package limits

import "time"

// The share coordinator.
const (
	// ShareStateCalls bounds the calls that wait for share coordinators, at about 300 bytes each. Further
	// ones fail at once.
	ShareStateCalls = 1 << 17
	// ShareStateSummaryCalls leaves the rest to acknowledgements, however many offsets are being described.
	ShareStateSummaryCalls = ShareStateCalls / 2
	// ShareStateRetryFirst doubles up to ShareStateRetryMax, which a failover adds to an acknowledgement.
	ShareStateRetryFirst = 5 * time.Millisecond
	ShareStateRetryMax   = 200 * time.Millisecond
	// ShareStateLogBytes is how much a shard writes before it prunes its log ahead of time. It keeps a load
	// near 100 ms.
	ShareStateLogBytes = 16 << 20
	// ShareStateLogBytesPerKey raises that for a shard with many share partitions, so that the snapshots of
	// a pruning stay a small part of its writes.
	ShareStateLogBytesPerKey = 1 << 10
	// ShareStateSnapshotsPerTurn keeps a turn of a pruning near a millisecond.
	ShareStateSnapshotsPerTurn = 1024
	// ShareStatePruneRetryMs is the pause before each attempt to delete the old records.
	ShareStatePruneRetryMs = 250
)
