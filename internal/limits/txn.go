package limits

// One shard of the transaction coordinator (txn).
const (
	// TxnRecordBytes is the largest stored state of one transactional id. A transaction cannot add
	// more partitions than fit into it.
	//
	// The record that ends the transaction is a few bytes larger and still fits into the default
	// max.message.bytes (1 MiB).
	TxnRecordBytes = 900 << 10
	// TxnMarkerRetryFirstMs and TxnMarkerRetryMaxMs: the wait before markers that could not be written are tried again,
	// doubling in between.
	TxnMarkerRetryFirstMs = 50
	TxnMarkerRetryMaxMs   = 10_000
)
