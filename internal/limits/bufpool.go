package limits

// Size classes of bufpool: powers of two, so a buffer wastes less than half of itself.
const (
	BufLargestBytes = 1 << 20 // Kafka's max.message.bytes and fetch.max.bytes per partition by default; above: no size class
)
