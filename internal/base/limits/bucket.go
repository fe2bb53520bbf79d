package limits

import "time"

const (
	// BucketCompleteInterval is the time between two complete manifests, and BucketDeltas the most
	// deltas after one. They bound what a reader has to load, and a reader refuses more deltas.
	BucketCompleteInterval = time.Hour
	BucketDeltas           = 360
	// BucketCheckDeltas is how many deltas a writer adds before it looks whether their chain is still
	// whole. At the default interval that is one request a minute.
	BucketCheckDeltas = 6
	// BucketChainBytes bounds a complete manifest and its deltas, both as stored and in memory.
	// It is enough for three million segments.
	BucketChainBytes = 1 << 30
	// BucketWindowBytes is the compression window of a manifest, which a reader has to allocate.
	BucketWindowBytes = 1 << 20
	// BucketNameBytes bounds a path or a message in a manifest, and a claim.
	BucketNameBytes = 4096
	// BucketManifestReaders is how many manifests are downloaded at once.
	BucketManifestReaders = 16

	// BucketRestoreWindow is how long cuts stay restorable if nobody has said it.
	BucketRestoreWindow = 24 * time.Hour
	// BucketGrace is how long objects stay after their last cut has left the window. A restore without
	// a claim, or a leader with an old cut, may still read them.
	BucketGrace = time.Hour
	// BucketUploadLife is how long an upload may wait for a cut that names it, before it is an orphan.
	BucketUploadLife = 24 * time.Hour
	// BucketCollectRetry is the pause after a deletion that failed, since each attempt lists the bucket.
	BucketCollectRetry = 5 * time.Minute
	// BucketSegmentsPerHour spaces the listings of segment objects, so that they cost ten requests an
	// hour. BucketListingInterval is the longest time between two.
	BucketSegmentsPerHour = 10_000
	BucketListingInterval = 24 * time.Hour
	// BucketPlaceTerms is how many of its earlier terms a volume remembers for each URL.
	BucketPlaceTerms = 16

	// BucketBlockBytes is the size of a block of a segment object, unless one batch is larger. One
	// request of this size takes much longer than its round trip.
	BucketBlockBytes = 8 << 20
	// BucketTableBytes bounds a block table: 1,300 times what a segment of 1 GiB needs.
	BucketTableBytes = 6 << 20
)
