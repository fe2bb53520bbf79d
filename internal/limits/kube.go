package limits

import "time"

// Bounds of the resource store and its reconcilers.
const (
	// ResourceFileBytes is the largest resource file.
	//
	// A KafkaUser with 100,000 ACLs of 80 bytes fits.
	ResourceFileBytes = 10 << 20
	// ResourceFiles is the maximum number of files in the resource directory.
	ResourceFiles = 100_000
	// ResourceDirDepth is the maximum depth of subdirectories that are searched for resource files.
	ResourceDirDepth = 16
	// RetiredTopicIDs is the maximum number of ids of deleted topics that are remembered.
	RetiredTopicIDs = 100_000
	// ResourceWatchHistory is how many changes a watcher may be behind.
	ResourceWatchHistory = 8192
	// ResourceWatchBuffer is the capacity of a watcher's channel; the history
	// is the real queue.
	ResourceWatchBuffer = 256

	// ResourceDebounce is how long a file must stay unchanged before an edit is read.
	ResourceDebounce = 150 * time.Millisecond
	// ResourceDeleteGrace is how long a file must be missing before it counts as deleted.
	ResourceDeleteGrace = time.Second
	// ResourceRescanInterval is the interval at which all files are checked for changes.
	ResourceRescanInterval = 10 * time.Second
	// ResourceLostRetention is how long the broker remembers a resource whose file disappeared while
	// it was stopped.
	ResourceLostRetention = 7 * 24 * time.Hour
)

// ReconcileRetry is how long the reconciler waits before it tries again what the
// store refused for the moment.
const ReconcileRetry = time.Second

const (
	// ResourceBatch is how many writes of resource files share their syncs. A larger
	// request is done in several batches, and who waits behind it gets in between.
	ResourceBatch = 512
)
