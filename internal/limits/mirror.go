package limits

// Mirroring.
const (
	// MirrorResponseBytes is the largest response that is read from the source, and so the largest
	// batch. Kafka accepts no request above 100 MiB by default. A broker holds one response for each
	// broker of the source.
	MirrorResponseBytes = 256 << 20
)
