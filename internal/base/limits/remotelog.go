package limits

const (
	// RemoteFileBytes bounds a partition's kaas-remote, which is read whole. It is enough for a million
	// segments and 25 million aborted transactions.
	RemoteFileBytes = 1 << 30
	// RemoteLocatorBytes bounds a locator in that file. S3 allows keys of this length.
	RemoteLocatorBytes = 1024
)
