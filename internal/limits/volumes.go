package limits

// Bounds on what a blocked volume or a long log may take from the rest of the broker (docs/dev/storage.md).
const (
	// IdleSegmentOpens is how many segment files may be opened, plus one for each partition, before the sealed segments that
	// were not read in the meantime are closed.
	IdleSegmentOpens = 32
)
