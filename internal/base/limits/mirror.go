package limits

// Mirroring.
const (
	// MirrorGapOffsets is the longest range of offsets without records that a copy can pass, such as
	// the deleted start of a log. Each 2^31 of them take a segment until the log start has followed.
	MirrorGapOffsets = 1 << 44
	// MirrorResponseBytes is the largest response that is read from the source, and so the largest
	// batch. Kafka accepts no request above 100 MiB by default. A broker holds one response for each
	// broker of the source.
	MirrorResponseBytes = 256 << 20
)
