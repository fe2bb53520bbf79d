package limits

// Bounds of logstore.
const (
	// CommitStalledMs is how long a commit may take before appends to its partition fail at once with
	// a retriable error.
	CommitStalledMs = 30_000
	// ProbeIntervalMs is how often a log directory is asked whether it takes writes.
	ProbeIntervalMs = 10_000
	// ColdReaderMs is how long reads of a segment leave the event loops after one that met bytes that were not in memory.
	ColdReaderMs = 10_000
	// FileMaps is the maximum number of memory mappings of log files. Above it, segments are read with
	// system calls and indexes are loaded into memory.
	//
	// vm.max_map_count is 65,530 for the whole process, and the Go heap, thread stacks and libraries
	// need a few thousand.
	FileMaps = 48_000
	// DecompressedBatchBytes is the largest size of one batch after decompression.
	DecompressedBatchBytes = 256 << 20
	// AllocateBytes is how much space a segment that grows fast gets behind its end at most, and AllocateLeastBytes at least;
	// fast is AllocateBytesPerSecond. AllocatedBytes of such space are held by all segments of a store together, and none is
	// taken when less than one part in AllocateFreeShare of the volume, and less than AllocateFreeBytes, is free.
	// AllocateQueue segments wait for theirs.
	AllocateBytes          = 16 << 20
	AllocateLeastBytes     = 1 << 20
	AllocateBytesPerSecond = 4 << 20
	AllocatedBytes         = 1 << 30
	AllocateFreeShare      = 20
	AllocateFreeBytes      = 4 << 30
	AllocateQueue          = 64
	// StoreFileBytes bounds the small files that are read whole: checkpoints, meta.properties, snapshots.
	StoreFileBytes = 64 << 20
	// OpenFilesShare is the fraction of the open file limit (ulimit -n) that replaces OpenFiles if it
	// is lower.
	OpenFilesShare = 4
	// OpenFiles is the maximum number of open log files. Above it, unused files of sealed segments are
	// closed. Each partition that was written keeps its active segment open.
	OpenFiles = 65_536

	// RecoveryChunkBytes is the read size of a recovery worker; a batch that is larger takes its own size, at most
	// RecoveryBatchBytes: a length beyond it is corruption.
	RecoveryChunkBytes = 1 << 20
	RecoveryBatchBytes = 1 << 30
	// ProducerIDBlock is how many producer ids are reserved durably at a time (Kafka's ProducerIdsBlock).
	ProducerIDBlock = 1000
)
