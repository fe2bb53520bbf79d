package limits

// Bounds of decompression and record validation (codec/batch, logstore/partition, broker).
// docs/reference/limits.md lists them for operators; DecompressedBatchBytes bounds the time for one batch.
const (
	// DecompressMemoryRatio is the memory limit divided by the largest zstd window or snappy block
	// that a producer may use. A larger one gets MESSAGE_TOO_LARGE.
	DecompressMemoryRatio = 8
	// DecompressLargeBytes is the largest zstd window or snappy block. A batch may declare a larger
	// zstd window, as long as no match reaches further back.
	DecompressLargeBytes = 32 << 20
	// SnappyBlockRatio is the multiple of its compressed size that a snappy block may have even above
	// DecompressLargeBytes.
	//
	// librdkafka sends a whole batch as one block, and max.message.bytes may be above
	// DecompressLargeBytes.
	SnappyBlockRatio = 4

	// RecordErrors is the maximum number of record errors in one Produce response. Above it, a
	// rejected batch reports only its first invalid record.
	//
	// Each takes about 200 bytes.
	RecordErrors = 1_000

	// CleanerBatchKeys is how many keys of one batch the cleaner holds until it has seen that the
	// batch is sound. A batch with more records is read twice.
	CleanerBatchKeys = 1 << 16
)
