package limits

// One shard of the transaction coordinator (txn).
const (
	// TxnRecordBytes is the largest stored state of one transactional id. A transaction cannot add
	// more partitions than fit into it.
	//
	// The record that ends the transaction is a few bytes larger and still fits into the default
	// max.message.bytes (1 MiB).
	TxnRecordBytes = 900 << 10
	// TxnMapKept: the table of a shard's ids is made smaller when it once held more than this and is three quarters empty.
	TxnMapKept = 1_024
	// TxnWaiting requests of one id wait for the end of its last transaction; a producer has at most five under way.
	TxnWaiting = 16
	// TxnPatienceMs: how long they wait before they are told CONCURRENT_TRANSACTIONS
	// (add.partitions.to.txn.retry.backoff.max.ms).
	TxnPatienceMs = 100
	// TxnMarkerRetryFirstMs and TxnMarkerRetryMaxMs: the wait before markers that could not be written are tried again,
	// doubling in between.
	TxnMarkerRetryFirstMs = 50
	TxnMarkerRetryMaxMs   = 10_000
	// TxnExpirationsPerTurn tombstones, so that a look over a million ids neither holds the shard nor fills the memory.
	TxnExpirationsPerTurn = 2_000
)
