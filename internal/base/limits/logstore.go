package limits

import "time"

// Bounds of logstore.
const (
	// FlushWorkers is how many fdatasync calls of a group commit run at once. Each holds one OS thread while it waits
	// for the disk; a journalling file system folds parallel calls into one journal commit, so more is better up to
	// the number of partitions that are written at the same time.
	FlushWorkers = 64
	// A half of the commit journal of a log directory is CommitJournalMinBytes long at first and grows up to
	// CommitJournalMaxBytes while it is filled within CommitJournalGrowMs: the partitions' files are synced each time, by up to
	// CommitJournalWriters at once.
	CommitJournalWriters  = 8
	CommitJournalMinBytes = 1 << 20
	CommitJournalMaxBytes = 64 << 20
	CommitJournalGrowMs   = 10_000
	// CommitJournalMaxRest bounds how long the worker rests after the sync of a file.
	CommitJournalMaxRest = 10 * time.Millisecond
	// CommitBehindBytes: a log with so much that is durable in the journal only is synced in the background, since commits wait
	// behind a sync for as long as it is large. A rest of CommitBehindRestFactor times its length follows, CommitBehindMaxRest at most.
	CommitBehindBytes      = 4 << 20
	CommitBehindRestFactor = 3
	CommitBehindMaxRest    = 50 * time.Millisecond
	// CommitJournalBlockBytes bounds what one sync of the journal makes durable. What a partition appended since its last commit
	// goes there up to CommitJournalEntryBytes; beyond it a sync of its own file costs less than a second writing of its bytes
	// (docs/dev/storage.md).
	CommitJournalBlockBytes = 2 << 20
	CommitJournalEntryBytes = 256 << 10
	// CommitDirectBatchBytes: a log whose batches are larger on average syncs its own files on any volume.
	CommitDirectBatchBytes = 48 << 10
	// CommitSyncCost is what one more sync of a file is taken to cost. A log also syncs its own files if its mean
	// commit takes longer than that to write, and is larger than CommitDirectMinBytes.
	CommitSyncCost       = 400 * time.Microsecond
	CommitDirectMinBytes = 24 << 10
	// A volume's write rate is measured over CommitRateSampleBytes of journal blocks that have at least
	// CommitRateBlockBytes, and is valid for CommitRateMs.
	CommitRateBlockBytes  = 512 << 10
	CommitRateSampleBytes = 8 << 20
	CommitRateMs          = 10_000
	// CommitZerosBytes: a log that syncs its own files gets zeros behind its end only if its mean commit is this large.
	CommitZerosBytes = 512 << 10
	// CommitJournalMarkBytes is the end of a half that only marks may use: a compaction must not wait for its write-back.
	CommitJournalMarkBytes = 8 << 10
	// CommitJournalDiskShare: a half grows by no more than this part of what is free on the volume.
	CommitJournalDiskShare = 16
	// CommitStalledMs is how long a commit may take before appends to its partition fail at once with
	// a retriable error.
	CommitStalledMs = 30_000
	// ProbeIntervalMs is how often a log directory is asked whether it takes writes, ProbeAgainMs how often while its answers are
	// errors, of which ProbeFailures in a row count.
	ProbeIntervalMs = 10_000
	ProbeAgainMs    = 1_000
	ProbeFailures   = 3
	// ReopenIntervalMs is how often a partition that a failing disk took down is tried again, at first; the pause doubles
	// up to ReopenMaxMs.
	ReopenIntervalMs = 1_000
	ReopenMaxMs      = 30_000
	// MoveFinalBytes is how much of a log may be left to copy when a move to another directory stops appends for its last
	// step: what a slow disk writes in a few tens of milliseconds.
	MoveFinalBytes = 1 << 20
	// MoveJournalWait is the pause before such a step is tried again, when the commit journal had no room for what it notes.
	MoveJournalWait = 20 * time.Millisecond
	// ColdReaderMs is how long reads of a segment leave the event loops after one that met bytes that were not in memory.
	ColdReaderMs = 10_000
	// ColdWindowBytes is how far such a read looks ahead. If at most one in ColdMissingPart of those pages is
	// missing, the read has met a hole in a cached segment, and only that read leaves the event loop.
	ColdWindowBytes = 8 << 20
	ColdMissingPart = 8
	// ResidentSeconds and ResidentTailBytes bound what a reader takes for being in memory because it was appended just now.
	ResidentSeconds   = 2
	ResidentTailBytes = 64 << 20
	// LookIntoBytes bounds how far a read asks whether a map is in memory before it looks for batches there, and
	// LookBehindBytes is what it asks for beyond the bytes of the answer: the way from an index entry to the batch.
	LookIntoBytes   = 4 << 20
	LookBehindBytes = 64 << 10
	// FileMaps is the maximum number of memory mappings of log files. Above it, segments are read with
	// system calls and indexes are loaded into memory.
	//
	// vm.max_map_count is 65,530 for the whole process, and the Go heap, thread stacks and libraries
	// need a few thousand.
	FileMaps = 48_000
	// ProducersPerPartition is the maximum number of idempotent producers that a partition tracks.
	// Above it, long-idle producers without an open transaction are evicted.
	//
	// Each takes about 250 bytes.
	ProducersPerPartition = 100_000
	// ProducersSampled is how many producers are looked at to find one that may be forgotten above that bound.
	ProducersSampled = 64
	// SnapshotProducersAtOnce is how many producers are looked at under the lock of their partition before appends have their
	// turn: some 30 µs.
	SnapshotProducersAtOnce = 256
	// DecompressedBatchBytes is the largest size of one batch after decompression.
	DecompressedBatchBytes = 256 << 20
	// CleanerSyncBytes is how much a cleaner writes between two syncs: commits of producers wait for what is not synced.
	// A disk takes what one sync writes as one request, and the block of a commit behind it: 4 MiB took 2.5 to 2.8 ms.
	CleanerSyncBytes = 512 << 10
	// CleanerTurn is how long a cleaner computes before it offers the processor to whoever waits for it: less than what an
	// acknowledgement takes, much more than the offer (1 µs).
	CleanerTurn = 100 * time.Microsecond
	// PopulateStepBytes of a cold read are brought into memory before the processor is offered to whoever waits for it.
	PopulateStepBytes = 64 << 10
	// CleanerTurnBytes is what it works on before it looks at the clock: some 10 µs.
	CleanerTurnBytes = 16 << 10
	// CleanerRecordWorkBytes stands for the work on a record that does not depend on its length, in bytes.
	CleanerRecordWorkBytes = 256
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
	// WindowBytes of zeros are written behind the end of a log that gets many batches. It gets them after WindowAfterBatches
	// within WindowAfterMs; where each commit syncs, and so writes the zeros too, after WindowBytes within WindowDurableMs.
	// While the mean of its batches is WindowMeanBytes at most, the zeros are mapped, and batches of up to WindowBatchBytes
	// are copied into them; else a batch is written with zeros up to the next multiple of WindowBytes.
	// A log that fills a window within WindowQuickMs is mapped WindowMapBytes at a time. A segment with less
	// than WindowLeastBytes to go gets none, and a log that grew by less than WindowRestBytes between two checkpoints gives
	// it back. All windows together are bounded as space ahead is, and by one part in WindowMemoryShare of the memory that
	// the process may take: they are dirty pages. A batch each WindowStaleMs is written by a system call all the same.
	WindowBytes        = 64 << 10
	WindowMapBytes     = 1 << 20
	WindowBatchBytes   = 16 << 10
	WindowMeanBytes    = 6 << 10
	WindowAfterBatches = 8
	WindowAfterMs      = 10_000
	WindowDurableMs    = 2_000
	WindowQuickMs      = 2_000
	WindowLeastBytes   = 16 << 10
	WindowRestBytes    = 8 << 10
	WindowMemoryShare  = 16
	WindowStaleMs      = 1_000
	// ReclaimStepBytes: beside commits a deleted file shrinks by so much at a time, because a disk that discards what is freed answers
	// nothing else meanwhile. It takes about as long as a commit. A rest of ReclaimRestFactor times as long follows, of
	// ReclaimMaxRest at most; shorter ones than ReclaimMinRest are saved up.
	ReclaimStepBytes  = 256 << 10
	ReclaimRestFactor = 3
	ReclaimMinRest    = 500 * time.Microsecond
	ReclaimMaxRest    = 20 * time.Millisecond
	// ReclaimBusyMs is for how long after a commit another one is expected.
	ReclaimBusyMs = 250
	// ReclaimPatience is how long a deleted file may wait for such rests, the default of log.retention.check.interval.ms. There are
	// none where less than one in ReclaimFreeShare bytes of the volume is free.
	ReclaimPatience  = 5 * time.Minute
	ReclaimFreeShare = 5
	// CountCheckBytes bounds how much of a produced batch is decompressed to count its records, which an event loop may do.
	CountCheckBytes = 32 << 20
	// StoreFileBytes bounds the small files that are read whole: checkpoints, meta.properties, snapshots.
	StoreFileBytes = 64 << 20
	// RecoveryFiles is how many files of a partition its recovery has open at a time, of those that may have 20,000.
	RecoveryFiles = 8
	// OpenFilesShare is the fraction of the open file limit (ulimit -n) that replaces OpenFiles if it
	// is lower.
	OpenFilesShare = 2
	// OpenFiles is the maximum number of open log files. Above it, unused files of sealed segments are
	// closed. Each partition that was written keeps its active segment open.
	OpenFiles = 65_536
	// LetGoSegments of a partition are looked at while its appends wait: 20 µs.
	LetGoSegments = 256

	// RecoveryChunkBytes is the read size of a recovery worker; a batch that is larger takes its own size, at most
	// RecoveryBatchBytes: a length beyond it is corruption.
	RecoveryChunkBytes = 1 << 20
	RecoveryBatchBytes = 1 << 30
	// ProducerIDBlock is how many producer ids are reserved durably at a time (Kafka's ProducerIdsBlock).
	ProducerIDBlock = 1000
)
