package limits

// kaas doctor and the background scrub.
const (
	// ScanBufferBytes is all the memory that a walk over a log needs, whatever its length fields
	// say. It fits the processor's cache, so the checksum does not read main memory again.
	ScanBufferBytes = 256 << 10
)
