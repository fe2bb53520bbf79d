package limits

const (

	// NetworkFetchBytes is the most record bytes in one Fetch response from a network volume, unless its first batch is larger.
	// These responses are copies in memory.
	NetworkFetchBytes = 8 << 20
)
