package limits

import "time"

const (
	// BucketCheckDeltas is how many deltas a writer adds before it looks whether their chain is still
	// whole. At the default interval that is one request a minute.
	BucketCheckDeltas = 6
	// BucketNameBytes bounds a path or a message in a manifest, and a claim.
	BucketNameBytes = 4096

	// BucketRestoreWindow is how long cuts stay restorable if nobody has said it.
	BucketRestoreWindow = 24 * time.Hour

	// BucketBlockBytes is the size of a block of a segment object, unless one batch is larger. One
	// request of this size takes much longer than its round trip.
	BucketBlockBytes = 8 << 20
)
