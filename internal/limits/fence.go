package limits

const (

	// NetworkFetchBytes is the most record bytes in one Fetch response from a network volume, apart from one larger batch.
	// These responses are copies in memory, so they also take at most an eighth of the memory for responses, or 1 MiB.
	// The bytes are spread evenly over the partitions.
	NetworkFetchBytes = 8 << 20
)
