package limits

// Bounds of decompression and record validation (codec/batch, logstore/validate, broker).
// docs/reference/limits.md lists them for operators; DecompressedBatchBytes bounds the time for one batch.
const (
	// DecompressBufferBytes is the largest zstd window or snappy block that is decompressed
	// concurrently. Larger ones are decompressed one at a time.
	//
	// It is the window of zstd level 19.
	DecompressBufferBytes = 8 << 20
	// DecompressLargeBytes is the largest zstd window or snappy block. A batch may declare a larger
	// zstd window, as long as no match reaches further back.
	DecompressLargeBytes = 32 << 20
	// SnappyBlockRatio is the multiple of its compressed size that a snappy block may have even above
	// DecompressLargeBytes.
	//
	// librdkafka sends a whole batch as one block, and max.message.bytes may be above
	// DecompressLargeBytes.
	SnappyBlockRatio = 4
	// StreamedRecordBytes and StreamedRecordHeaders bound one record that has to be in memory as a
	// whole, which only the coordinators need when they load their logs.
	StreamedRecordBytes   = 64 << 20
	StreamedRecordHeaders = 1 << 16

	// ValidateInlineBytes of compressed batches in one Produce request are validated on the event
	// loop, until they have made ValidateInlinePlainBytes: about 0.3 ms of zstd, 1 ms of gzip.
	ValidateInlineBytes      = 64 << 10
	ValidateInlinePlainBytes = 256 << 10
	// ValidateMaxWorkers bounds the workers that validate and recode the rest. There is one for each
	// processor, and at least RecodeWorkers.
	ValidateMaxWorkers = 8
	// ValidateTurnBytes is how much a worker decompresses for one request before the requests of
	// other connections get their turn. It finishes the batch that it has begun.
	ValidateTurnBytes = 16 << 20
	// RecodedWaitingBytes is the total by which recompressed batches may have grown while they wait
	// for a transaction coordinator. Above it, Produce gets REQUEST_TIMED_OUT, which clients retry.
	RecodedWaitingBytes = 32 << 20
	// RecordErrors is the maximum number of record errors in one Produce response. Above it, a
	// rejected batch reports only its first invalid record.
	//
	// Each takes about 200 bytes.
	RecordErrors = 1_000

	// CleanerBatchKeys is how many keys of one batch the cleaner holds until it has seen that the
	// batch is sound. A batch with more records is read twice.
	CleanerBatchKeys = 1 << 16
	// CleanerGrowthRatio and CleanerGrowthBytes bound a batch that the cleaner compresses again, as
	// a multiple of its size plus a constant. One that would be larger is kept as it is.
	CleanerGrowthRatio = 3
	CleanerGrowthBytes = 8 << 20
)
